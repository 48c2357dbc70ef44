// The cost of NCCL's point-to-point sends, besides that of the network.
//
// A send needs the time S to start, and is split among k channels, each of which is one block of
// GPU threads and moves at most r bytes per second. It arrives after S + α + m / min(B, k·r).
//
//   route             S                r
//   between servers   22.4 µs + h      14 GB/s
//   within a server   8.4 µs           20.5 GB/s
//
// S is that of the protocol Simple, and h is NcclTransport::overhead (nccl.h).
//
// A communicator of n ranks on several servers has C channels: two for each port that a server
// uses, or four from 25 GB/s, and 16 at most. A peer gets enough of them to fill all ports of its
// GPU, which they take in turn. That number is halved until k·⌈n/8⌉ ≤ C. With eight ports of 400
// Gbit/s, k is 4 up to 32 ranks, 2 up to 64, and 1 beyond, also for peers in the same server.
// NcclTransport::channels_per_peer replaces this rule. Within one server, a peer may get all C = 32
// channels.
//
// A message starts with C/n of its peer's channels, and doubles them while each has more than
// 128 KiB to move, or 16 MiB on one server. So a slightly larger message can be faster.
//
//   const auto [start, rate] = nccl_send_cost(cluster, route, Bytes{64 << 20}, 64);
//
// Source: NVIDIA/nccl 2.30, src/graph/{paths,search,connect,tuning}.cc and src/enqueue.cc. Only
// the 20.5 GB/s are fitted, to H100 GPUs (docs/validation.md). Complexity: O(route length).
#pragma once

#include <limits>

#include "base/quantity.h"
#include "base/time.h"

namespace consim::sim {

struct Cluster;
struct Fabric;
struct Route;

/// The library that sends a message; by default none.
struct SendLibrary {
  int nccl_ranks = 0;  ///< size of the communicator if NCCL sends it, and otherwise 0
  bool is_gloo = false;
};

struct SendCost {
  base::Duration start{};
  base::Bandwidth rate{std::numeric_limits<double>::infinity()};
};

/// `route` is null without a fabric. The `ranks` of the communicator are taken to be consecutive.
/// Sends within a host or through a store cost nothing.
SendCost nccl_send_cost(const Cluster& cluster, const Route* route, base::Bytes size, int ranks);

/// Returns the cluster's fabric, on which a message may use all ports of its GPU if NCCL may send
/// it. Cluster::fabric limits it to one.
Fabric fabric_of_sends(const Cluster& cluster);

}  // namespace consim::sim
