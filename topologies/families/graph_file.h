// A graph loaded from a file, such as GraphML, DOT or an edge list.
//
// See files/graph_file.h for the formats, the node numbering, and the handling of self-loops and
// duplicate edges. Edge weights define the mixing rule `native`: the weight of the edge i -> j is
// the weight that node j gives to node i, and an undirected edge applies in both directions.
// Self-weights make the rows sum to 1, or the columns if the file's self-loops do.
//
// The file is read once, when the spec is parsed. Two GraphFiles are equal if their paths and
// contents are.
//
//   TopologySpec spec = parse_topology_spec("file:path=club.graphml");
//   Graph graph = make_graph(spec);
//
// The scenario's `file = "club.graphml"` is short for family = "file", path = "club.graphml".
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "topologies/families/family.h"
#include "topologies/files/graph_file.h"
#include "topologies/graph.h"
#include "topologies/mixing_matrix.h"

namespace consim::topologies {

struct GraphFile {
  std::string path;
  std::optional<bool> directed = {};  ///< overrides the file's directedness
  std::shared_ptr<const FileGraph> content;
  int stored_nodes = 0;  ///< node count of a stored scenario's graph, which has no content
  /// The reading_note() of `content`, if it is known. It compares the names of all nodes, which
  /// would be too slow for every call of facts().
  std::optional<std::string> note = {};
  bool operator==(const GraphFile& other) const;

  static description::Part<GraphFile> part();
  FamilyFacts facts() const;
};

/// Returns a copy of the graph. Requires `content`. O(n + E).
Graph make_graph(const GraphFile& file);
/// Returns the mixing matrix of the file's edge weights. Requires `content` with weights.
MixingMatrix native_weights(const GraphFile& file, std::int64_t round);

}  // namespace consim::topologies
