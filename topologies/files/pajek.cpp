// Pajek networks, which consist of sections whose first lines begin with *. Only the first network
// of a project is read. Source: the reference manual of Pajek, chapter 5.
//
//   *Vertices 3            followed by at most one line per vertex
//   1 "a"
//   *Edges                 from, to and an optional weight; *Arcs is the directed version
//   1 2 0.5
//   *Edgeslist             a vertex and its neighbors; likewise *Arcslist
//   1 2 3
//   *Matrix                n rows of n weights, 0 for no arc
#include <fmt/compile.h>
#include <fmt/format.h>

#include "topologies/files/graph_source.h"

namespace consim::topologies {
namespace {

enum class Section : std::uint8_t { kOther, kPairs, kLists, kMatrix };

class PajekReader {
 public:
  explicit PajekReader(const GraphSource& source) : source_(source) {}

  SourceGraph read() {
    Lines lines(source_.text);
    while (next_line(lines)) {
      if (section_ == Section::kOther && !lines.line().starts_with('*')) continue;  // labels
      Words words(source_, lines);
      if (words.at_end()) continue;
      if (!lines.line().starts_with('*'))
        read_line(words);
      else if (!begin_section(words)) {
        source_.skip("everything after the first network");
        break;
      }
    }
    if (section_ == Section::kMatrix && row_ != graph_.nodes)
      source_.refuse(source_.text.size(), fmt::format("{} of {} matrix rows", row_, graph_.nodes),
                     "expected one row per vertex");
    if (graph_.nodes == 0)
      source_.refuse(source_.text.size(), "no *Vertices", "expected a line such as *Vertices 8");
    return finish();
  }

 private:
  // Starts a section. Returns false if another network or a partition begins.
  bool begin_section(Words& words) {
    words.next();
    const std::string_view name = words.word();
    section_ = is_word(name, "*arcs") || is_word(name, "*edges")           ? Section::kPairs
               : is_word(name, "*arcslist") || is_word(name, "*edgeslist") ? Section::kLists
               : is_word(name, "*matrix")                                  ? Section::kMatrix
                                                                           : Section::kOther;
    is_arcs_ = section_ == Section::kMatrix || is_word(name.substr(0, 5), "*arcs");
    if (section_ != Section::kOther) {
      if (graph_.nodes == 0)
        words.refuse(fmt::format("{} before *Vertices", name), "expected *Vertices first");
      graph_.directed |= is_arcs_;
      return true;
    }
    if (graph_.nodes > 0) return false;
    if (!is_word(name, "*vertices")) return true;
    graph_.nodes = words.number("the number of vertices");
    if (graph_.nodes < 1 || graph_.nodes > kMaxNodes)
      words.refuse(fmt::format("{} vertices", graph_.nodes),
                   fmt::format("expected 1 to {}", kMaxNodes));
    return true;
  }

  void read_line(Words& words) {
    if (section_ == Section::kPairs) {
      const NodeId from = words.node(graph_.nodes), to = words.node(graph_.nodes);
      const std::size_t offset = words.offset();
      // Attributes such as colors may follow.
      const bool has_more = !words.at_end();
      const bool has_weight =
          source_.wants_weights() && words.next() && !is_letter(words.word()[0]);
      add({from, to}, offset,
          has_weight ? source_.weight(words.word(), words.offset()) : kNoWeight);
      if (has_weight ? !words.at_end() : has_more) source_.skip("the edges' further attributes");
    } else if (section_ == Section::kLists) {
      const NodeId from = words.node(graph_.nodes);
      while (!words.at_end()) {
        const NodeId to = words.node(graph_.nodes);
        add({from, to}, words.offset(), kNoWeight);
      }
    } else {
      read_row(words);
    }
  }

  void read_row(Words& words) {
    if (row_ == graph_.nodes)
      words.refuse("more rows than vertices", "expected one row per vertex");
    for (NodeId to = 0; to < graph_.nodes; ++to) {
      if (!words.next())
        words.refuse(fmt::format("a row of {} numbers", to),
                     fmt::format("expected {}", graph_.nodes));
      const double weight = source_.weight(words.word(), words.offset());
      if (weight != 0) add({static_cast<NodeId>(row_), to}, words.offset(), weight);
    }
    ++row_;
  }

  static bool is_letter(char c) { return 'a' <= lower(c) && lower(c) <= 'z'; }

  void add(Edge edge, std::size_t offset, double weight) {
    has_arcs_ |= is_arcs_;
    if (is_arcs_ || edge.from == edge.to)
      graph_.edges.push_back({edge, weight, offset});
    else
      edges_.push_back({edge, weight, offset});
  }

  // If there are arcs, each undirected edge becomes two arcs. Pajek writes an *Arcs header even if
  // there are none.
  SourceGraph finish() {
    graph_.directed &= has_arcs_ || edges_.empty();
    const bool directed = source_.directed.value_or(graph_.directed);
    std::vector<SourceEdge>& all = graph_.edges;
    all.insert(all.end(), edges_.begin(), edges_.end());
    if (graph_.directed && directed)
      for (SourceEdge edge : edges_) {
        std::swap(edge.edge.from, edge.edge.to);
        all.push_back(edge);
      }
    graph_.directed = directed;
    return std::move(graph_);
  }

  const GraphSource& source_;
  Section section_ = Section::kOther;
  bool is_arcs_ = false;  // whether the current section is directed
  bool has_arcs_ = false;
  std::int64_t row_ = 0;
  std::vector<SourceEdge> edges_;  // undirected edges; graph_ holds the arcs
  SourceGraph graph_;
};

}  // namespace

SourceGraph read_pajek(const GraphSource& source) { return PajekReader(source).read(); }

std::string pajek_text(const Graph& graph, std::span<const double> weights) {
  std::string text = fmt::format("*Vertices {}\n", graph.nodes());
  for (NodeId i = 0; i < graph.nodes(); ++i) {
    char line[24];  // two numbers of up to 10 digits, and 4 other characters
    const char* end = fmt::format_to(line, FMT_COMPILE("{} \"{}\"\n"), i + 1, i);
    text.append(std::string_view(line, end));
  }
  text += graph.directed() ? "*Arcs\n" : "*Edges\n";
  std::size_t k = 0;
  for (const Edge& edge : graph.edge_list()) {
    text += fmt::format("{} {}", edge.from + 1, edge.to + 1);
    if (!weights.empty()) text += fmt::format(" {}", weights[k++]);
    text += '\n';
  }
  return text;
}

}  // namespace consim::topologies
