// Reader for DIMACS challenge graphs. Source: dimacs.rutgers.edu, "Clique and coloring problems:
// graph format", and the formats of the ninth challenge.
//
//   c a comment
//   p edge 3 2        nodes and edges
//   e 1 2             an edge; or `a 1 2 5`, an arc and its length
//   e 2 3
//
// If every arc has a reverse arc, the graph is undirected.
#include <algorithm>
#include <array>

#include "topologies/files/graph_source.h"

namespace consim::topologies {
namespace {

// Advances to the next line that isn't a comment. Returns false at the end of the text.
bool next_entry(Lines& lines) {
  while (lines.next())
    if (!lines.line().empty() && lines.line() != "c" && !lines.line().starts_with("c "))
      return true;
  return false;
}

}  // namespace

bool is_dimacs(std::string_view text) {
  Lines lines(text);
  if (!next_entry(lines) || !lines.line().starts_with("p ")) return false;
  const std::string_view problem = lines.line().substr(2);
  return std::ranges::any_of(std::to_array({"edge ", "col ", "sp ", "max "}),
                             [&](const char* kind) { return problem.starts_with(kind); });
}

SourceGraph read_dimacs(const GraphSource& source) {
  SourceGraph graph;
  bool has_arcs = false;
  Lines lines(source.text);
  while (next_entry(lines)) {
    Words words(source, lines);
    words.next();
    if (words.word() == "p") {
      words.next();
      graph.nodes = words.number("the number of nodes");
    } else if (words.word() == "e" || words.word() == "a") {
      has_arcs |= words.word() == "a";
      const NodeId from = words.node(graph.nodes), to = words.node(graph.nodes);
      graph.edges.push_back({.edge = {from, to}, .offset = words.offset()});
      if (source.wants_weights() && words.next())
        graph.edges.back().weight = source.weight(words.word(), words.offset());
    }
  }
  graph.is_matrix = has_arcs && go_both_ways(graph.edges);
  graph.directed = source.directed.value_or(has_arcs && !graph.is_matrix);
  return graph;
}

}  // namespace consim::topologies
