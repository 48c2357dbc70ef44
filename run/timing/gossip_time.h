// Simulates how long decentralized SGD takes for a number of steps on a graph and a cluster,
// without training.
//
//   gossip_time(cluster, topology.mixing, {.steps = 180, .rounds = 1}).seconds;
//
// At most about kMaxSimulatedMessages are simulated, but at least 32 steps. Later steps are assumed
// to take as long as those in the second half of the simulated ones.
#pragma once

#include <cstdint>

#include "sim/cluster/cluster.h"
#include "topologies/mixing_matrix.h"

namespace consim::run {

inline constexpr std::int64_t kMaxSimulatedMessages = 200'000;

struct GossipLength {
  std::int64_t steps = 1;    ///< at least 1
  std::uint32_t rounds = 1;  ///< of gossip after each step
};

struct GossipTime {
  double seconds = 0;
  bool is_extrapolated = false;
};

GossipTime gossip_time(const sim::Cluster& cluster, const topologies::MixingSequence& mixing,
                       const GossipLength& length);

/// Returns the time of one step that ends with an exact average, by the cluster's all-reduce.
double averaging_time(const sim::Cluster& cluster, const topologies::MixingSequence& mixing);

}  // namespace consim::run
