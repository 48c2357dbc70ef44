#include "run/notes/ring_note.h"

#include <fmt/format.h>

#include <algorithm>
#include <variant>

#include "sim/algorithms/list.h"
#include "sim/cluster/network_cost.h"

namespace consim::run {
namespace {

// Returns the time that a phase spends on all-reduces of this kind, after its backward passes.
double all_reduce_seconds(const Assembly& parts, std::size_t index, sim::AllReduce kind) {
  const PhaseParts& phase = parts.phases[index];
  const sim::Cluster& cluster = parts.machine.cluster;
  sim::Variables variables;
  const auto rule = sim::make_rule(phase.algorithm.rule, variables);
  if (rule->leaves_out() || !std::holds_alternative<sim::ByWeights>(rule->mixing())) return 0;
  const std::int64_t steps = parts.end_of(index) - phase.start, periods = steps / rule->period();
  double seconds = 0;
  for (const bool periodic : {false, true})
    for (const sim::Exchange& exchange : rule->exchanges({.periodic = periodic})) {
      const std::int64_t count = periodic ? periods : steps - periods;
      if (count == 0 || exchange.delay > 0 || (!exchange.exact && phase.target != 0)) continue;
      const base::Bytes size{cluster.message_size.count *
                             static_cast<std::int64_t>(exchange.variables.size()) /
                             static_cast<std::int64_t>(exchange.slice.count)};
      const bool is_early = (exchange.variables & variables.early()) == exchange.variables;
      const sim::CollectiveCost cost =
          is_early ? gradient_cost(cluster, kind, size) : all_reduce_cost(cluster, kind, size);
      seconds += static_cast<double>(count) * base::seconds(cost.duration);
    }
  return seconds;
}

}  // namespace

std::string ring_note(const Assembly& parts) {
  constexpr double kNotableShare = 0.1;
  const sim::Cluster& cluster = parts.machine.cluster;
  if (cluster.all_reduce != sim::AllReduce::kRing || cluster.server_bandwidth ||
      !parts.private_columns.parameters.empty())
    return "";
  double plain = 0, pipelined = 0;
  for (std::size_t i = 0; i < parts.phases.size(); ++i) {
    plain += all_reduce_seconds(parts, i, sim::AllReduce::kRing);
    pipelined += all_reduce_seconds(parts, i, sim::AllReduce::kPipelinedRing);
  }
  const double computing =
      static_cast<double>(parts.plan.steps) * base::seconds(std::ranges::max(cluster.step_time));
  if (plain == 0 || plain - pipelined < kNotableShare * (plain + computing)) return "";
  return fmt::format(
      "cluster.network.collective: \"ring\" pays the latency in each of its steps; "
      "\"pipelined_ring\", which models NCCL, makes the all-reduces about {:.0f} % shorter",
      100 * (1 - pipelined / plain));
}

}  // namespace consim::run
