#include "topologies/families/exponential.h"

#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <numeric>
#include <vector>

#include "base/check.h"
#include "topologies/families/circulant.h"
#include "topologies/families/keys.h"

namespace consim::topologies {

namespace {

std::vector<int> offsets(const Exponential& exponential) {
  const int n = exponential.nodes;
  CONSIM_ASSERT(1 <= n && n <= kMaxNodes, n);
  std::vector<int> powers;
  for (int distance = 1; distance < n; distance *= 2) powers.push_back(distance);
  return exponential.directed ? powers : with_negatives(n, powers);
}

}  // namespace

description::Part<Exponential> Exponential::part() {
  using namespace description;
  return {"exponential", "neighbors at distances 1, 2, 4, 8, … on a ring",
          with_nodes<Exponential>()
              .add(&Exponential::directed, flag(),
                   {.name = "directed", .doc = "node i only sends to i + 2^j, not back"})
              .check([](Exponential& graph, const Given& given) {
                const int distances = std::bit_width(static_cast<unsigned>(graph.nodes - 1));
                return affordable(given, graph.nodes, graph.directed ? distances : 2 * distances);
              }),
          "exponential:n=32"};
}

FamilyFacts Exponential::facts() const {
  return {.nodes = nodes, .directed = directed, .symmetry = Symmetry::kVertexTransitive};
}

Graph make_graph(const Exponential& exponential) {
  return circulant_graph(exponential.nodes, offsets(exponential), exponential.directed);
}

std::vector<std::complex<double>> laplacian_eigenvalues(const Exponential& exponential) {
  return circulant_laplacian_eigenvalues(exponential.nodes, offsets(exponential));
}

namespace {

int rounds(int nodes) { return std::bit_width(static_cast<unsigned>(nodes - 1)); }

}  // namespace

description::Part<OnePeerExponential> OnePeerExponential::part() {
  using namespace description;
  return {
      "one_peer_exponential",
      "one peer per round, at distance 1, 2, 4, …; exact average after log2(n) rounds if n = 2^k",
      with_nodes<OnePeerExponential>().check([](OnePeerExponential& graph, const Given& given) {
        return affordable(given, graph.nodes, rounds(graph.nodes));
      }),
      "one_peer_exponential:n=32"};
}

FamilyFacts OnePeerExponential::facts() const {
  return {.nodes = nodes, .directed = true, .period = std::max(1, rounds(nodes))};
}

Graph round_graph(const OnePeerExponential& graph, std::int64_t round) {
  CONSIM_ASSERT(graph.nodes >= 1 && round >= 0, graph.nodes, round);
  if (graph.nodes == 1) return Graph::directed(1, {});
  const std::vector<int> offset = {1 << (round % rounds(graph.nodes))};
  return circulant_graph(graph.nodes, offset, true);
}

namespace {

// Returns the number of powers of two below `places`, but at least 1.
std::int64_t distance_count(std::int64_t places) {
  return places <= 2 ? 1 : std::bit_width(static_cast<std::uint64_t>(places - 1));
}

std::int64_t period(const InnerOuterExponential& graph) {
  return std::lcm(std::lcm(std::int64_t{graph.size}, distance_count(graph.servers)),
                  distance_count(graph.size - 1));
}

}  // namespace

description::Part<InnerOuterExponential> InnerOuterExponential::part() {
  using namespace description;
  return {"inner_outer_exponential",
          "one peer per round; only one node per server sends to another server",
          Fields<InnerOuterExponential>()
              .add(&InnerOuterExponential::servers, node_count(),
                   {.name = "servers", .doc = "number of servers", .required = true})
              .add(&InnerOuterExponential::size, node_count(),
                   {.name = "size", .doc = "number of nodes per server", .required = true})
              .check([](InnerOuterExponential& graph, const Given& given) {
                if (graph.size == 2)
                  return given.refuse("size",
                                      "with 2 nodes per server, the two would never communicate",
                                      "expected 1, or at least 3");
                return countable(given, "servers", graph.servers, graph.size) &&
                       affordable(given, graph.servers * graph.size, period(graph), "size");
              }),
          "inner_outer_exponential:servers=4,size=8"};
}

FamilyFacts InnerOuterExponential::facts() const {
  return {.nodes = servers * size, .directed = true, .period = topologies::period(*this)};
}

Graph round_graph(const InnerOuterExponential& graph, std::int64_t round) {
  CONSIM_ASSERT(graph.servers >= 1 && graph.size >= 1 && round >= 0, graph.servers, graph.size);
  const int inside = graph.size - 1, nodes = graph.servers * graph.size;
  const auto leaving = static_cast<int>(round % graph.size);
  const int servers_on = 1 << (round % distance_count(graph.servers));
  const int places_on = 1 << (round % distance_count(inside));
  std::vector<Edge> edges;
  for (int first = 0; first < nodes; first += graph.size) {
    if (graph.servers > 1)
      edges.push_back({first + leaving, (first + leaving + servers_on * graph.size) % nodes});
    // The other nodes form a ring that starts after the node that sends to another server.
    const auto other = [&](int place) { return first + (leaving + 1 + place) % graph.size; };
    for (int place = 0; inside > 1 && place < inside; ++place)
      edges.push_back({other(place), other((place + places_on) % inside)});
  }
  return Graph::directed(nodes, edges);
}

namespace {

// Returns the offsets 1, 3, 5, 9, … below n.
std::vector<std::int64_t> distances(int nodes) {
  std::vector<std::int64_t> result = {1};
  for (std::int64_t power = 2; 1 + power < nodes; power *= 2) result.push_back(1 + power);
  return result;
}

}  // namespace

description::Part<BipartiteExponential> BipartiteExponential::part() {
  using namespace description;
  return {
      "bipartite_exponential",
      "each round pairs even with odd nodes, at distance 1, 3, 5, 9, …; n must be even",
      with_nodes<BipartiteExponential>().check([](BipartiteExponential& graph, const Given& given) {
        if (graph.nodes % 2 != 0)
          return given.refuse("nodes", fmt::format("{} is odd", graph.nodes),
                              "expected an even number of nodes");
        return affordable(given, graph.nodes, std::ssize(distances(graph.nodes)));
      }),
      "bipartite_exponential:n=32"};
}

FamilyFacts BipartiteExponential::facts() const {
  return {.nodes = nodes, .period = std::ssize(distances(nodes))};
}

Graph round_graph(const BipartiteExponential& graph, std::int64_t round) {
  CONSIM_ASSERT(graph.nodes >= 2 && graph.nodes % 2 == 0 && round >= 0, graph.nodes, round);
  const std::vector<std::int64_t> all = distances(graph.nodes);
  const std::int64_t distance = all[static_cast<std::size_t>(round % std::ssize(all))];
  std::vector<Edge> edges;
  for (NodeId i = 0; i < graph.nodes; i += 2)
    edges.push_back({i, static_cast<NodeId>((i + distance) % graph.nodes)});
  return Graph::undirected(graph.nodes, edges);
}

}  // namespace consim::topologies
