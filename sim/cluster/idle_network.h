// Times the rounds of a collective on an otherwise idle network, and says what limits them.
//
// In a round, each sender prepares its messages one after another (sim/kernel/dispatch.h), and
// sends each when it is ready. The round lasts until the slowest has arrived, whose time is
//
//   latency (o + α of its route)  +  transfer (m/B at the route's rate)  +  queueing (the rest).
//
// The sender's cost per byte counts as transfer, and retransmissions come on top (resends.h).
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
#include "sim/cluster/fabrics/resends.h"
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
  /// at least one message, and count >= 1. The messages stand for `all`, if that is more.
  base::Duration run(const std::vector<Transfer>& messages, std::int64_t count, Breakdown& sum,
                     std::int64_t all = 0);
  /// Returns the time of each message if all are streamed at once, so that those on a common link
  /// advance together. Each then takes as long as its busiest link. O(messages · route length).
  std::vector<RingHop> streams(const std::vector<Transfer>& messages);
  /// Adds a round of such streams to `cost`.
  void stream(const std::vector<Transfer>& messages, CollectiveCost& cost, std::int64_t all = 0);
  /// Returns the retransmissions of chains of such messages, each of which takes `total`.
  Delay resends(MessageChains chains, const Transfer& message, base::Duration total);
  /// Overload for a pipeline, whose slowest hop stands for all. hops[k] starts at node `first` + k.
  Delay resends(MessageChains chains, const std::vector<RingHop>& hops, base::NodeId first,
                base::Bytes chunk);
  /// Returns the message's route, which is valid until the next call, or null without a fabric.
  const Route* route(const Transfer& message);
  /// Returns the time that the sender's CPU spends on the bytes, which is 0 within a server.
  base::Duration host_time(const Transfer& message);
  std::array<Delay, 3> split(const Transfer& message, base::Duration total);
  /// Returns the delays of a pipeline that takes `total`, for chunks of this size. hops[k] starts
  /// at node `first` + k.
  std::vector<Delay> split(const RingChain& chain, const std::vector<RingHop>& hops,
                           base::NodeId first, base::Bytes chunk, base::Duration total);

 private:
  HostPair hosts_of(const Transfer& message) const {
    return {host_of(cluster_, message.from), host_of(cluster_, message.to)};
  }
  struct Prepared {
    std::vector<base::Duration> messages = {}, senders = {};
  };
  Prepared prepare(const std::vector<Transfer>& messages);
  base::Duration split_sender(const std::vector<Transfer>& messages, const Transfer& last,
                              base::Duration total, std::vector<Delay>& delays);
  template <class Visit>
  void for_each_shared_link(const Transfer& message, const Visit& visit);

  const Cluster& cluster_;
  std::optional<Flows> flows_;  ///< with a fabric
};

}  // namespace consim::sim
