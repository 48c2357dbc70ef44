#include "sim/algorithms/rules/gossip_learning.h"

#include "base/description/tagged.h"

namespace consim::sim {

description::Part<GossipLearning::Config> GossipLearning::Config::part() {
  return {
      "gossip_learning",
      "gossip learning, asynchronous: in each step, a node sends its model to one random neighbor"};
}

std::optional<Refusal> GossipLearning::refused_topology(
    const topologies::Topology& topology) const {
  if (auto refusal = check_fixed_w(topology)) return refusal;
  return check_connected(topology);
}

}  // namespace consim::sim
