// Times the rounds of a collective on an otherwise idle network, and says what limits them.
//
// In a round, all messages are sent at once. It lasts until the slowest has arrived, whose time is
//
//   latency (o + α of its route)  +  transfer (m/B at the route's rate)  +  queueing (the rest).
//
//   IdleNetwork network(cluster);
//   Duration ten = network.run({{0, 1, size}, {1, 0, size}}, 10, breakdown);
//
// Complexity: O(nodes + messages) per round, or that of flows.h on a fabric.
#pragma once

#include <array>
#include <optional>
#include <vector>

#include "sim/cluster/cluster.h"
#include "sim/cluster/fabrics/delays.h"
#include "sim/cluster/fabrics/flows.h"
#include "sim/cluster/pipelined_ring.h"

namespace consim::sim {

/// Divides the `total` time of a message into latency, transfer and queueing. Without a fabric,
/// `route` is null. All hops are alike then, so the delays name node 0.
std::array<Delay, 3> split_message(const Cluster& cluster, const Route* route,
                                   const Transfer& message, base::Duration total);

class IdleNetwork {
 public:
  /// Keeps a reference to the cluster.
  explicit IdleNetwork(const Cluster& cluster);

  /// Returns the time of `count` equal rounds, and adds their delays and traffic to `sum`. Requires
  /// at least one message, and count >= 1.
  base::Duration run(const std::vector<Transfer>& messages, std::int64_t count, Breakdown& sum);
  /// Returns the delays of a pipeline that takes `total`, for chunks of this size. hops[k] starts
  /// at node `first` + k.
  std::vector<Delay> split(const RingChain& chain, const std::vector<RingHop>& hops,
                           base::NodeId first, base::Bytes chunk, base::Duration total);

 private:
  HostPair hosts_of(const Transfer& message) const {
    return {host_of(cluster_, message.from), host_of(cluster_, message.to)};
  }
  std::array<Delay, 3> split(const Transfer& message, base::Duration total);

  const Cluster& cluster_;
  std::optional<Flows> flows_;  ///< with a fabric
};

}  // namespace consim::sim
