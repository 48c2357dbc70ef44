#include "topologies/families/trees.h"

#include <fmt/format.h>

#include <vector>

#include "base/check.h"
#include "topologies/families/keys.h"

namespace consim::topologies {

description::Part<Star> Star::part() {
  using namespace description;
  return {"star", "node 0 is the hub, connected to all other nodes", with_nodes<Star>(),
          "star:n=8"};
}

FamilyFacts Star::facts() const { return {.nodes = nodes}; }

Graph make_graph(const Star& star) {
  CONSIM_ASSERT(star.nodes >= 1, star.nodes);
  std::vector<Edge> edges;
  edges.reserve(static_cast<std::size_t>(star.nodes));
  for (NodeId i = 1; i < star.nodes; ++i) edges.push_back({0, i});
  return Graph::undirected(star.nodes, edges);
}

std::vector<double> laplacian_eigenvalues(const Star& star) {
  std::vector<double> values(static_cast<std::size_t>(star.nodes), 1.0);
  values.front() = 0;
  if (star.nodes > 1) values.back() = star.nodes;
  return values;
}

description::Part<BinaryTree> BinaryTree::part() {
  using namespace description;
  return {"binary_tree", "node i has the children 2i + 1 and 2i + 2", with_nodes<BinaryTree>(),
          "binary_tree:n=15"};
}

FamilyFacts BinaryTree::facts() const { return {.nodes = nodes}; }

Graph make_graph(const BinaryTree& tree) {
  CONSIM_ASSERT(tree.nodes >= 1, tree.nodes);
  std::vector<Edge> edges;
  for (NodeId i = 1; i < tree.nodes; ++i) edges.push_back({(i - 1) / 2, i});
  return Graph::undirected(tree.nodes, edges);
}

namespace {

// Returns 1 + r + … + r^h, or some value above kMaxNodes if it is too large.
std::int64_t tree_size(int branching, int height) {
  std::int64_t nodes = 1, level = 1;
  for (int depth = 1; depth <= height && nodes <= kMaxNodes; ++depth) {
    level *= branching;
    nodes += level;
  }
  return nodes;
}

}  // namespace

description::Part<BalancedTree> BalancedTree::part() {
  using namespace description;
  return {"balanced_tree", "a tree whose leaves all have the same depth",
          Fields<BalancedTree>()
              .add(&BalancedTree::branching, integer<int>(1, kMaxNodes),
                   {.name = "branching",
                    .doc = "number of children of each node that isn't a leaf",
                    .required = true})
              .add(&BalancedTree::height, integer<int>(0, kMaxNodes),
                   {.name = "height",
                    .doc = "number of edges from the root to a leaf",
                    .required = true})
              .check([](BalancedTree& tree, const Given& given) {
                return tree_size(tree.branching, tree.height) <= kMaxNodes ||
                       given.refuse("height", "the graph would have too many nodes",
                                    fmt::format("expected at most {}", kMaxNodes));
              }),
          "balanced_tree:branching=2,height=4"};
}

FamilyFacts BalancedTree::facts() const {
  return {.nodes = static_cast<int>(tree_size(branching, height))};
}

Graph make_graph(const BalancedTree& tree) {
  const int n = tree.facts().nodes;
  std::vector<Edge> edges;
  for (NodeId i = 1; i < n; ++i) edges.push_back({(i - 1) / tree.branching, i});
  return Graph::undirected(n, edges);
}

}  // namespace consim::topologies
