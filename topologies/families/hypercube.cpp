#include "topologies/families/hypercube.h"

#include <algorithm>
#include <bit>
#include <vector>

#include "base/check.h"
#include "topologies/families/keys.h"

namespace consim::topologies {

description::Part<Hypercube> Hypercube::part() {
  using namespace description;
  return {"hypercube",
          "nodes = 2^d; nodes whose indices differ in one bit are neighbors (degree d)",
          Fields<Hypercube>()
              .add(&Hypercube::dimension, power_of_two(), nodes_key())
              .check([](Hypercube& cube, const Given& given) {
                return affordable(given, std::int64_t{1} << cube.dimension, cube.dimension);
              }),
          "hypercube:n=32"};
}

FamilyFacts Hypercube::facts() const {
  return {.nodes = 1 << dimension, .symmetry = Symmetry::kVertexTransitive};
}

Graph make_graph(const Hypercube& hypercube) {
  CONSIM_ASSERT(0 <= hypercube.dimension && hypercube.dimension <= 24, hypercube.dimension);
  const NodeId n = NodeId{1} << hypercube.dimension;
  std::vector<Edge> edges;
  edges.reserve(static_cast<std::size_t>(n) / 2 * static_cast<std::size_t>(hypercube.dimension));
  for (NodeId i = 0; i < n; ++i)
    for (int digit = 0; digit < hypercube.dimension; ++digit)
      if (const NodeId j = i ^ (NodeId{1} << digit); i < j) edges.push_back({i, j});
  return Graph::undirected(n, edges);
}

// Eigenvalue i is twice the number of set bits in i.
std::vector<double> laplacian_eigenvalues(const Hypercube& hypercube) {
  std::vector<double> values(std::size_t{1} << hypercube.dimension);
  for (std::size_t k = 0; k < values.size(); ++k) values[k] = 2.0 * std::popcount(k);
  return values;
}

description::Part<OnePeerHypercube> OnePeerHypercube::part() {
  using namespace description;
  return {
      "one_peer_hypercube",
      "nodes = 2^d; each round pairs nodes that differ in one bit; exact average after d rounds",
      Fields<OnePeerHypercube>()
          .add(&OnePeerHypercube::dimension, power_of_two(), nodes_key())
          .check([](OnePeerHypercube& cube, const Given& given) {
            return affordable(given, std::int64_t{1} << cube.dimension, cube.dimension);
          }),
      "one_peer_hypercube:n=32"};
}

FamilyFacts OnePeerHypercube::facts() const {
  return {.nodes = 1 << dimension, .period = std::max(1, dimension)};
}

Graph round_graph(const OnePeerHypercube& graph, std::int64_t round) {
  CONSIM_ASSERT(0 <= graph.dimension && graph.dimension <= 24 && round >= 0, graph.dimension);
  const NodeId n = NodeId{1} << graph.dimension;
  std::vector<Edge> edges;
  if (graph.dimension > 0) {
    const NodeId digit = NodeId{1} << (round % graph.dimension);
    for (NodeId i = 0; i < n; ++i)
      if ((i & digit) == 0) edges.push_back({i, i | digit});
  }
  return Graph::undirected(n, edges);
}

}  // namespace consim::topologies
