#include "sim/algorithms/rules/ad_psgd.h"

#include <algorithm>

#include "base/description/tagged.h"
#include "sim/algorithms/mixing_rounds.h"
#include "topologies/spec.h"

namespace consim::sim {

description::Part<AdPsgd::Config> AdPsgd::Config::part() {
  return {"ad_psgd",
          "AD-PSGD, asynchronous: in each step, a node averages with one random neighbor"};
}

std::optional<Refusal> AdPsgd::refused_topology(const topologies::Topology& topology) const {
  if (auto refusal = check_fixed_w(topology)) return refusal;
  if (auto refusal = check_connected(topology)) return refusal;
  const Neighbours graph(topology.mixing.at(0));
  for (NodeId node = 0; node < graph.nodes(); ++node)
    for (const NodeId to : graph.receivers(node))
      if (std::ranges::count(graph.receivers(to), node) == 0)
        return Refusal{"links in one direction", "an undirected graph"};
  return {};
}

}  // namespace consim::sim
