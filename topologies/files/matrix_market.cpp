// Adjacency matrices in Matrix Market's coordinate format: a banner line, a line with the numbers
// of rows, columns and entries, and then one entry per line. Source:
// math.nist.gov/MatrixMarket/formats.html.
//
//   %%MatrixMarket matrix coordinate real symmetric
//   3 3 2
//   2 1 0.5
//   3 2 0.5
//
// A `general` matrix with a symmetric pattern is also read as an undirected graph.
#include <fmt/format.h>

#include <algorithm>

#include "topologies/files/graph_source.h"

namespace consim::topologies {
namespace {

struct MatrixHeader {
  bool has_weights = true, is_symmetric = false;
  std::int64_t nodes = 0, entries = 0;
};

MatrixHeader read_matrix_header(const GraphSource& source, Lines& lines) {
  lines.next();
  Words words(source, lines);
  const auto next = [&](std::string_view what) {
    if (!words.next()) words.refuse("the end of the line", fmt::format("expected {}", what));
    return words.word();
  };
  next("%%MatrixMarket");
  if (!is_word(next("the word matrix"), "matrix"))
    words.refuse(fmt::format("the object \"{:.60}\"", words.word()), "expected a matrix");
  if (!is_word(next("the word coordinate"), "coordinate"))
    words.refuse("the dense array format",
                 "expected the coordinate format, which scipy.io.mmwrite uses for sparse matrices");
  MatrixHeader header;
  const std::string_view type = next("real, integer or pattern");
  header.has_weights = !is_word(type, "pattern");
  if (header.has_weights && !is_word(type, "real") && !is_word(type, "integer"))
    words.refuse(fmt::format("entries of type {}", type.substr(0, 60)),
                 "expected real, integer or pattern");
  header.is_symmetric = !is_word(next("symmetric or general"), "general");
  if (header.is_symmetric && !is_word(words.word(), "symmetric"))
    words.refuse(fmt::format("a {} matrix", words.word().substr(0, 60)),
                 "expected symmetric or general");
  do {
    if (!next_line(lines))
      source.refuse(source.text.size(), "the end of the file",
                    "expected the numbers of rows, columns and entries");
  } while (Words(source, lines).at_end());
  Words size(source, lines);
  header.nodes = size.number("the number of rows");
  if (header.nodes < 1 || header.nodes > kMaxNodes)
    size.refuse(fmt::format("{} rows", header.nodes), fmt::format("expected 1 to {}", kMaxNodes));
  if (size.number("the number of columns") != header.nodes)
    size.refuse("different numbers of rows and columns", "expected a square matrix");
  header.entries = size.number("the number of entries");
  return header;
}

// Mirrors the entries of a symmetric matrix, which stores only one triangle.
void add_other_triangle(std::vector<SourceEdge>& edges) {
  const std::size_t stored = edges.size();
  for (std::size_t k = 0; k < stored; ++k) {
    SourceEdge edge = edges[k];
    if (edge.edge.from == edge.edge.to) continue;
    std::swap(edge.edge.from, edge.edge.to);
    edges.push_back(edge);
  }
}

}  // namespace

SourceGraph read_matrix_market(const GraphSource& source) {
  Lines lines(source.text);
  const MatrixHeader header = read_matrix_header(source, lines);
  SourceGraph graph{.nodes = header.nodes, .edges = {}};
  std::int64_t entries = 0;
  while (next_line(lines)) {
    Words words(source, lines);
    if (words.at_end()) continue;
    const NodeId row = words.node(header.nodes), column = words.node(header.nodes);
    SourceEdge edge{.edge = {row, column}, .offset = words.offset()};
    if (header.has_weights && source.wants_weights()) {
      if (!words.next())
        words.refuse("an entry without its value", "expected a row, a column and a value");
      edge.weight = source.weight(words.word(), words.offset());
    }
    if (edge.weight != 0) graph.edges.push_back(edge);
    ++entries;
  }
  if (entries != header.entries)
    source.refuse(source.text.size(), fmt::format("{} entries", entries),
                  fmt::format("expected {}, as the header declares", header.entries));
  graph.is_matrix = !header.is_symmetric;
  graph.directed = source.directed.value_or(!header.is_symmetric && !go_both_ways(graph.edges));
  if (graph.directed && header.is_symmetric) add_other_triangle(graph.edges);
  return graph;
}

std::string matrix_market_text(const Graph& graph, std::span<const double> weights) {
  std::string text = fmt::format(
      "%%MatrixMarket matrix coordinate {} {}\n{} {} {}\n", weights.empty() ? "pattern" : "real",
      graph.directed() ? "general" : "symmetric", graph.nodes(), graph.nodes(), graph.edges());
  std::size_t k = 0;
  for (const Edge& edge : graph.edge_list()) {
    // A symmetric matrix stores its lower triangle.
    const auto [row, column] = graph.directed() ? edge : Edge{edge.to, edge.from};
    text += fmt::format("{} {}", row + 1, column + 1);
    if (!weights.empty()) text += fmt::format(" {}", weights[k++]);
    text += '\n';
  }
  return text;
}

}  // namespace consim::topologies
