#include "run/notes/range_note.h"

#include <algorithm>
#include <vector>

#include "run/notes/checked_range.h"
#include "sim/cluster/network_cost.h"

namespace consim::run {
namespace {

constexpr double kNotableShare = 0.1;

double steps_per_average(const PhaseParts& phase) {
  const auto rule = scenarios::rule_of(phase.algorithm);
  return rule->schedule() != nullptr ? 1 / variables_sent(phase).exact : rule->period();
}

}  // namespace

std::string range_note(const Assembly& parts) {
  const sim::Cluster& cluster = parts.machine.cluster;
  std::vector<double> intervals;  // seconds between the exact averages of each phase
  for (const PhaseParts& phase : parts.phases)
    if (may_all_reduce(phase) && (phase.algorithm.control.none() || phase.target == 0))
      intervals.push_back(steps_per_average(phase) *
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
