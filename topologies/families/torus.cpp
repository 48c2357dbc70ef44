#include "topologies/families/torus.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <cmath>
#include <functional>
#include <numbers>
#include <vector>

#include "base/check.h"
#include "base/joined.h"
#include "topologies/families/keys.h"

namespace consim::topologies {
namespace {

constexpr std::size_t kMaxSides = 24;

// Returns the largest divisor of n that is at most √n.
std::int64_t smaller_side(std::int64_t n) {
  std::int64_t best = 1;
  for (std::int64_t side = 1; side * side <= n; ++side)
    if (n % side == 0) best = side;
  return best;
}

// Parses side lengths such as "4x4x4".
std::optional<std::vector<int>> parse_sides(const std::string& text) {
  std::vector<int> sides;
  std::int64_t nodes = 1;
  const char* at = text.data();
  const char* const end = at + text.size();
  for (;;) {
    int side = 0;
    const auto [after, error] = std::from_chars(at, end, side);
    if (error != std::errc() || side < 1) return std::nullopt;
    sides.push_back(side);
    nodes *= side;
    if (nodes > kMaxNodes || sides.size() > kMaxSides) return std::nullopt;
    if (after == end) return sides;
    if (*after != 'x') return std::nullopt;
    at = after + 1;
  }
}

// Returns the degree of the torus, which is an upper bound on the degrees of the grid.
int degree(const std::vector<int>& sides) {
  int sum = 0;
  for (const int side : sides) sum += std::min(side - 1, 2);
  return sum;
}

// Format of `sides`. It also accepts an integer, because a single side is parsed as one.
description::Format<std::string> side_list() {
  using namespace description;
  return plain_format<std::string>(
      {fmt::format("integers separated by x, such as 4x4x4; product up to {}", kMaxNodes),
       keywords({{"type", "string"}})},
      [](const Value& value, const At&) -> std::optional<std::string> {
        const auto* side = value.get<std::int64_t>();
        const auto* text = value.get<std::string>();
        const std::string list = side ? std::to_string(*side) : text ? *text : std::string();
        return parse_sides(list) ? std::optional(list) : std::nullopt;
      },
      [](const std::string& text) { return Value{text, {}}; });
}

bool from_list(Torus& torus, const description::Given& given) {
  for (const char* other : {"rows", "cols"})
    if (given.has(other))
      return given.refuse(other, "given together with sides", "use either sides, or rows and cols");
  const description::Value& list = *given.find("sides");
  const auto* side = list.get<std::int64_t>();
  torus.sides = *parse_sides(side ? std::to_string(*side) : *list.get<std::string>());
  const int nodes = torus.facts().nodes;
  if (!affordable(given, nodes, degree(torus.sides), "sides")) return false;
  const std::int64_t expected = number_of(given, "nodes").value_or(nodes);
  return expected == nodes ||
         given.refuse("nodes", fmt::format("the sides' product is {}, not {}", nodes, expected),
                      "remove this key, or change the sides");
}

bool from_both_sides(Torus& torus, const description::Given& given) {
  const std::int64_t rows = torus.sides[0], cols = torus.sides[1];
  if (rows * cols > kMaxNodes)
    return given.refuse("rows",
                        fmt::format("{} × {} = {} nodes are too many", rows, cols, rows * cols),
                        fmt::format("expected at most {}", kMaxNodes));
  const std::int64_t nodes = number_of(given, "nodes").value_or(rows * cols);
  return nodes == rows * cols || given.refuse("nodes",
                                              fmt::format("rows × cols = {} × {} = {}, not {}",
                                                          rows, cols, rows * cols, nodes),
                                              "rows × cols must equal nodes");
}

// Infers the side lengths that aren't given.
bool find_sides(Torus& torus, const description::Given& given) {
  if (given.has("sides")) return from_list(torus, given);
  const std::optional<std::int64_t> rows = number_of(given, "rows"),
                                    cols = number_of(given, "cols");
  if (rows && cols) {
    torus.sides = {static_cast<int>(*rows), static_cast<int>(*cols)};
    return from_both_sides(torus, given);
  }
  const std::optional<std::int64_t> nodes = number_of(given, "nodes");
  if (!nodes)
    return given.refuse("nodes", "missing", "expected the number of nodes, such as nodes = 32");
  const std::int64_t side = rows ? *rows : cols ? *cols : smaller_side(*nodes);
  if (*nodes % side != 0)
    return given.refuse(rows ? "rows" : "cols",
                        fmt::format("{} doesn't divide nodes = {}", side, *nodes),
                        "rows × cols must equal nodes");
  if (side == 1 && *nodes > 1 && !rows && !cols)
    return given.refuse("nodes",
                        fmt::format("{} is prime, so these nodes can't form a torus", *nodes),
                        "expected a product such as 4 × 8; for a ring, set rows = 1");
  const auto one = static_cast<int>(side), other = static_cast<int>(*nodes / side);
  torus.sides = cols ? std::vector{other, one} : std::vector{one, other};
  return true;
}

// Returns the Laplacian eigenvalues along one dimension, which is a cycle or a path.
std::vector<double> side_eigenvalues(int side, bool periodic) {
  std::vector<double> values;
  for (int k = 0; k < side; ++k) {
    const double sine = periodic ? std::sin(std::numbers::pi * std::min(k, side - k) / side)
                                 : std::sin(std::numbers::pi * k / (2.0 * side));
    const double edges = periodic && side == 2 ? 2 : 4;  // parallel edges are merged
    values.push_back(edges * sine * sine);
  }
  return values;
}

}  // namespace

description::Part<Torus> Torus::part() {
  using namespace description;
  const auto nodes = [](const Torus& torus) { return std::optional(torus.facts().nodes); };
  const auto side = [](std::size_t which) {
    return [which](const Torus& torus) {
      return torus.sides.size() == 2 ? std::optional(torus.sides[which]) : std::nullopt;
    };
  };
  const auto list = [](const Torus& torus) {
    return torus.sides.size() == 2 ? std::nullopt
                                   : std::optional<std::string>(base::joined(torus.sides, "x"));
  };
  Fields<Torus> keys;
  keys.add(std::identity(), derived<Torus, int>(node_count(), nodes),
           nodes_key("the product of the sides"))
      .add(std::identity(), derived<Torus, int>(node_count(), side(0)),
           {.name = "rows",
            .doc = "number of rows",
            .default_text = "nodes / cols, or else as square as possible"})
      .add(std::identity(), derived<Torus, int>(node_count(), side(1)),
           {.name = "cols", .doc = "number of columns", .default_text = "nodes / rows"})
      .add(std::identity(), derived<Torus, std::string>(side_list(), list),
           {.name = "sides",
            .doc = "side lengths for any number of dimensions, such as 4x4x4",
            .default_text = "rows and cols"})
      .add(&Torus::periodic, flag(),
           {.name = "periodic", .doc = "wrap around at the borders; false gives a plain grid"})
      .check(find_sides);
  return {"torus", "a grid with periodic boundaries: four neighbors in two dimensions", keys,
          "torus:rows=4,cols=8"};
}

FamilyFacts Torus::facts() const {
  FamilyFacts facts{.symmetry = periodic ? Symmetry::kVertexTransitive : Symmetry::kNone};
  for (const int side : sides) facts.nodes *= side;
  return facts;
}

Graph make_graph(const Torus& torus) {
  const int n = torus.facts().nodes;
  std::vector<Edge> edges;
  edges.reserve(static_cast<std::size_t>(n) * torus.sides.size());
  NodeId stride = n;
  for (const int side : torus.sides) {
    CONSIM_ASSERT(side >= 1, side);
    stride /= side;
    if (side == 1) continue;
    for (NodeId i = 0; i < n; ++i) {
      const bool last = i / stride % side == side - 1;
      if (last && !torus.periodic) continue;
      edges.push_back({i, last ? i - (side - 1) * stride : i + stride});
    }
  }
  return Graph::undirected(n, edges);
}

std::vector<double> laplacian_eigenvalues(const Torus& torus) {
  std::vector<double> values = {0};
  for (const int side : torus.sides) {
    std::vector<double> sums;
    sums.reserve(values.size() * static_cast<std::size_t>(side));
    for (const double of_side : side_eigenvalues(side, torus.periodic))
      for (const double value : values) sums.push_back(value + of_side);
    values = std::move(sums);
  }
  return values;
}

}  // namespace consim::topologies
