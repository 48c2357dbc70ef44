// Makes the runs of a batch, each in a process of its own, as many at a time as there are jobs.
//
//   BatchReport report = run_batch(batch, folder, {.jobs = 2, .cores = 2});
//   report.overhead()          // 1 - seconds of the runs / (jobs * seconds of the batch)
//
// A run is started when those that it reads are complete, and the run whose checkpoint it begins at
// has kept it or has ended; else in the order of the plan (run/plan.h). If one that it reads isn't
// complete and won't be made, it is blocked. The cores are divided among the runs that can start,
// what is left over to the first of them. The batch sleeps till a run ends, says something, or a
// signal comes.
//
// Other batches may be at work on the same runs (shared_folder.h). What they run is left to them.
// While this batch could start more, it looks twice a second whether they have ended something that
// another run needs, or have died. It ends when nothing is left for it to start, or, if
// `awaits_others`, when all runs have ended. Another batch may try a run again that has failed
// here, unless this one `keeps_failed`. Of batches that wait for each other, only one may do that:
// each would wait for what the other keeps.
//
// At SIGINT, SIGTERM, SIGHUP or SIGUSR1 the runs are asked to stop, which they do with a
// checkpoint, and are waited for; at another one after a second they end at once.
#pragma once

#include "apps/batch/shared_folder.h"
#include "run/batch/plan.h"

namespace consim::apps {

struct BatchOptions {
  int jobs = 1;
  int cores = 1;
  std::string device = "auto";  ///< that trains the runs' networks
  bool retry_failed = false;
  bool awaits_others = false;
  bool keeps_failed = false;
};

struct BatchReport {
  int jobs = 1;
  double wall_seconds = 0;   ///< of the batch
  double job_seconds = 0;    ///< jobs · wall_seconds: what the runs could have taken
  double saved_seconds = 0;  ///< of training that points had from each other
  double child_seconds = 0;  ///< wall time of the runs, added up
  int signal = 0;            ///< that ended it; 0: none

  double overhead() const { return 1 - child_seconds / job_seconds; }
};

/// The runs' states become those after them, and their times are set.
BatchReport run_batch(run::Batch& batch, const SharedFolder& folder, const BatchOptions& options);

}  // namespace consim::apps
