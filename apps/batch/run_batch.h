// Executes the runs of a batch, each in its own process, up to `jobs` at a time.
//
//   BatchReport report = run_batch(batch, folder, {.jobs = 2, .cores = 2});
//   report.overhead()          // 1 - seconds of the runs / (jobs * seconds of the batch)
//
// Runs start in the order of the plan (run/plan.h) once they are ready: all runs that they read are
// complete, and the run they branch from has saved its checkpoint or ended. A run is blocked if a
// dependency is incomplete and will not run. Cores are divided among the runs that can start, and
// the remainder goes to the first ones. The batch sleeps until a run exits or prints, or a signal
// arrives.
//
// Other batches may work on the same runs (shared_folder.h); runs that they have claimed are left
// to them. While this batch has free slots, it checks twice a second whether they have finished a
// dependency or died. It ends when it has nothing left to start or, with `awaits_others`, when all
// runs have ended. Another batch may retry a run that failed here, unless this one sets
// `keeps_failed`. Among batches that wait for each other, only one may set it, or they would
// deadlock on each other's claims.
//
// On SIGINT, SIGTERM, SIGHUP or SIGUSR1 the batch asks its runs to save a checkpoint and stop, and
// waits for them. Another signal at least a second later kills them.
#pragma once

#include <functional>
#include "apps/batch/shared_folder.h"
#include "run/batch/plan.h"

namespace consim::apps {

struct BatchOptions {
  int jobs = 1;
  int cores = 1;
  std::string device = "auto";  ///< device that trains the models
  bool retry_failed = false;
  bool awaits_others = false;
  bool keeps_failed = false;
  /// Receives the name of a run, and each note that its result has stored.
  std::function<void(const std::string&, const std::string&)> note = [](auto&, auto&) {};
};

struct BatchReport {
  int jobs = 1;
  double wall_seconds = 0;   ///< duration of the batch
  double job_seconds = 0;    ///< jobs · wall_seconds: time available to the runs
  double saved_seconds = 0;  ///< training time saved by sharing phases
  double child_seconds = 0;  ///< sum of the runs' wall-clock times
  int signal = 0;            ///< signal that stopped the batch; 0: none

  double overhead() const { return 1 - child_seconds / job_seconds; }
};

/// Executes the batch, and updates each run's state and times in it.
BatchReport run_batch(run::Batch& batch, const SharedFolder& folder, const BatchOptions& options);

}  // namespace consim::apps
