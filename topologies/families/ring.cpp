#include "topologies/families/ring.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <numbers>
#include <vector>

#include "base/check.h"
#include "topologies/families/circulant.h"
#include "topologies/families/keys.h"

namespace consim::topologies {

namespace {

std::vector<int> offsets(const Ring& ring) {
  CONSIM_ASSERT(ring.nodes >= 1 && ring.neighbours >= 2 && ring.neighbours % 2 == 0, ring.nodes,
                ring.neighbours);
  std::vector<int> nearest;
  for (int s = 1; s <= std::min(ring.neighbours / 2, ring.nodes - 1); ++s) nearest.push_back(s);
  return with_negatives(ring.nodes, nearest);
}

}  // namespace

description::Part<Ring> Ring::part() {
  using namespace description;
  return {"ring", "a cycle: each node is connected to its nearest neighbors on both sides",
          with_nodes<Ring>()
              .add(&Ring::neighbours, integer<int>(2, kMaxNodes),
                   {.name = "neighbours",
                    .doc = "number of neighbors of each node; must be even; alias `neighbors`",
                    .alias = "neighbors"})
              .check([](Ring& ring, const Given& given) {
                if (ring.neighbours % 2 != 0)
                  return given.refuse("neighbours", fmt::format("{} is odd", ring.neighbours),
                                      "expected an even number, half on each side");
                return affordable(given, ring.nodes, std::min(ring.neighbours, ring.nodes - 1));
              }),
          "ring:n=32"};
}

FamilyFacts Ring::facts() const {
  return {.nodes = nodes, .symmetry = Symmetry::kVertexTransitive};
}

Graph make_graph(const Ring& ring) { return circulant_graph(ring.nodes, offsets(ring), false); }

std::vector<std::complex<double>> laplacian_eigenvalues(const Ring& ring) {
  return circulant_laplacian_eigenvalues(ring.nodes, offsets(ring));
}

description::Part<Path> Path::part() {
  using namespace description;
  return {"path", "a line: each node is connected to the previous and the next one",
          with_nodes<Path>(), "path:n=8"};
}

FamilyFacts Path::facts() const { return {.nodes = nodes}; }

Graph make_graph(const Path& path) {
  CONSIM_ASSERT(path.nodes >= 1, path.nodes);
  std::vector<Edge> edges;
  edges.reserve(static_cast<std::size_t>(path.nodes));
  for (NodeId i = 0; i + 1 < path.nodes; ++i) edges.push_back({i, i + 1});
  return Graph::undirected(path.nodes, edges);
}

std::vector<double> laplacian_eigenvalues(const Path& path) {
  std::vector<double> values;
  for (int k = 0; k < path.nodes; ++k) {
    const double sine = std::sin(std::numbers::pi * k / (2.0 * path.nodes));
    values.push_back(4 * sine * sine);
  }
  return values;
}

}  // namespace consim::topologies
