// Structural properties of a graph: components, bipartiteness, degrees and diameter. Uses
// Boost.Graph.
//
// For directed graphs, "connected" means strongly connected, distances follow edge directions, and
// bipartiteness ignores them.
//
//   GraphStructure ring = structure(make_graph(Ring{8}));   // connected, bipartite, diameter 4
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "topologies/graph.h"

namespace consim::topologies {

/// Returns the number of connected components (strongly connected, if directed). O(n + E).
int component_count(const Graph& graph);

/// Returns whether some node has a directed path to every other node. For undirected graphs this
/// means connected. False for an empty graph. O(n + E).
bool is_rooted(const Graph& graph);

/// Returns whether the graph has no odd cycle, ignoring directions. O(n + E).
bool is_bipartite(const Graph& graph);

/// Returns the hop distance from node i to each node, or -1 for unreachable nodes. O(n + E).
std::vector<int> distances(const Graph& graph, NodeId i);

/// Returns the maximum distance from node i, or -1 if some node is unreachable. O(n + E).
int eccentricity(const Graph& graph, NodeId i);

/// Known symmetry of a graph, which lets `diameter` skip searches.
enum class Symmetry : std::uint8_t {
  kNone,              ///< search from every node, or twice for a tree
  kVertexTransitive,  ///< all nodes are equivalent: search from node 0 only
};

/// Maximum number of node and edge visits that `diameter` may take.
inline constexpr std::int64_t kMaxDiameterVisits = 500'000'000;

/// Returns the exact diameter. Returns nullopt if the graph is empty or disconnected, or if it
/// needs n searches and is too large for them (n (n + arcs) > kMaxDiameterVisits).
std::optional<std::int64_t> diameter(const Graph& graph, Symmetry symmetry = Symmetry::kNone);

struct GraphStructure {
  bool connected = false;
  bool bipartite = false;
  int degree_min = 0;  ///< over all nodes and, if directed, both in- and out-degrees
  int degree_max = 0;
  std::optional<std::int64_t> diameter;
};

GraphStructure structure(const Graph& graph, Symmetry symmetry = Symmetry::kNone);

// Spectral estimate of the bisection width: the minimum number of edges between two halves.
//
//   bisection_estimate(graph, fiedler_vector);
//
// The nodes are split at the median of the Fiedler vector, the eigenvector of λ₂, with ties broken
// by index. The size of this cut is an upper bound; the exact bisection width is NP-hard to
// compute. Source: pothen1990partitioning.

/// Returns the number of cut edges. Requires one vector entry per node. O(n log n + E).
std::int64_t bisection_estimate(const Graph& graph, std::span<const double> fiedler_vector);

}  // namespace consim::topologies
