#include "topologies/graph_structure.h"

#include <algorithm>
#include <boost/graph/bipartite.hpp>
#include <boost/graph/breadth_first_search.hpp>
#include <boost/graph/graph_traits.hpp>
#include <boost/graph/properties.hpp>
#include <boost/graph/strong_components.hpp>
#include <boost/iterator/counting_iterator.hpp>
#include <boost/iterator/transform_iterator.hpp>
#include <boost/property_map/property_map.hpp>
#include <limits>
#include <numeric>
#include <vector>

#include "base/check.h"

namespace consim::topologies {

// Lets Boost.Graph's algorithms read a Graph in place: a model of VertexListGraph and
// IncidenceGraph.

struct WithSource {
  NodeId source = 0;
  Edge operator()(NodeId target) const { return {source, target}; }
};

}  // namespace consim::topologies

template <>
struct boost::graph_traits<consim::topologies::Graph> {
  using vertex_descriptor = consim::topologies::NodeId;
  using edge_descriptor = consim::topologies::Edge;
  using directed_category = boost::directed_tag;
  using edge_parallel_category = boost::disallow_parallel_edge_tag;
  struct traversal_category : boost::vertex_list_graph_tag, boost::incidence_graph_tag {};
  using vertices_size_type = std::size_t;
  using edges_size_type = std::size_t;
  using degree_size_type = std::size_t;
  using vertex_iterator = boost::counting_iterator<vertex_descriptor>;
  using out_edge_iterator = boost::transform_iterator<consim::topologies::WithSource,
                                                      const vertex_descriptor*, edge_descriptor>;
  static vertex_descriptor null_vertex() { return -1; }
};

template <>
struct boost::property_map<consim::topologies::Graph, boost::vertex_index_t> {
  using type = boost::typed_identity_property_map<consim::topologies::NodeId>;
  using const_type = type;
};

