// The cost of the collectives of torch.distributed among n nodes, on an otherwise idle network.
//
// With m bytes per block, and t(m) = o + α + m/B for one message (network.h):
//
//   all-reduce                   as Cluster::all_reduce selects (collective.h)
//   all-gather, reduce-scatter   (n − 1)·t(m)            a ring
//   broadcast                    Σ_{j=1}^{k} t(j·m)      a binomial tree on 2^k nodes; each one
//                                                        sends to all its children at once
//   reduce                       a reduce-scatter of blocks of m/n bytes, and then a gather
//   scatter                      α + (n − 1)(o + m/B)    through the root's port
//   gather                       o + α + (n − 1)·m/B
//   all-to-all                   (n − 1)·t(m)            in round k, node i sends to i + k
//   barrier                      ⌈log₂ n⌉·t(0)           in round k, node i notifies i + 2^k
//
// Each round lasts as long as its slowest message, so blocks may differ in size. On a fabric, the
// messages of a round share the links. With Sharing::kNone, scatter and gather take t(m).
//
// NCCL pipelines all-gather and reduce-scatter along a ring, and broadcast and reduce along a chain
// from or to the root (pipelined_ring.h). The largest block sets their time. Between servers,
// all-gather, reduce-scatter and all-to-all follow nccl.h.
//
// gloo sends only after the receiver has said that it is ready. That adds α to each round of a
// barrier, and once to a broadcast, scatter, gather or all-to-all. The latter sends all its
// messages at once, but the notices of the last node to arrive queue behind its data, so half of
// the messages to it follow in a second round. All-gather and reduce use the ring of gloo.h, and a
// reduce-scatter is a whole all-reduce.
//
//   group_cost(subcluster(cluster, {0, 2}), {GroupOperation::kBroadcast, 0, {{1024}, {1024}}});
//
// Complexity: O(n²) messages at most. Source: thakur2005optimization, pytorch/gloo, and
// PyTorch's ProcessGroupGloo.cpp.
#pragma once

#include <cstdint>
#include <vector>

#include "sim/cluster/cluster.h"

namespace consim::sim {

enum class GroupOperation : std::uint8_t {
  kAllReduce,
  kAllGather,
  kReduceScatter,
  kBroadcast,
  kReduce,
  kScatter,
  kGather,
  kAllToAll,
  kBarrier
};

struct GroupCall {
  GroupOperation operation = GroupOperation::kBarrier;
  int root = 0;
  /// For each node, the bytes of its block; in an all-to-all, of its block for each node.
  std::vector<std::vector<std::int64_t>> bytes = {};
  bool is_nccl = false, is_gloo = false;  ///< the backend; neither for MPI
  auto operator<=>(const GroupCall&) const = default;
};

struct GroupCost {
  base::Duration duration{};                          ///< capped at base::kMaxModeledDuration
  std::vector<base::Bytes> sent = {}, received = {};  ///< by node
  Breakdown breakdown = {};
  AllReduce kind = AllReduce::kRing;  ///< of an all-reduce; otherwise that of the backend
  Stream stream = {};
};

/// Returns the cost of a collective among all nodes of the cluster.
GroupCost group_cost(const Cluster& cluster, const GroupCall& call);

}  // namespace consim::sim
