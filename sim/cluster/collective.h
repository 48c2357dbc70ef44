// The cost of an all-reduce of m bytes over n nodes, for each all-reduce algorithm.
//
//   ring                2(n−1)·(α + c/B) + (n−1)·c·γ,              chunks of c = ⌈m/n⌉ bytes
//   hierarchical        a ring on m bytes within each server of g nodes, and g concurrent rings on
//                       ⌈m/g⌉ bytes across the n/g servers
//   halving-doubling    2 Σ_{j=1}^{k} (α + c_j/B) + Σ c_j·γ,       c_j = ⌈m/2^j⌉, n = 2^k
//   recursive doubling  k·(α + m/B + mγ),                          n = 2^k
//   pipelined ring      a ring whose transfers hide its latency (pipelined_ring.h)
//   NCCL                its rings and trees, with their protocols (nccl.h)
//   butterfly           2·(α + (n−1)·c/B) + (n−1)·c·γ              (direct_exchange.h)
//   fastest             whichever of the above finishes first
//   gloo                a ring with two segments in flight, which wait for their receivers (gloo.h)
//
// If n is not a power of two, the two doubling algorithms use k = ⌊log₂ n⌋ and take an extra 2(α +
// m/B) + mγ. Among the first 2(n − 2^k) nodes, each even node sends its data to the next odd node,
// sits out, and receives the result at the end.
//
// Source: patarasuk2009bandwidth (ring), thakur2005optimization (doubling algorithms).
//
// α is the latency, B the bandwidth, and γ the time to reduce one byte. Each chunk's time is
// rounded once to the nearest nanosecond, so the sums are exact. Links are full duplex, and every
// node receives as many bytes as it sends. For n = 1 the cost is 0.
//
// On a fabric, α + c/B is replaced by the time of the slowest message of an exchange, with all its
// messages sharing the links (Flows). The next exchange starts when that message has arrived.
//
//   CollectiveCost cost = all_reduce_cost(AllReduce::kRing, {32, Bytes{1 << 20}}, time, reduction);
//   cost.duration; cost.bytes_of(3);
#pragma once

#include <array>
#include <cmath>
#include <functional>
#include <limits>
#include <optional>
#include <string_view>
#include <vector>

#include "base/node.h"
#include "base/quantity.h"
#include "sim/cluster/fabrics/delays.h"
#include "sim/cluster/fabrics/network.h"

namespace consim::sim {

enum class AllReduce : std::uint8_t {
  kRing,
  kHierarchical,
  kHalvingDoubling,
  kRecursiveDoubling,
  kFastest,
  kPipelinedRing,
  kNccl,
  kButterfly,
  kBackend,  ///< for scripts: kNccl or kGloo for their calls, and otherwise kRing (group_cost.h)
  kGloo
};

/// The values of `cluster.network.collective`, in the order of AllReduce.
inline constexpr auto kAllReduceNames = std::to_array<std::string_view>(
    {"ring", "hierarchical", "halving_doubling", "recursive_doubling", "fastest", "pipelined_ring",
     "nccl", "butterfly", "backend", "gloo"});
inline std::string_view name_of(AllReduce kind) {
  return kAllReduceNames[static_cast<std::size_t>(kind)];
}

/// Returns whether the kind stands for a real library, and not for a textbook algorithm.
inline bool is_library(AllReduce kind) {
  return kind == AllReduce::kNccl || kind == AllReduce::kGloo || kind == AllReduce::kBackend;
}

/// Maximum number of nodes of a butterfly on a fabric, where each pair's message is routed.
inline constexpr int kMaxButterflyNodes = 512;

/// Bytes that a connection is given at once (tcp.h).
struct Burst {
  base::Bytes size = {};
  base::Bandwidth rate = {};  ///< of the connection, if it has its ports to itself
  base::Duration round_trip = {};
  std::int64_t count = 1;  ///< number of such bursts that follow each other
  /// Bandwidths of the sender's and the receiver's port, which other connections share.
  base::Bandwidth upload{std::numeric_limits<double>::infinity()}, download = upload;

