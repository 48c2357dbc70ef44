// Short ways to ask for the times of messages and collectives on an idle network.
#pragma once

#include <vector>

#include "sim/cluster/network_cost.h"

namespace consim::sim {

/// Returns the time for simultaneously sent messages of equal size to cross a fabric.
inline base::Duration flow_time(Flows& idle, const std::vector<HostPair>& messages,
                                base::Bytes size) {
  std::vector<SizedMessage> sized;
  for (const HostPair& hosts : messages) sized.push_back({hosts, size});
  return last_arrival(idle, sized).duration;
}

/// Returns the cost of an all-reduce on a network without a fabric.
inline CollectiveCost all_reduce_cost(AllReduce kind, CollectiveSize size, const LinkModel& link,
                                      base::Bandwidth reduction) {
  Cluster cluster{.nodes = size.nodes, .link = link, .group = size.group, .reduction = reduction};
  if (link.sharing == Sharing::kFlows) cluster.link.sharing = Sharing::kNic;
  return all_reduce_cost(cluster, kind, size.bytes);
}

}  // namespace consim::sim
