#include "topologies/families/expanders.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <vector>

#include "base/check.h"
#include "topologies/families/circulant.h"
#include "topologies/families/keys.h"

namespace consim::topologies {

namespace {

// Format of a side length m that is written as the node count m².
description::Format<int> square() {
  using namespace description;
  Format<int> format = node_count();
  format.read = [nodes = format.read](const Value& value, const At& at, int& side) {
    int n = 0;
    if (!nodes(value, at, n)) return false;
    side = static_cast<int>(std::lround(std::sqrt(static_cast<double>(n))));
    if (side * side == n) return true;
    at.problem(value.place, {.what = fmt::format("{} isn't a square", n),
                             .allowed = fmt::format("use the nearest square, {}", side * side)});
    return false;
  };
  format.write = [](const int& side) { return Value{std::int64_t{side} * side, {}}; };
  return format;
}

}  // namespace

description::Part<Margulis> Margulis::part() {
  using namespace description;
  return {"margulis", "Margulis-Gabber-Galil expander of degree at most 8; nodes = m²",
          Fields<Margulis>().add(&Margulis::side, square(), nodes_key()), "margulis:n=100"};
}

FamilyFacts Margulis::facts() const { return {.nodes = side * side}; }

Graph make_graph(const Margulis& graph) {
  CONSIM_ASSERT(graph.side >= 1, graph.side);
  const std::int64_t m = graph.side;
  std::vector<Edge> edges;
  const auto join = [&](std::int64_t i, std::int64_t x, std::int64_t y) {
    const std::int64_t j = x % m * m + y % m;
    if (i != j) edges.push_back({static_cast<NodeId>(i), static_cast<NodeId>(j)});
  };
  for (std::int64_t x = 0; x < m; ++x)
    for (std::int64_t y = 0; y < m; ++y)
      for (const std::int64_t one : {0, 1}) {
        join(x * m + y, x + 2 * y + one, y);
        join(x * m + y, x, y + 2 * x + one);
      }
  return Graph::undirected(static_cast<int>(m * m), edges);
}

namespace {

bool is_prime(std::int64_t n) {
  for (std::int64_t d = 2; d * d <= n; ++d)
    if (n % d == 0) return false;
  return n >= 2;
}

bool fits(std::int64_t n) { return n % 4 == 1 && is_prime(n); }

std::string nearest(std::int64_t n) {
  std::int64_t below = n, above = n;
  while (below >= 5 && !fits(below)) --below;
  while (!fits(above)) ++above;
  return below >= 5 ? fmt::format("{} or {}", below, above) : fmt::format("{}", above);
}

std::vector<int> squares(int n) {
  std::vector<int> offsets;
  for (std::int64_t x = 1; 2 * x < n; ++x) offsets.push_back(static_cast<int>(x * x % n));
  std::ranges::sort(offsets);
  return offsets;
}

}  // namespace

description::Part<Paley> Paley::part() {
  using namespace description;
  return {
      "paley", "Paley graph: joins nodes whose difference is a square modulo a prime n = 1 (mod 4)",
      with_nodes<Paley>().check([](Paley& graph, const Given& given) {
        if (!affordable(given, graph.nodes, graph.nodes / 2)) return false;
        return fits(graph.nodes) ||
               given.refuse("nodes", fmt::format("{} isn't a prime that is 1 mod 4", graph.nodes),
                            fmt::format("use a nearby one, {}", nearest(graph.nodes)));
      }),
      "paley:n=29"};
}

FamilyFacts Paley::facts() const {
  return {.nodes = nodes, .symmetry = Symmetry::kVertexTransitive};
}

Graph make_graph(const Paley& paley) {
  CONSIM_ASSERT(fits(paley.nodes), paley.nodes);
  return circulant_graph(paley.nodes, squares(paley.nodes), false);
}

std::vector<double> laplacian_eigenvalues(const Paley& paley) {
  const double n = paley.nodes;
  std::vector<double> values(static_cast<std::size_t>(paley.nodes), (n + std::sqrt(n)) / 2);
  std::fill_n(values.begin(), values.size() / 2 + 1, (n - std::sqrt(n)) / 2);
  values.front() = 0;
  return values;
}

}  // namespace consim::topologies
