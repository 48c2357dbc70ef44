#include "topologies/families/random_pairs.h"

#include <numeric>
#include <vector>

#include "base/check.h"
#include "base/random.h"
#include "topologies/families/keys.h"
#include "topologies/families/random_graphs.h"

namespace consim::topologies {

description::Part<RandomMatching> RandomMatching::part() {
  using namespace description;
  return {"random_matching", "a new random pairing of the nodes in each round; aperiodic",
          with_nodes<RandomMatching>().add(&RandomMatching::seed, topologies::seed(), seed_key()),
          "random_matching:n=32,seed=7"};
}

FamilyFacts RandomMatching::facts() const {
  const double n = nodes;
  FamilyFacts facts{.nodes = nodes};
  if (nodes <= 2) return facts;  // only one matching exists
  facts.period = 0;
  facts.mean_square_contraction = nodes % 2 == 0 ? (n - 2) / (2 * (n - 1)) : 0.5;
  return facts;
}

Graph round_graph(const RandomMatching& graph, std::int64_t round) {
  CONSIM_ASSERT(graph.nodes >= 1 && 0 <= round && round >> 32 == 0, graph.nodes, round);
  base::RandomStream random(graph.seed.value_or(kDefaultSeed), base::Purpose::kTopology,
                            {.step = static_cast<std::uint64_t>(round)});
  std::vector<NodeId> order(static_cast<std::size_t>(graph.nodes));
  std::iota(order.begin(), order.end(), 0);
  random.shuffle(std::span(order));
  std::vector<Edge> edges;
  for (std::size_t k = 0; k + 1 < order.size(); k += 2) edges.push_back({order[k], order[k + 1]});
  return Graph::undirected(graph.nodes, edges);
}

description::Part<Epidemic> Epidemic::part() {
  using namespace description;
  return {"epidemic", "Epidemic Learning: a new random regular graph in each round; aperiodic",
          regular_keys<Epidemic>(), "epidemic:n=32,degree=4,seed=7"};
}

FamilyFacts Epidemic::facts() const {
  FamilyFacts facts{.nodes = nodes};
  if (degree == 0 || degree == nodes - 1) return facts;  // only one such graph exists
  facts.period = 0;
  facts.mean_square_contraction = (static_cast<double>(nodes) / (1 + degree) - 1) / (nodes - 1);
  return facts;
}

Graph round_graph(const Epidemic& graph, std::int64_t round) {
  CONSIM_ASSERT(0 <= round && round >> 32 == 0, round);
  base::RandomStream random(graph.seed.value_or(kDefaultSeed), base::Purpose::kTopology,
                            {.step = static_cast<std::uint64_t>(round)});
  return draw_regular(graph.nodes, graph.degree, random);
}

}  // namespace consim::topologies
