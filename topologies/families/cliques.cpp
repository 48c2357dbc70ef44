#include "topologies/families/cliques.h"

#include <fmt/format.h>

#include <vector>

#include "base/check.h"
#include "topologies/families/keys.h"

namespace consim::topologies {

description::Part<Complete> Complete::part() {
  using namespace description;
  return {"complete", "fully connected: exact average in one round",
          with_nodes<Complete>().check([](Complete& complete, const Given& given) {
            return affordable(given, complete.nodes, complete.nodes - 1);
          }),
          "complete:n=8"};
}

FamilyFacts Complete::facts() const {
  return {.nodes = nodes, .symmetry = Symmetry::kVertexTransitive};
}

Graph make_graph(const Complete& complete) {
  CONSIM_ASSERT(complete.nodes >= 1, complete.nodes);
  const auto n = static_cast<std::size_t>(complete.nodes);
  std::vector<Edge> edges;
  edges.reserve(n * (n - 1) / 2);
  for (NodeId i = 0; i < complete.nodes; ++i)
    for (NodeId j = i + 1; j < complete.nodes; ++j) edges.push_back({i, j});
  return Graph::undirected(complete.nodes, edges);
}

std::vector<double> laplacian_eigenvalues(const Complete& complete) {
  std::vector<double> values(static_cast<std::size_t>(complete.nodes), complete.nodes);
  values.front() = 0;
  return values;
}

description::Part<RingOfCliques> RingOfCliques::part() {
  using namespace description;
  return {"ring_of_cliques", "cliques in a ring, each joined to the next by one edge",
          Fields<RingOfCliques>()
              .add(&RingOfCliques::cliques, node_count(),
                   {.name = "cliques", .doc = "number of cliques", .required = true})
              .add(&RingOfCliques::size, node_count(),
                   {.name = "size", .doc = "number of nodes per clique", .required = true})
              .check([](RingOfCliques& ring, const Given& given) {
                return countable(given, "cliques", ring.cliques, ring.size) &&
                       affordable(given, ring.cliques * ring.size, ring.size + 1, "size");
              }),
          "ring_of_cliques:cliques=4,size=8"};
}

FamilyFacts RingOfCliques::facts() const { return {.nodes = cliques * size}; }

Graph make_graph(const RingOfCliques& graph) {
  CONSIM_ASSERT(graph.cliques >= 1 && graph.size >= 1, graph.cliques, graph.size);
  const NodeId n = graph.cliques * graph.size;
  std::vector<Edge> edges;
  for (NodeId first = 0; first < n; first += graph.size) {
    for (NodeId i = first; i < first + graph.size; ++i)
      for (NodeId j = i + 1; j < first + graph.size; ++j) edges.push_back({i, j});
    const NodeId leaving = graph.size > 1 ? first + 1 : first;
    const NodeId next = (first + graph.size) % n;
    if (graph.cliques > 1) edges.push_back({leaving, next});
  }
  return Graph::undirected(n, edges);
}

description::Part<Barbell> Barbell::part() {
  using namespace description;
  return {"barbell", "two cliques joined by a path, which is a bottleneck",
          Fields<Barbell>()
              .add(&Barbell::size, integer<int>(1, kMaxNodes / 2),
                   {.name = "size", .doc = "number of nodes per clique", .required = true})
              .add(&Barbell::path, integer<int>(0, kMaxNodes / 2),
                   {.name = "path", .doc = "number of nodes on the path between the cliques"})
              .check([](Barbell& barbell, const Given& given) {
                if (2 * std::int64_t{barbell.size} + barbell.path > kMaxNodes)
                  return given.refuse("size", "the graph would have too many nodes",
                                      fmt::format("expected at most {}", kMaxNodes));
                return affordable(given, 2 * std::int64_t{barbell.size}, barbell.size, "size");
              }),
          "barbell:size=8,path=2"};
}

FamilyFacts Barbell::facts() const { return {.nodes = 2 * size + path}; }

Graph make_graph(const Barbell& barbell) {
  CONSIM_ASSERT(barbell.size >= 1 && barbell.path >= 0, barbell.size, barbell.path);
  const NodeId second = barbell.size + barbell.path;
  std::vector<Edge> edges;
  for (const NodeId first : {0, second})
    for (NodeId i = first; i < first + barbell.size; ++i)
      for (NodeId j = i + 1; j < first + barbell.size; ++j) edges.push_back({i, j});
  for (NodeId i = barbell.size - 1; i < second; ++i) edges.push_back({i, i + 1});
  return Graph::undirected(second + barbell.size, edges);
}

}  // namespace consim::topologies
