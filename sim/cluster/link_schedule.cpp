#include "sim/cluster/link_schedule.h"

#include <algorithm>

namespace consim::sim {

LinkSchedule::LinkSchedule(const Cluster& cluster)
    : channels_(2 *
                std::max(cluster.fabric.cables.size(), static_cast<std::size_t>(cluster.nodes))) {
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
  for (const auto& [number, load] : loads) {
    Channel& channel = channels_[static_cast<std::size_t>(number)];
    channel.free_at = std::min(std::max(channel.free_at, start) + load, base::kEndOfTime);
    std::erase_if(channel.ends, [&](base::Time end) { return end <= start; });
    channel.ends.push_back(start);
    channel.ends.back() = channel.end_of(load, start);
  }
}

base::Time LinkSchedule::end_of(const LinkLoads& loads, base::Time start) const {
  base::Time last = start;
  for (const auto& [number, load] : loads)
    last = std::max(last, channels_[static_cast<std::size_t>(number)].end_of(load, start));
  return last;
}

}  // namespace consim::sim
