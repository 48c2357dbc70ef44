#include "sim/cluster/link_schedule.h"

#include <algorithm>

namespace consim::sim {

LinkSchedule::LinkSchedule(const Cluster& cluster)
    : free_at_(2 * std::max(cluster.fabric.cables.size(), static_cast<std::size_t>(cluster.nodes)),
               base::kStart) {
  if (cluster.link.sharing == Sharing::kFlows) routes_.emplace(cluster.fabric);
}

LinkLoads LinkSchedule::loads(const Cluster& group, const GroupCost& cost) {
  LinkLoads loads;
  const auto add = [&](int channel, base::Bytes size, base::Bandwidth rate) {
    loads[channel] = std::min(loads[channel] + base::transfer_time(size, rate), cost.duration);
  };
  for (base::NodeId i = 0; group.link.sharing == Sharing::kNic && i < group.nodes; ++i) {
    add(2 * host_of(group, i), cost.sent[static_cast<std::size_t>(i)], group.link.bandwidth);
    add(2 * host_of(group, i) + 1, cost.received[static_cast<std::size_t>(i)],
        group.link.bandwidth);
  }
  if (!routes_) return loads;
  for (const auto& [from, to, size] : cost.breakdown.traffic)
    for (const int channel : routes_->between({host_of(group, from), host_of(group, to)}).channels)
      add(channel, size, bandwidth_of(routes_->fabric(), channel));
  return loads;
}

void LinkSchedule::reserve(const LinkLoads& loads, base::Time start) {
  for (const auto& [channel, load] : loads) {
    base::Time& free = free_at_[static_cast<std::size_t>(channel)];
    free = std::min(std::max(free, start) + load, base::kEndOfTime);
  }
}

base::Time LinkSchedule::free_at(const LinkLoads& loads) const {
  base::Time last = base::kStart;
  for (const auto& [channel, load] : loads)
    if (load.count() > 0) last = std::max(last, free_at_[static_cast<std::size_t>(channel)]);
  return last;
}

}  // namespace consim::sim