  double bytes_per_round_trip() const {
    return rate.bytes_per_second * 1e-9 * static_cast<double>(round_trip.count());
  }
};

/// The connection that limits a library's collective. Nodes are numbered within its group, and the
/// server follows them.
struct Stream {
  base::NodeId from = 0, to = 0;  ///< equal if the collective uses no such connection
  Burst burst = {};
  base::Duration busy = {};    ///< time for which the collective fills the connection
  base::Duration lead = {};    ///< time that it has been sending when its cost begins
  base::Duration hidden = {};  ///< a stall up to this long doesn't delay its end
};

/// What answers the nodes of a collective, if they don't send to each other.
enum class Relay : std::uint8_t { kNone, kServer, kStore };

struct CollectiveCost {
  base::Duration duration{};
  base::Bytes bytes_sent = {};  ///< per node, without retransmissions
  int pairs = 0;  ///< leading (even, odd) node pairs whose traffic differs from bytes_sent
  base::Bytes even = {}, odd = {};  ///< bytes sent by the even and the odd node of such a pair
  std::vector<base::Bytes> by_node = {};  ///< if not empty, it replaces the above
  Breakdown breakdown = {};               ///< only for a collective on a Cluster
  AllReduce kind = AllReduce::kRing;      ///< on a Cluster: the algorithm, which is never kFastest
  double copies = 1;                      ///< mean number of times that a message is sent
  int readers = 1;                        ///< number of nodes that receive each message
  std::optional<base::Bytes> reply = {};  ///< what a server sends each node, if not bytes_sent
  Relay relay = Relay::kNone;
  Stream stream = {};

  /// Adds the time and the traffic of another collective among these nodes.
  void append(const CollectiveCost& other, int nodes);
  /// Makes the collective longer by this delay.
  void add(const Delay& delay) {
    duration = std::min(duration + delay.duration, base::kMaxModeledDuration);
    breakdown.delays.push_back(delay);
  }
  /// Returns the bytes on the wire for this payload.
  base::Bytes with_copies(base::Bytes size) const {
    return {size.count + std::llround((copies - 1) * static_cast<double>(size.count))};
  }
  base::Bytes bytes_of(base::NodeId node) const {
    if (!by_node.empty()) return by_node[static_cast<std::size_t>(node)];
    if (node >= 2 * pairs) return bytes_sent;
    return node % 2 == 0 ? even : odd;
  }

  struct Traffic {
    base::Bytes sent, received, relayed;  ///< the last is what the relay sends for this node
  };
  /// Returns a node's bytes on the wire. Uploads to a store aren't lost.
  Traffic traffic_of(base::NodeId node) const {
    const base::Bytes bytes = bytes_of(node);
    const base::Bytes received = reply.value_or(base::Bytes{readers * bytes.count});
    return {relay == Relay::kStore ? bytes : with_copies(bytes), received,
            relay == Relay::kNone ? base::Bytes{} : with_copies(received)};
  }
};

struct CollectiveSize {
  int nodes = 1;
  base::Bytes bytes;
  int group = 1;  ///< nodes per server, for kHierarchical; must divide `nodes`
};

/// One round of a collective: messages of equal size that the nodes send simultaneously.
struct CollectiveExchange {
  enum class Pattern : std::uint8_t {
    kInGroup,    ///< a ring within each group of `distance` consecutive nodes
    kNextGroup,  ///< node i sends to node (i + distance) mod n
    kPartner,    ///< node i sends to node i XOR `distance`, a power of two
    kToOdd,      ///< in each of the first `pairs` pairs, the even node sends to the odd one
    kToEven      ///< the reverse of kToOdd
  };
  Pattern pattern = Pattern::kInGroup;
  base::Bytes size{};
  int distance = 0;
  /// With kPartner, the even nodes of the first `pairs` pairs sit out and the rest are renumbered.
  int pairs = 0;
  int count = 1;  ///< number of such rounds in the collective
  bool operator==(const CollectiveExchange&) const = default;
};

/// Returns the node that `node` sends to, or −1 if it sits out.
base::NodeId target_of(const CollectiveExchange& exchange, base::NodeId node, int nodes);

/// Returns the time from the start of an exchange until its last byte has arrived.
using ExchangeTime = std::function<base::Duration(const CollectiveExchange&)>;

/// Returns the cost of a plain ring, a hierarchical all-reduce or a doubling algorithm; for the
/// others, see network_cost.h. `reduction` is the rate at which received bytes are summed (1/γ);
/// infinity makes it free. Requires nodes >= 1.
CollectiveCost all_reduce_cost(AllReduce kind, CollectiveSize size, const ExchangeTime& time,
                               base::Bandwidth reduction);

}  // namespace consim::sim
