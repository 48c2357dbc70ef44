// Estimates a run's wall-clock time, memory and disk usage from a short trial run.
//
//   std::atomic<bool> stop = false;                      // a signal may set it too
//   const Forecast needs = forecast(scenario, /*threads=*/2, "cpu", stop);
//   needs.seconds / 3600                                 // hours on two threads
//
// The run starts normally in a temporary directory and trains until the step time is known: for two
// seconds and three steps, or for one long step. A run that ends sooner is measured in full. The
// estimate is
//
// seconds = data loading + steps · time per step + evaluations · time per evaluation,
//
// where the evaluation time is extrapolated from one batch. The estimate is therefore inaccurate if
// later phases are faster or slower than the first, and too high if the run stops early. It
// excludes Hessian measurements and the time that a sweep saves by sharing phases. Phases whose
// consensus control needs a reference run are timed without control, and the steps of pilot runs
// are added.
//
// If the nodes take over 1 GiB, or the run may not fit, there is no trial. The memory is then
// computed (run/memory.h), and the time is extrapolated from one worker's gradient.
//
// Errors: the errors of Run, and InputError if the trial fails, for example on a full disk.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "run/assembly/machine.h"
#include "scenarios/config/scenario.h"

namespace consim::run {

struct Forecast {
  double seconds = 0;                   ///< wall-clock time of the whole run
  std::int64_t steps = 0;               ///< steps of the whole run, without pilots
  std::int64_t memory = 0;              ///< peak memory, in bytes
  std::int64_t disk = 0;                ///< bytes of the result file and its checkpoint
  std::int64_t budget = 0;              ///< bytes of memory that the run may use
  std::vector<std::string> notes = {};  ///< the notes that the run would give
};

/// Runs the trial and returns the estimate. `device` is as in RunOptions. `make` builds a custom
/// learner.
Forecast forecast(scenarios::Scenario scenario, int threads, const std::string& device,
                  std::atomic<bool>& stop,
                  const std::function<Task(const scenarios::Scenario&)>& make = {});

}  // namespace consim::run