namespace consim::topologies {

using GraphTraits = boost::graph_traits<Graph>;

inline std::pair<GraphTraits::vertex_iterator, GraphTraits::vertex_iterator> vertices(
    const Graph& graph) {
  return {GraphTraits::vertex_iterator(0), GraphTraits::vertex_iterator(graph.nodes())};
}
inline std::size_t num_vertices(const Graph& graph) {
  return static_cast<std::size_t>(graph.nodes());
}
inline std::pair<GraphTraits::out_edge_iterator, GraphTraits::out_edge_iterator> out_edges(
    NodeId i, const Graph& graph) {
  const std::span<const NodeId> targets = graph.out_neighbours(i);
  const NodeId* first = targets.data();
  return {{first, WithSource{i}}, {first + targets.size(), WithSource{i}}};
}
inline std::size_t out_degree(NodeId i, const Graph& graph) {
  return graph.out_neighbours(i).size();
}
inline NodeId source(const Edge& edge, const Graph&) { return edge.from; }
inline NodeId target(const Edge& edge, const Graph&) { return edge.to; }
inline boost::typed_identity_property_map<NodeId> get(boost::vertex_index_t, const Graph&) {
  return {};
}
inline NodeId get(boost::vertex_index_t, const Graph&, NodeId i) { return i; }

namespace {

constexpr int kUnreached = -1;

}  // namespace

std::vector<int> distances(const Graph& graph, NodeId i) {
  std::vector<int> distance(static_cast<std::size_t>(graph.nodes()), kUnreached);
  distance[static_cast<std::size_t>(i)] = 0;
  const auto index = boost::typed_identity_property_map<NodeId>();
  const auto recorder = boost::record_distances(
      boost::make_iterator_property_map(distance.begin(), index), boost::on_tree_edge());
  boost::breadth_first_search(
      graph, i, boost::visitor(boost::make_bfs_visitor(recorder)).vertex_index_map(index));
  return distance;
}

namespace {

Graph without_directions(const Graph& graph) {
  return Graph::undirected(graph.nodes(), graph.edge_list());
}

struct Components {
  int count = 0;
  std::vector<int> of;  // component index of each node
};

// Returns the connected components (strongly connected, if the graph is directed).
Components components(const Graph& graph) {
  Components result{0, std::vector<int>(static_cast<std::size_t>(graph.nodes()))};
  const auto index = boost::typed_identity_property_map<NodeId>();
  result.count =
      boost::strong_components(graph, boost::make_iterator_property_map(result.of.begin(), index),
                               boost::vertex_index_map(index));
  return result;
}

// In a tree, the node farthest from any start node is an endpoint of a longest path.
int tree_diameter(const Graph& tree) {
  const std::vector<int> distance = distances(tree, 0);
  const auto farthest = std::ranges::max_element(distance) - distance.begin();
  return eccentricity(tree, static_cast<NodeId>(farthest));
}

}  // namespace

int component_count(const Graph& graph) { return components(graph).count; }

bool is_rooted(const Graph& graph) {
  const Components found = components(graph);
  std::vector<bool> entered(static_cast<std::size_t>(found.count));
  for (const Edge& edge : graph.edge_list()) {
    const int from = found.of[static_cast<std::size_t>(edge.from)];
    const int to = found.of[static_cast<std::size_t>(edge.to)];
    if (from != to) entered[static_cast<std::size_t>(to)] = true;
  }
  return std::ranges::count(entered, false) == 1;  // exactly one component has no incoming edge
}

bool is_bipartite(const Graph& graph) {
  const auto index = boost::typed_identity_property_map<NodeId>();
  return graph.directed() ? boost::is_bipartite(without_directions(graph), index)
                          : boost::is_bipartite(graph, index);
}

int eccentricity(const Graph& graph, NodeId i) {
  CONSIM_ASSERT(0 <= i && i < graph.nodes(), i, graph.nodes());
  int farthest = 0;
  for (const int distance : distances(graph, i)) {
    if (distance == kUnreached) return kUnreached;
    farthest = std::max(farthest, distance);
  }
  return farthest;
}

std::optional<std::int64_t> diameter(const Graph& graph, Symmetry symmetry) {
  const std::int64_t n = graph.nodes();
  if (n == 0 || eccentricity(graph, 0) == kUnreached) return std::nullopt;
  if (symmetry == Symmetry::kVertexTransitive) return eccentricity(graph, 0);
  if (!graph.directed() && graph.edges() == n - 1) return tree_diameter(graph);
  if (n * (n + graph.arcs()) > kMaxDiameterVisits) return std::nullopt;
  std::int64_t longest = 0;
  for (NodeId i = 0; i < n; ++i) {
    const int farthest = eccentricity(graph, i);
    if (farthest == kUnreached) return std::nullopt;
    longest = std::max<std::int64_t>(longest, farthest);
  }
  return longest;
}

GraphStructure structure(const Graph& graph, Symmetry symmetry) {
  GraphStructure result;
  result.connected = component_count(graph) == 1;
  result.bipartite = is_bipartite(graph);
  if (graph.nodes() > 0) result.degree_min = std::numeric_limits<int>::max();
  for (NodeId i = 0; i < graph.nodes(); ++i) {
    const auto [low, high] = std::minmax({graph.in_degree(i), graph.out_degree(i)});
    result.degree_min = std::min(result.degree_min, low);
    result.degree_max = std::max(result.degree_max, high);
  }
  if (result.connected) result.diameter = diameter(graph, symmetry);
  return result;
}

std::int64_t bisection_estimate(const Graph& graph, std::span<const double> fiedler_vector) {
  const auto n = static_cast<std::size_t>(graph.nodes());
  CONSIM_ASSERT(fiedler_vector.size() == n, fiedler_vector.size(), n);
  std::vector<NodeId> order(n);
  std::iota(order.begin(), order.end(), 0);
  std::ranges::stable_sort(order, {},
                           [&](NodeId i) { return fiedler_vector[static_cast<std::size_t>(i)]; });
  std::vector<bool> upper(n);
  for (std::size_t k = n / 2; k < n; ++k) upper[static_cast<std::size_t>(order[k])] = true;
  std::int64_t cut = 0;
  for (const Edge& edge : graph.edge_list())
    cut += upper[static_cast<std::size_t>(edge.from)] != upper[static_cast<std::size_t>(edge.to)];
  return cut;
}

}  // namespace consim::topologies
