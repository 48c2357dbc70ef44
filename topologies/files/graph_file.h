// Reading and writing graph files.
//
//   GraphML        .graphml, .xml    weights come from the edge data with attr.name="weight"
//   GML            .gml              weights come from the edge key `weight`
//   DOT            .dot, .gv         nodes are sorted by name; edge attribute `weight`
//   Pajek          .net              only the first network of a project is read
//   Matrix Market  .mtx              an adjacency matrix: entry (i, j) is the edge from i to j
//   METIS          .metis, .graph    undirected; its integer weights are cut costs, not mixing
//                                    weights, and are ignored
//   edge list      .csv, .tsv, .txt, two node names and an optional weight per line; nodes are
//                  .edgelist, .edges sorted by name; a line with one name declares a node. For
//                                    separators, see base/text_table.h. networkx's {} and
//                                    {'weight': 0.5} are accepted as weights
//
// Nodes are numbered in file order unless they are sorted by name. If the extension is unknown or
// is that of an edge list, but the content starts like another format, that format is used.
//
// An edge list may have a header row, optionally below a title. Columns named from,to;
// Source,Target; node_1,node_2; u,v; … and weight may appear in any order and among other columns.
// A first row with other words counts as a header if they occur nowhere else and the third field
// isn't a number, or if all other node names are numbers.
//
// Without a header, the first line may give the numbers of nodes and edges. Rows of different
// lengths are read as adjacency lists. A square table of numbers is read as an adjacency matrix; up
// to nine nodes it must also look like one, because it could be an edge list with extra columns.
// GEXF is handled by the GraphML reader, and DIMACS as an edge list. Ambiguous input is reported in
// `remark`, and ignored content in `unread` and `skipped`. A file named .adjlist is always read as
// adjacency lists. Tables of other shapes, such as a 2 × E edge_index, are rejected.
//
// Sorting by name uses natural order, which compares numeric suffixes as numbers: 2 before 10, a2
// before a10. Nodes named 0, …, n − 1, or 1, …, n, or by any large IDs, therefore keep their order.
//
// Duplicate edges are merged and self-loops are dropped, and both are counted. As an exception, the
// self-loops of a directed graph are used as self-weights if they make all columns of W sum to 1,
// as in push-sum. If some edges lack a weight, or duplicates disagree, all weights are ignored and
// `remark` says so.
//
// Errors: non-finite weights, truncated files, edges with undeclared nodes, hyperedges, nested
// graphs, and inconsistent METIS adjacency lists. Every parse error has a line and a column.
//
//   FileGraph file = read_graph_file("davis.graphml");
//   std::string text = graph_text(file.graph, file.weights, GraphFormat::kDot);
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "topologies/graph.h"
#include "topologies/mixing_matrix.h"

namespace consim::topologies {

enum class GraphFormat : std::uint8_t {
  kGraphMl,
  kDot,
  kMetis,
  kEdgeList,
  kGml,
  kPajek,
  kMatrixMarket
};
/// Field separator of an edge list.
enum class Separator : char { kComma = ',', kTab = '\t', kBlank = ' ' };

/// Returns the format for the path's extension, or nullopt if the extension is unknown.
std::optional<GraphFormat> graph_format(const std::string& path);
/// Lists the known extensions, for error messages: ".graphml, .xml, .dot, …".
std::string graph_extensions();

struct FileGraph {
  Graph graph;
  std::vector<double> weights;  ///< in the order of graph.edge_list(); empty if unweighted
  std::int64_t self_loops = 0;  ///< number of self-loops dropped
  std::int64_t duplicates = 0;  ///< number of duplicate edges merged
  std::string remark = {};      ///< warnings about ambiguous input
  /// True if the self-loops make the columns of W sum to 1. Otherwise, self-weights normalize the
  /// rows.
  bool columns_sum_to_one = false;
  std::vector<std::string> names = {};  ///< node names; empty if nodes are numbered
  GraphFormat format = GraphFormat::kEdgeList;
  /// Names of the file's attributes and columns, other than the endpoints and the weights.
  std::vector<std::string> unread = {};
  /// Descriptions of other ignored content, such as "the title".
  std::vector<std::string> skipped = {};
  Edge duplicate = {};  ///< one of the duplicate edges, if there are any
  /// Returns whether both give the same topology. Ignores the members from `names` on.
  bool operator==(const FileGraph& other) const {
    return graph == other.graph && weights == other.weights && self_loops == other.self_loops &&
           duplicates == other.duplicates && remark == other.remark &&
           columns_sum_to_one == other.columns_sum_to_one;
  }
};

/// Lists what was dropped, merged, ignored or ambiguous in a file. Returns "" if nothing was.
std::string reading_note(const FileGraph& file);

/// Selects which edge attribute is read as the weight, and how it is parsed. In an edge list, it is
/// the column with that name, or else the third field.
struct EdgeNumber {
  std::string name = "weight";
  /// Optional custom parser. It receives the trimmed text and returns nullopt if that is invalid.
  /// With a custom parser, edges without the attribute get NaN. The default accepts finite numbers.
  std::function<std::optional<double>(std::string_view)> parse = {};
  std::string allowed = {};
};

struct GraphReading {
  /// Overrides whether the graph is directed. Edge lists don't specify this, and are undirected by
  /// default.
  std::optional<bool> directed = {};
  EdgeNumber number = {};
};

/// Reads a graph file. Throws InputError. O(size log size).
FileGraph read_graph_file(const std::string& path, const GraphReading& reading);
/// Overload in which `directed` applies only to edge lists; other formats specify it themselves.
FileGraph read_graph_file(const std::string& path, bool directed = false,
                          const EdgeNumber& number = {});
/// Parses a graph from a string. `name` is the file name to use in error messages.
FileGraph parse_graph(std::string_view text, const std::string& name, GraphFormat format,
                      bool directed = false);

/// Serializes a graph, so that parse_graph restores it and its weights. Nodes are named 0, …, n − 1
/// (1, …, n in METIS, Pajek and Matrix Market; n0, … in GraphML). `weights` is empty or in the
/// order of edge_list(); METIS stores none. Throws InputError for a directed graph in METIS format.
/// `separator` applies to edge lists, which get a header row unless it is a space.
std::string graph_text(const Graph& graph, std::span<const double> weights, GraphFormat format,
                       Separator separator = Separator::kComma);
/// Returns a tab for .tsv, a space for .edgelist (as networkx expects), and otherwise a comma.
Separator edge_list_separator(const std::string& path);

/// Returns W's weights in the order of graph.edge_list(), if a graph file can represent W: every
/// row must sum to 1 within kStochasticTolerance, and both directions of an undirected edge must
/// have the same weight. Otherwise returns an empty vector. O(E log degree).
std::vector<double> weights_for_file(const Graph& graph, const MixingMatrix& w);

}  // namespace consim::topologies
