#include "run/notes/ring_note.h"

#include <fmt/format.h>

#include <algorithm>
#include <variant>

#include "run/notes/checked_range.h"
#include "sim/algorithms/list.h"
#include "sim/cluster/network_cost.h"

namespace consim::run {
namespace {

constexpr double kNotableShare = 0.1;

// Returns the time that a phase spends on all-reduces of this kind, after its backward passes.
double all_reduce_seconds(const Assembly& parts, std::size_t index, sim::AllReduce kind) {
  const PhaseParts& phase = parts.phases[index];
  const sim::Cluster& cluster = parts.machine.cluster;
  sim::Variables variables;
  const auto rule = scenarios::make_rule(phase.algorithm, variables);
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

double all_reduce_seconds(const Assembly& parts, sim::AllReduce kind) {
  double seconds = 0;
  for (std::size_t i = 0; i < parts.phases.size(); ++i)
    seconds += all_reduce_seconds(parts, i, kind);
  return seconds;
}

// Returns whether `seconds` is a tenth of the time of the steps and the all-reduces.
bool is_notable(const Assembly& parts, double seconds, double all_reduces) {
  const double step = base::seconds(std::ranges::max(parts.machine.cluster.step_time));
  return seconds > 0 &&
         seconds >= kNotableShare * (all_reduces + static_cast<double>(parts.plan.steps) * step);
}

}  // namespace

std::string ring_note(const Assembly& parts) {
  const sim::Cluster& cluster = parts.machine.cluster;
  if (cluster.all_reduce != sim::AllReduce::kRing || cluster.server_bandwidth ||
      !parts.private_columns.parameters.empty())
    return "";
  const double plain = all_reduce_seconds(parts, sim::AllReduce::kRing);
  if (!is_notable(parts, plain, plain)) return "";
  const double nccl = all_reduce_seconds(parts, sim::AllReduce::kNccl);
  if (!is_notable(parts, plain - nccl, plain)) return "";
  return fmt::format(
      "cluster.network.collective: the plain \"ring\" is slow on this network; "
      "\"nccl\", which models NCCL, makes the all-reduces about {:.0f} % shorter",
      100 * (1 - nccl / plain));
}

std::string range_note(const Assembly& parts) {
  const sim::Cluster& cluster = parts.machine.cluster;
  std::vector<double> intervals;  // seconds between the exact averages of each phase
  for (const PhaseParts& phase : parts.phases)
    if (may_all_reduce(phase) && (phase.algorithm.control.none() || phase.target == 0))
      intervals.push_back(scenarios::rule_of(phase.algorithm)->period() *
                          base::seconds(std::ranges::max(cluster.step_time)));
  if (intervals.empty() && !cluster.fabric.is_store) return "";
  const sim::AllReduce kind = cluster.server_bandwidth ? sim::AllReduce::kRing : cluster.all_reduce;
  const std::vector<std::string> notes = unchecked_notes(cluster, kind, cluster.message_size);
  if (notes.empty()) return "";
  if (cluster.fabric.is_store || cluster.server_bandwidth) return notes.front();
  const double seconds =
      base::seconds(all_reduce_cost(cluster, kind, cluster.message_size).duration);
  return seconds >= kNotableShare * (seconds + std::ranges::min(intervals)) ? notes.front() : "";
}

}  // namespace consim::run
