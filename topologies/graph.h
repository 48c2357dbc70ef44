// A finite simple graph: the communication topology, without weights.
//
// Nodes are 0, …, n − 1. An undirected edge {i, j} lets both nodes send to each other; a directed
// edge i -> j lets i send to j. There are no self-loops, and duplicate edges are merged. Neighbors
// are stored in ascending order in compressed sparse rows (CSR), so accessing them doesn't
// allocate.
//
// Memory: 4 bytes per edge endpoint and 8 per node. Directed graphs store both in- and
// out-neighbors.
//
// Complexity: construction O(n + E log degree); neighbors and degrees O(1); has_edge O(log
// degree).
//
//   Graph ring = Graph::undirected(4, {{0, 1}, {1, 2}, {2, 3}, {3, 0}});
//   for (NodeId j : ring.out_neighbours(0)) use(j);   // 1, 3
//   ring.edges() == 4;  ring.arcs() == 8;
#pragma once

#include <compare>
#include <cstdint>
#include <span>
#include <vector>

#include "base/node.h"

namespace consim::topologies {

using base::NodeId;

struct Edge {
  NodeId from = 0;
  NodeId to = 0;
  auto operator<=>(const Edge&) const = default;
};

/// Size limits of a graph: 2^24 nodes and 2^27 arcs (ordered pairs of neighbors), which take about
/// 3 GiB together with the mixing matrix.
inline constexpr std::int64_t kMaxNodes = std::int64_t{1} << 24;
inline constexpr std::int64_t kMaxArcs = std::int64_t{1} << 27;

class Graph {
 public:
  /// Creates an empty graph.
  Graph() = default;
  /// Creates an undirected graph. An edge may be given in either or both orientations. Its
  /// endpoints must be distinct and in [0, nodes).
  static Graph undirected(int nodes, const std::vector<Edge>& edges);
  /// Creates a directed graph. The endpoints of each edge must be distinct and in [0, nodes).
  static Graph directed(int nodes, const std::vector<Edge>& edges);

  int nodes() const { return static_cast<int>(out_.start.size()) - 1; }
  bool directed() const { return directed_; }
  /// Number of edges: unordered pairs {i, j} if undirected, ordered pairs i -> j if directed.
  std::int64_t edges() const { return directed_ ? arcs() : arcs() / 2; }
  /// Number of ordered pairs (i, j) such that i sends to j. An undirected edge counts twice.
  std::int64_t arcs() const { return static_cast<std::int64_t>(out_.targets.size()); }

  /// Returns the nodes that i sends to, in ascending order.
  std::span<const NodeId> out_neighbours(NodeId i) const { return out_.row(i); }
  /// Returns the nodes that send to i, in ascending order. Equal to out_neighbours if undirected.
  std::span<const NodeId> in_neighbours(NodeId i) const {
    return directed_ ? in_.row(i) : out_.row(i);
  }
  int out_degree(NodeId i) const { return static_cast<int>(out_neighbours(i).size()); }
  int in_degree(NodeId i) const { return static_cast<int>(in_neighbours(i).size()); }
  /// Returns whether i sends to j.
  bool has_edge(NodeId i, NodeId j) const;

  /// Returns all edges in ascending order, with from < to if the graph is undirected.
  std::vector<Edge> edge_list() const;

  bool operator==(const Graph&) const = default;

 private:
  struct Rows {
    std::vector<std::int64_t> start = {0};
    std::vector<NodeId> targets;
    std::span<const NodeId> row(NodeId i) const {
      const auto index = static_cast<std::size_t>(i);
      const auto first = static_cast<std::size_t>(start[index]);
      return std::span(targets).subspan(first, static_cast<std::size_t>(start[index + 1]) - first);
    }
    bool operator==(const Rows&) const = default;
  };
  enum class Read { kForward, kBackward, kBothWays };
  static Rows make_rows(int nodes, std::span<const Edge> edges, Read read);

  bool directed_ = false;
  Rows out_;
  Rows in_;  // empty if undirected
};

}  // namespace consim::topologies
