#include "run/notes/starvation.h"

#include <fmt/format.h>

#include <algorithm>

#include "run/assembly/dry_run.h"
#include "sim/algorithms/list.h"

namespace consim::run {
namespace {

sim::Cluster on_ideal_network(const sim::Cluster& cluster) {
  sim::Cluster ideal;
  ideal.nodes = cluster.nodes;
  ideal.seed = cluster.seed;
  ideal.step_time = cluster.step_time;
  ideal.batch_factor = cluster.batch_factor;
  ideal.jitter = cluster.jitter;
  ideal.outages = cluster.outages;
  ideal.link.bandwidth = kUnlimitedBandwidth;
  return ideal;
}

}  // namespace

std::vector<base::Note> starvation_notes(const Assembly& parts,
                                         const std::vector<std::int64_t>& variable_bytes,
                                         std::int64_t steps) {
  constexpr std::int64_t kLocalSteps = 50'000, kPeriods = 50;
  constexpr double kFewExchanges = 0.8, kStaleSteps = 2;
  const scenarios::AlgorithmConfig& algorithm = parts.phases.front().algorithm;
  if (sim::is_users_own(algorithm.rule)) return {};
  const auto rule = scenarios::rule_of(algorithm);
  if (!sim::is_asynchronous(rule->mixing())) return {};
  const sim::Cluster& cluster = parts.machine.cluster;
  steps = std::min(steps, std::max(kLocalSteps / cluster.nodes, kPeriods * rule->period()));
  const Retimed real = run_watched(parts, cluster, variable_bytes, steps);
  const Retimed ideal = run_watched(parts, on_ideal_network(cluster), variable_bytes, steps);
  std::vector<base::Note> notes;
  if (real.exchanges < kFewExchanges * ideal.exchanges)
    notes.emplace_back(
        fmt::format("the asynchronous algorithm is starved of exchanges: a node completes {:.3g} "
                    "per step, and would complete {:.3g} on an ideal network. Nodes don't wait for "
                    "them, so the network costs consensus instead of time",
                    real.exchanges, ideal.exchanges),
        base::NoteKind::kTimes, kStarvedKey);
  if (real.staleness >= ideal.staleness + kStaleSteps)
    notes.emplace_back(
        fmt::format("the asynchronous nodes mix stale models: in the first {} steps, a message is "
                    "on average {:.3g} steps old when it arrives",
                    steps, real.staleness),
        base::NoteKind::kTimes, kStaleKey);
  return notes;
}

}  // namespace consim::run
