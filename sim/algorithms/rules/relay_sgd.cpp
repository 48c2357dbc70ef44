#include "sim/algorithms/rules/relay_sgd.h"

#include "base/description/tagged.h"
#include "topologies/spec.h"

namespace consim::sim {

description::Part<RelaySgd::Config> RelaySgd::Config::part() {
  using namespace description;
  return {"relaysgd",
          "RelaySGD: nodes relay sums over a tree, such as a path or a binary tree; no bias from "
          "non-IID data",
          Fields<Config>().add(
              &Config::normalization,
              choice<Normalization>(
                  {{"received", Normalization::kReceived}, {"nodes", Normalization::kNodes}}),
              {.name = "normalization",
               .doc = "the mean before the models of all nodes have arrived; `received`: over "
                      "those that have; `nodes`: the initial model stands in for the others, as in "
                      "the authors' experiments"})};
}

std::optional<Refusal> RelaySgd::refused_topology(const topologies::Topology& topology) const {
  const topologies::Graph& graph = topology.graph;
  const bool is_tree = topology.mixing.fixed() && !graph.directed() &&
                       graph.edges() == graph.nodes() - 1 &&
                       topologies::check_mixing(topology).connected;
  if (is_tree) return {};
  return Refusal{"a graph that isn't a tree", "a path, a star or a binary tree"};
}

}  // namespace consim::sim
