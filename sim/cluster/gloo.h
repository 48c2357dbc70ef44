// The cost of gloo's rings over TCP.
//
// gloo's all-reduce cuts each of its n chunks into at least two segments of at most 1 MiB, and
// keeps two of them in flight. A segment leaves only after its receiver has said that it is ready,
// so it takes a round trip 2α besides its own time t. A pass of K segments then takes
//
//   max(2α + K·t,  ⌈K/2⌉·(2α + t) + t if K is even)
//
// on the slowest hop. So a ring moves at most 2 MiB per round trip, whatever its bandwidth: 128 MiB
// among four nodes take 2.7 s with 10 ms and 1 Gbit/s, where a plain ring takes 1.7 s. An
// all-reduce has two passes. If it has fewer elements than segments, the empty ones are skipped,
// and most receivers are ready in advance; we assume elements of four bytes.
//
//   gloo_all_reduce(cluster, Bytes{128 << 20}).duration;
//
// Source: pytorch/gloo, allreduce.cc and transport/tcp/pair.cc. Nothing is fitted. The CPU's time
// isn't included, unless the link has an overhead or a host bandwidth. All functions require at
// least two nodes. Complexity: O(n).
#pragma once

#include <cstdint>

#include "sim/cluster/cluster.h"

namespace consim::sim {

inline constexpr base::Bytes kGlooInFlight{2 << 20};  ///< on each connection of a ring

struct GlooPass {
  std::int64_t segments = 2;  ///< K, which each node sends
  base::Bytes segment = {};
  int direction = -1;  ///< node i sends to node i + direction
};

/// Returns the pass that reduces or distributes a tensor of this size.
GlooPass gloo_pass(int nodes, base::Bytes size);

/// Returns the duration and the delays of a pass, without its traffic.
CollectiveCost gloo_ring(const Cluster& cluster, const GlooPass& pass);

CollectiveCost gloo_all_reduce(const Cluster& cluster, base::Bytes size);

}  // namespace consim::sim
