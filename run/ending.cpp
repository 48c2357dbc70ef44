#include "run/ending.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <system_error>

#include "sim/record/checkpoint_file.h"
#include "sim/results/repair.h"

namespace consim::run {

using namespace scenarios;

std::string unreachable_reason(const sim::Engine& engine) {
  const sim::Decision& decision = engine.last_decision();
  const std::int64_t step = std::int64_t{engine.last_decided_step()} + 1;
  if (!decision.resolved)
    return fmt::format(
        "target_unreachable: the target of step {} is {:.6g}, which is smaller than the rounding "
        "errors of the parameters",
        step, decision.target);
  return fmt::format(
      "target_unreachable: in step {}, the estimated consensus distance is still {:.6g} after {} "
      "rounds (max_rounds), and the target is {:.6g}",
      step, decision.distance, decision.rounds, decision.target);
}

results::Unreached unreached_of(const sim::Engine& engine) {
  const sim::Decision& decision = engine.last_decision();
  return {.step = std::int64_t{engine.last_decided_step()} + 1,
          .rounds = decision.rounds,
          .distance = decision.distance,
          .target = decision.target};
}

std::vector<results::NodeRow> node_rows(const sim::Engine& engine, int nodes) {
  std::vector<results::NodeRow> rows;
  for (base::NodeId id = 0; id < nodes; ++id) {
    const sim::NodeTotals totals = engine.totals(id);
    rows.push_back({.node = id,
                    .compute_seconds = base::seconds(totals.compute),
                    .communication_seconds = base::seconds(totals.communication),
                    .idle_seconds = base::seconds(totals.idle),
                    .bytes_sent = totals.bytes_sent,
                    .bytes_received = totals.bytes_received,
                    .steps = totals.steps});
  }
  return rows;
}

bool is_paused(const results::ResultSummary& summary) {
  return summary.status == results::Status::kInterrupted && summary.reason == kPauseReason;
}

bool is_after(double until, std::int64_t step, std::int64_t steps) {
  return until < 1 && step > 0 && step >= sim::RunLength{.steps = steps}.step_at(until);
}

std::optional<std::int64_t> pause_step(double until, const results::ResultFile& file,
                                       const Scenario& scenario) {
  for (const results::EvaluationRow& row : file.evaluations) {
    if (row.step == 0) continue;
    const std::int64_t steps =
        scenario.run.steps
            ? *scenario.run.steps
            : std::llround(static_cast<double>(*scenario.run.epochs * row.step) / row.epoch);
    if (is_after(until, row.step, steps)) return row.step;
  }
  return std::nullopt;
}

bool is_tidy(const results::ResultSummary& ended) {
  return ended.access == results::Access::kPlain &&
         !std::filesystem::exists(record::checkpoint_path(ended.path)) &&
         !std::filesystem::exists(results::lock_path(ended.path));
}

void tidy_up(const std::filesystem::path& output, const results::LockFile& lock) {
  results::repair(output, lock);
  remove_checkpoint(output);
}

void remove_checkpoint(const std::filesystem::path& output) {
  std::error_code ignored;  // a leftover file is harmless
  std::filesystem::remove(record::checkpoint_path(output), ignored);
}

RunSummary summary_of(const results::ResultFile& file, const Scenario& scenario,
                      std::int64_t steps_planned) {
  RunSummary summary;
  summary.status = file.summary.status;
  summary.reason = file.summary.reason;
  summary.output = file.summary.path;
  summary.nodes = topologies::nodes(scenario.topology);
  summary.steps_done = file.summary.totals.steps_done;
  summary.steps_planned = steps_planned;
  summary.simulated_seconds = file.summary.totals.simulated_seconds;
  summary.host_seconds = file.summary.totals.host_seconds;
  summary.trajectory_hash = file.summary.totals.trajectory_hash;
  summary.nothing_to_do = true;
  if (!file.steps.empty()) summary.last_step = file.steps.back();
  if (!file.evaluations.empty() && file.evaluations.back().step > 0)
    summary.last_evaluation = file.evaluations.back();
  summary.phases = phase_summaries(scenario, file);
  summary.unreached = file.summary.unreached;
  return summary;
}

}  // namespace consim::run
