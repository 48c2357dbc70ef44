// The cost of NCCL's collectives between servers. Within one server, see pipelined_ring.h,
// and for sends nccl_sends.h.
//
// Like NCCL's tuner, it estimates a ring and a tree for the size at hand, and takes the faster. It
// knows the servers and their ports, but assumes a data center between them: it doesn't see a
// latency above 50 µs, a bandwidth below 10 Gbit/s, slow links between switches or regions, the
// senders' own costs, TCP windows or loss. The chosen algorithm then gets its fastest protocol on
// the actual network, since the protocols' shares of the bandwidth are those of fast links.
//
//   protocol   start S   latency λ of a hop   overhead of a step   share e of the bandwidth
//   LL         6.6 µs    5 µs                 h                    0.2
//   LL128      14 µs     8.5 µs               1.6 h                0.76
//   Simple     8.4 µs    14 µs                3.6 h                1
//
// h is NcclTransport::overhead. Below 64 KiB, fewer channels are at work, and it falls to a
// quarter.
//
// A ring of H steps is a pipelined ring with the bandwidths e·B, whose hops between servers take λ
// longer. The hosts post its transfers meanwhile, which it hides only in part:
//
//   S + √(pipeline² + (H · overhead)²)
//
// A tree chains the GPUs of each server, and joins the servers by two binary trees, each for half
// of the data; the leaves of one are the inner nodes of the other. The data go up and down in waves
// of w bytes, one buffer per channel. If hop i takes t_i per wave while all hops are busy,
//
//   S + Σ over the longest path up and down of (α_i + λ + overhead + t_i/e)
//     + (m/w − 1) · max t_i / (0.8 e)
//
// With NVLink SHARP, the switch of each server can replace its chain. An all-to-all streams all of
// its messages at once, and costs h per peer.
//
//   Nccl nccl(cluster);
//   if (nccl.servers() > 1) nccl.all_reduce(Bytes{25 << 20}).duration;
//
// Source: NVIDIA/nccl 2.30. S, λ, LL128's share and the limit of a tree's channel are from
// src/graph/tuning.cc, the trees from src/graph/trees.cc, and the buffers from src/enqueue.cc. The
// overheads, LL's share, the factor 0.8 and the square root are fitted (docs/validation.md).
// CollNet and PAT aren't modeled. Complexity: O(n), or O(n²) for a ring on a fabric and for an
// all-to-all.
#pragma once

#include <vector>

#include "sim/cluster/idle_network.h"

namespace consim::sim {

class Nccl {
 public:
  /// Keeps a reference to the cluster.
  explicit Nccl(const Cluster& cluster);
  Nccl(const Nccl&) = delete;
  Nccl& operator=(const Nccl&) = delete;

  /// Returns the number of servers: runs of consecutive nodes with no network port between them.
  /// The other methods require at least two.
  int servers() const { return static_cast<int>(leaders_.size()); }

  CollectiveCost all_reduce(base::Bytes size);
  /// Returns the cost of a ring in which each node passes on `steps` chunks.
  CollectiveCost ring(std::int64_t steps, base::Bytes chunk);
  /// Returns the duration and the breakdown of an all-to-all.
  CollectiveCost all_to_all(const std::vector<Transfer>& messages);

 private:
  struct Protocol;

  std::vector<Protocol> protocols(base::Bytes size) const;
  CollectiveCost ring(std::int64_t steps, base::Bytes chunk, const Protocol& protocol);
  CollectiveCost trees(base::Bytes size);  ///< with the fastest protocol
  CollectiveCost tree(base::Bytes size, const Protocol& protocol);
  std::vector<Transfer> tree_edges(base::Bytes size) const;
  std::vector<RingHop> tree_hops(const std::vector<Transfer>& edges, base::Bytes wave,
                                 const Protocol& protocol);
  std::vector<std::size_t> longest_path(const std::vector<RingHop>& hops) const;
  std::int64_t add_first_wave(base::Bytes wave, const Protocol& protocol, CollectiveCost& cost);
  std::size_t edges_between_servers() const { return 4 * (leaders_.size() - 1); }
  bool is_leader(base::NodeId node) const;

  const Cluster& given_;
  Cluster cluster_;  ///< with the ports and rates that NCCL uses
  const NcclNetwork& nccl_;
  IdleNetwork network_;
  std::vector<base::NodeId> leaders_;  ///< the first node of each server
};

}  // namespace consim::sim
