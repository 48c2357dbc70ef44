// Executes the runs of a batch, each in its own process, up to `jobs` at a time.
//
//   BatchReport report = run_batch(batch, folder, {.jobs = 2, .cores = 2});
//   report.overhead()          // 1 - seconds of the runs / (jobs * seconds of the batch)
//
// The schedule (run/batch/schedule.h) says which runs start. Cores are divided among them, and the
// remainder goes to the first ones. The batch sleeps until a run exits or prints, or a signal
// arrives. While it has free slots, it also asks the schedule twice a second.
//
// On SIGINT, SIGTERM, SIGHUP or SIGUSR1 the batch asks its runs to save a checkpoint and stop, and
// waits for them. Another signal at least a second later kills them.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "run/batch/plan.h"
#include "run/batch/schedule.h"

namespace consim::apps {

class Headline;

struct BatchOptions {
  int jobs = 1;
  int cores = 1;
  std::string device = "auto";         ///< device that trains the models
  std::vector<std::string> gpus = {};  ///< if given, each run that can use a GPU gets one instead
  run::ScheduleOptions schedule = {};
  /// Receives the name of a run, and each note that its result has stored.
  std::function<void(const std::string&, const base::Note&)> note = [](auto&, auto&) {};
  bool is_quiet = false;  ///< complete runs get no line
  /// The progress of a larger job, which replaces the batch's own. Only failures then get a line.
  Headline* headline = nullptr;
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
BatchReport run_batch(run::Batch& batch, const run::SharedFolder& folder,
                      const BatchOptions& options);

}  // namespace consim::apps
