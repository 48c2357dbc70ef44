// Helpers for the end of a run: reasons for stopping early, pausing, cleanup and summaries.
//
//   unreachable_reason(engine)   // "target_unreachable: the consensus distance of step 12 would …"
//   tidy_up("ring.h5", lock)         // after a run that was killed as it ended
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "run/execute.h"
#include "sim/kernel/engine.h"
#include "sim/results/reader.h"

namespace consim::run {

/// Describe the target that consensus control couldn't reach. Both require that the run ended with
/// Outcome::kTargetUnreachable.
std::string unreachable_reason(const sim::Engine& engine);
results::Unreached unreached_of(const sim::Engine& engine);

/// Returns each node's totals so far: times, bytes and steps.
std::vector<results::NodeRow> node_rows(const sim::Engine& engine, int nodes);

/// The reason stored in the result file of a run that RunOptions::until has paused.
inline constexpr const char* kPauseReason = "paused by --until";
bool is_paused(const results::ResultSummary& summary);
/// Returns whether a run pauses at an evaluation at `step`, that is, whether `until` is below 1 and
/// that fraction of all `steps` is complete.
bool is_after(double until, std::int64_t step, std::int64_t steps);
/// Returns the step of the evaluation at which `until` pauses the run, or would have paused it.
/// Returns nullopt if the run hasn't reached that step.
std::optional<std::int64_t> pause_step(double until, const results::ResultFile& file,
                                       const scenarios::Scenario& scenario);

/// Returns whether a finished run closed its result and left no checkpoint or lock file.
bool is_tidy(const results::ResultSummary& ended);
/// Closes the result and removes the checkpoint of a run that was killed before it could do so.
/// Requires the output's lock.
void tidy_up(const std::filesystem::path& output, const results::LockFile& lock);
void remove_checkpoint(const std::filesystem::path& output);

/// Builds the summary of a result file. `steps_planned` can't be derived from the scenario alone;
/// pass 0 if it is unknown.
RunSummary summary_of(const results::ResultFile& file, const scenarios::Scenario& scenario,
                      std::int64_t steps_planned);

}  // namespace consim::run
