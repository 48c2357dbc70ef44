// Sequentially executes the pilot runs that measure a scenario's targets (plan.h), then the
// scenario.
//
//   Outcome outcome = execute_with_pilots(scenario, {.output = "ring.h5"}, {
//       .execute = [](const Scenario& one, const RunOptions& options) {
//         return Run(one, options).execute();
//       }});
//   // outcome.pilots: {{.phase = 0, .result = "ring.pilot-0.h5"}}
//
// Complete pilots are reused and interrupted ones are resumed, even without `resume`. Anything that
// would prevent the main run from starting throws InputError before the first pilot runs.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "run/execute.h"
#include "run/plan.h"

namespace consim::run {

/// The result file of a pilot, from which a run reads a target.
struct PilotFile {
  std::size_t phase = 0;
  std::string result;
  bool reused = false;  ///< the result already existed
};

struct Outcome {
  RunSummary summary;
  /// If a pilot ended early, its phase; `summary` then describes that pilot.
  std::optional<std::size_t> pilot = {};
  std::vector<PilotFile> pilots = {};
};

struct Executor {
  std::function<RunSummary(const scenarios::Scenario&, const RunOptions&)> execute;
  /// Optional factory for a custom learner. If empty, the scenario's workload is used.
  std::function<Task()> task = {};
};

/// Executes as_single_run(given), after its pilots.
Outcome execute_with_pilots(const scenarios::Scenario& given, RunOptions options,
                            const Executor& executor);

}  // namespace consim::run
