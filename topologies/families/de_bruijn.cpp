#include "topologies/families/de_bruijn.h"

#include <fmt/format.h>

#include <vector>

#include "topologies/families/keys.h"

namespace consim::topologies {

namespace {

// Returns symbols^length, or some value above kMaxNodes if it is too large.
std::int64_t word_count(int symbols, int length) {
  std::int64_t nodes = 1;
  for (int i = 0; i < length && nodes <= kMaxNodes; ++i) nodes *= symbols;
  return nodes;
}

}  // namespace

description::Part<DeBruijn> DeBruijn::part() {
  using namespace description;
  return {"de_bruijn", "directed de Bruijn graph: exact average after `length` rounds",
          Fields<DeBruijn>()
              .add(&DeBruijn::symbols, integer<int>(2, kMaxNodes),
                   {.name = "symbols",
                    .doc = "alphabet size, which is also the out-degree",
                    .required = true})
              .add(&DeBruijn::length, integer<int>(1, 24),
                   {.name = "length",
                    .doc = "length of the strings that label the nodes; nodes = symbols^length",
                    .required = true})
              .check([](DeBruijn& graph, const Given& given) {
                const std::int64_t nodes = word_count(graph.symbols, graph.length);
                if (nodes > kMaxNodes)
                  return given.refuse("length", "the graph would have too many nodes",
                                      fmt::format("expected at most {}", kMaxNodes));
                return affordable(given, nodes, graph.symbols);
              }),
          "de_bruijn:symbols=2,length=5"};
}

FamilyFacts DeBruijn::facts() const {
  return {.nodes = static_cast<int>(word_count(symbols, length)),
          .directed = true,
          .native = Native::kDefault};
}

Graph make_graph(const DeBruijn& graph) {
  const std::int64_t n = graph.facts().nodes;
  std::vector<Edge> edges;
  for (std::int64_t i = 0; i < n; ++i)
    for (std::int64_t s = 0; s < graph.symbols; ++s)
      if (const std::int64_t j = (i * graph.symbols + s) % n; i != j)
        edges.push_back({static_cast<NodeId>(i), static_cast<NodeId>(j)});
  return Graph::directed(static_cast<int>(n), edges);
}

// Node i receives from i div k + t n/k, t = 0 … k − 1.
MixingMatrix native_weights(const DeBruijn& graph, std::int64_t) {
  const int n = graph.facts().nodes, k = graph.symbols;
  const double weight = 1.0 / k;
  std::vector<std::int64_t> row_start = {0};
  std::vector<MixingWeight> entries;
  for (int i = 0; i < n; ++i) {
    bool own_stored = false;
    for (int t = 0; t < k; ++t) {
      const int j = i / k + t * (n / k);
      if (!own_stored && j > i) entries.push_back({i, 0});
      own_stored = own_stored || j >= i;
      entries.push_back({j, weight});
    }
    if (!own_stored) entries.push_back({i, 0});
    row_start.push_back(static_cast<std::int64_t>(entries.size()));
  }
  return {std::move(row_start), std::move(entries)};
}

namespace {

// Returns k^(L−1) (k + 1), or some value above kMaxNodes if it is too large.
std::int64_t kautz_size(int degree, int length) {
  std::int64_t nodes = degree + 1;
  for (int i = 1; i < length && nodes <= kMaxNodes; ++i) nodes *= degree;
  return nodes;
}

}  // namespace

description::Part<Kautz> Kautz::part() {
  using namespace description;
  return {"kautz", "directed Kautz graph: small diameter with few messages per node",
          Fields<Kautz>()
              .add(&Kautz::degree, integer<int>(1, kMaxNodes - 1),
                   {.name = "degree",
                    .doc = "out-degree: messages per node and round",
                    .required = true})
              .add(&Kautz::length, integer<int>(1, 64),
                   {.name = "length",
                    .doc = "length of the strings that label the nodes; nodes = degree^length + "
                           "degree^(length-1)",
                    .required = true})
              .check([](Kautz& graph, const Given& given) {
                const std::int64_t nodes = kautz_size(graph.degree, graph.length);
                if (nodes > kMaxNodes)
                  return given.refuse("length", "the graph would have too many nodes",
                                      fmt::format("expected at most {}", kMaxNodes));
                return affordable(given, nodes, graph.degree);
              }),
          "kautz:degree=2,length=4"};
}

FamilyFacts Kautz::facts() const {
  return {.nodes = static_cast<int>(kautz_size(degree, length)), .directed = true};
}

Graph make_graph(const Kautz& graph) {
  const std::int64_t n = graph.facts().nodes;
  std::vector<Edge> edges;
  for (std::int64_t i = 0; i < n; ++i)
    for (std::int64_t s = 1; s <= graph.degree; ++s)
      edges.push_back(
          {static_cast<NodeId>(i), static_cast<NodeId>(n - 1 - (i * graph.degree + s - 1) % n)});
  return Graph::directed(static_cast<int>(n), edges);
}

}  // namespace consim::topologies
