// METIS graphs: a header line `nodes edges [format [constraints]]`, then one line of 1-based
// neighbors per node. Format 1 adds an edge weight after each neighbor, 10 adds node weights before
// the neighbors, and 100 adds the node size. Lines that begin with % are comments. Source: the
// METIS 5 manual, 4.1.
#include <fmt/format.h>

#include <algorithm>

#include "base/errors.h"
#include "topologies/files/graph_source.h"

namespace consim::topologies {
namespace {

constexpr std::int64_t kMaxConstraints = 100;

struct Header {
  std::int64_t nodes = 0, edges = 0;
  std::int64_t before = 0;  // number of fields before a node's neighbors
  bool edge_weights = false;
  std::size_t offset = 0;
};

Header read_header(const GraphSource& source, Lines& lines) {
  if (!next_line(lines))
    source.refuse(source.text.size(), "no header",
                  "expected a line with the numbers of nodes and edges");
  Words words(source, lines);
  Header header{.offset = lines.offset()};
  header.nodes = words.number("the number of nodes");
  if (header.nodes < 1 || header.nodes > kMaxNodes)
    words.refuse(fmt::format("{} nodes", header.nodes), fmt::format("expected 1 to {}", kMaxNodes));
  header.edges = words.number("the number of edges");
  if (header.edges > kMaxArcs / 2)
    words.refuse(fmt::format("{} edges", header.edges),
                 fmt::format("expected at most {}", kMaxArcs / 2));
  const std::int64_t format = words.next_number().value_or(0);
  if (format / 100 > 1 || format / 10 % 10 > 1 || format % 10 > 1)
    words.refuse(fmt::format("the format code {}", format),
                 "expected up to three digits, each 0 or 1");
  const std::int64_t constraints = words.next_number().value_or(1);
  if (constraints < 1 || constraints > kMaxConstraints)
    words.refuse(fmt::format("{} weights per node", constraints),
                 fmt::format("expected 1 to {}", kMaxConstraints));
  if (words.next_number()) words.refuse("a fifth number in the header", "expected at most four");
  header.edge_weights = format % 10 == 1;
  header.before = format / 100 + (format / 10 % 10) * constraints;
  return header;
}

// Returns how often an edge occurs.
std::int64_t count(std::span<const SourceEdge> sorted, Edge edge) {
  return std::ssize(std::ranges::equal_range(sorted, edge, {}, &SourceEdge::edge));
}

void refuse_unpaired(const GraphSource& source, std::span<const SourceEdge> sorted) {
  for (const auto& [edge, weight, offset] : sorted) {
    const auto [from, to] = edge;
    const auto there = count(sorted, {from, to}), back = count(sorted, {to, from});
    if (back == 0)
      source.refuse(offset,
                    fmt::format("an edge from node {} to node {}, but none back", from + 1, to + 1),
                    "expected each edge in the lines of both nodes");
    if (back != there)
      source.refuse(offset,
                    fmt::format("{} edges from node {} to node {}, but {} back", there, from + 1,
                                to + 1, back),
                    "expected each edge in the lines of both nodes");
  }
}

// Checks that each edge is listed at both endpoints, and keeps the copy at the smaller one.
// Self-loops are listed once.
SourceGraph check_pairs(const GraphSource& source, const Header& header,
                        std::vector<SourceEdge> arcs) {
  if (sorted_ends(arcs, false) != sorted_ends(arcs, true)) {
    std::ranges::stable_sort(arcs, {}, &SourceEdge::edge);
    refuse_unpaired(source, arcs);
  }
  std::erase_if(arcs, [](const SourceEdge& arc) { return arc.edge.from > arc.edge.to; });
  if (std::ssize(arcs) != header.edges)
    source.refuse(header.offset, fmt::format("{} edges", arcs.size()),
                  fmt::format("expected {}, as the header declares", header.edges));
  return {.nodes = header.nodes, .directed = false, .edges = std::move(arcs)};
}

}  // namespace

SourceGraph read_metis(const GraphSource& source) {
  Lines lines(source.text);
  const Header header = read_header(source, lines);
  if (header.edge_weights) source.skip("the edge weights");
  if (header.before > 0) source.skip("the node weights");
  std::vector<SourceEdge> arcs;
  for (std::int64_t node = 0; node < header.nodes; ++node) {
    if (!next_line(lines))
      source.refuse(source.text.size(),
                    fmt::format("the end of the file after {} of {} nodes", node, header.nodes),
                    "expected one line per node");
    Words words(source, lines);
    for (std::int64_t k = 0; k < header.before; ++k) words.number("a weight of the node");
    while (!words.at_end()) {
      arcs.push_back({.edge = {static_cast<NodeId>(node), words.node(header.nodes)},
                      .offset = words.offset()});
      if (std::ssize(arcs) > 2 * header.edges)
        words.refuse("too many edges",
                     fmt::format("expected {}, as the header declares", header.edges));
      if (header.edge_weights) words.number("the edge's weight");
    }
  }
  while (next_line(lines))
    if (lines.line().find_first_not_of(" \t") != std::string_view::npos)
      source.refuse(lines.offset(), "too many lines",
                    fmt::format("expected one for each of the {} nodes", header.nodes));
  return check_pairs(source, header, std::move(arcs));
}

std::string metis_text(const Graph& graph) {
  if (graph.directed())
    throw base::InputError(base::Problem{.what = "a METIS file can't hold a directed graph",
                                         .allowed = "use GraphML, DOT or an edge list"});
  std::string text = fmt::format("{} {}\n", graph.nodes(), graph.edges());
  for (NodeId i = 0; i < graph.nodes(); ++i) {
    const char* blank = "";
    for (const NodeId j : graph.out_neighbours(i)) {
      text += fmt::format("{}{}", blank, j + 1);
      blank = " ";
    }
    text += '\n';
  }
  return text;
}

}  // namespace consim::topologies
