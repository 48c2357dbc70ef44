// The cost of an all-reduce of m bytes over n nodes, for each all-reduce algorithm.
//
//   ring                2(n−1)·(α + c/B) + (n−1)·c·γ,              chunks of c = ⌈m/n⌉ bytes
//   hierarchical        a ring on m bytes within each server of g nodes, and g concurrent rings on
//                       ⌈m/g⌉ bytes across the n/g servers
//   halving-doubling    2 Σ_{j=1}^{k} (α + c_j/B) + Σ c_j·γ,       c_j = ⌈m/2^j⌉, n = 2^k
//   recursive doubling  k·(α + m/B + mγ),                          n = 2^k
//   pipelined ring      a ring whose transfers hide its latency, as in NCCL (pipelined_ring.h)
//   fastest             whichever of the above finishes first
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
//   CollectiveCost cost = all_reduce_cost(AllReduce::kRing, {32, Bytes{1 << 20}}, link, reduction);
//   cost.duration; cost.bytes_of(3);
#pragma once

#include <functional>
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
  kPipelinedRing
};

struct CollectiveCost {
  base::Duration duration{};
  base::Bytes bytes_sent;  ///< per node; the same amount is received
  int pairs = 0;           ///< leading (even, odd) node pairs whose traffic differs from bytes_sent
  base::Bytes even, odd;   ///< bytes sent by the even and the odd node of such a pair
  std::vector<base::Bytes> by_node = {};  ///< if not empty, it replaces the above
  Breakdown breakdown = {};               ///< only for a collective on a Cluster

  base::Bytes bytes_of(base::NodeId node) const {
    if (!by_node.empty()) return by_node[static_cast<std::size_t>(node)];
    if (node >= 2 * pairs) return bytes_sent;
    return node % 2 == 0 ? even : odd;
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

/// Returns the cost of an all-reduce. `reduction` is the rate at which received bytes are summed
/// (1/γ); infinity makes it free. Requires nodes >= 1. A pipelined ring takes the time of an empty
/// exchange as the latency of every hop.
CollectiveCost all_reduce_cost(AllReduce kind, CollectiveSize size, const ExchangeTime& time,
                               base::Bandwidth reduction);
/// Overload for a network without contention between messages.
CollectiveCost all_reduce_cost(AllReduce kind, CollectiveSize size, const LinkModel& link,
                               base::Bandwidth reduction);

/// Returns the cost of AllReduce::kFastest, given those of the other algorithms.
CollectiveCost fastest_all_reduce(const std::function<CollectiveCost(AllReduce)>& cost_of);

}  // namespace consim::sim
