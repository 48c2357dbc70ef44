// The cost of a hierarchical all-reduce of m bytes across R regions, which may differ in size.
//
// The g nodes of a region do a reduce-scatter on a ring, after which its k-th node holds the part
// [k/g, (k + 1)/g) of the data. The regions then all-reduce on a ring: in each of 2(R − 1) rounds,
// a node sends 1/R of its part to the nodes of the next region whose parts overlap with its own. An
// all-gather within each region follows. So the slow links are crossed in 2(R − 1) rounds instead
// of 2(n − 1). With regions of equal size, this is the hierarchical all-reduce of collective.h.
//
//   region_all_reduce(cluster, Bytes{1 << 20}).duration;
//
// Requires a fabric of regions. Complexity: one round of flows for each distinct size of a region,
// and one between the regions.
#pragma once

#include "sim/cluster/cluster.h"

namespace consim::sim {

CollectiveCost region_all_reduce(const Cluster& cluster, base::Bytes size);

}  // namespace consim::sim
