// Reader and writer for GML: key-value pairs whose values are numbers, strings or bracketed lists.
// Source: M. Himsolt, GML: a portable graph file format (1997).
//
//   graph [ directed 0  node [ id 1 label "a" ]  node [ id 2 ]  edge [ source 1 target 2 ] ]
#include <fmt/format.h>

#include <algorithm>

#include "topologies/files/graph_source.h"
#include "topologies/files/node_names.h"

namespace consim::topologies {
namespace {

constexpr std::string_view kSpaces = " \t\r\n";

struct Pair {
  std::string_view key, value;  // the value "[" opens a list, which must be read or skipped
  std::size_t offset = 0;
  bool is_list() const { return value == "["; }
};

class GmlReader {
 public:
  explicit GmlReader(const GraphSource& source) : source_(source), text_(source.text) {}

  SourceGraph read() {
    bool found = false;
    for (Pair pair; next(pair);) {
      if (is_word(pair.key, "graph") && pair.is_list()) {
        if (found) source_.refuse(pair.offset, "a second graph", "expected one graph per file");
        found = true;
        read_graph();
      } else {
        skip(pair);
      }
    }
    if (at_ < text_.size()) source_.refuse(at_, "a ] without its [", "expected balanced brackets");
    if (!found) source_.refuse(text_.size(), "no graph", "expected graph [ … ]");
    return finish();
  }

 private:
  std::string_view word() {
    at_ = std::min(text_.find_first_not_of(kSpaces, at_), text_.size());
    while (at_ < text_.size() && text_[at_] == '#') {
      at_ = std::min(text_.find('\n', at_), text_.size());
      at_ = std::min(text_.find_first_not_of(kSpaces, at_), text_.size());
    }
    begin_ = at_;
    if (at_ == text_.size()) return {};
    if (text_[at_] == '"') {
      at_ = text_.find('"', at_ + 1);
      if (at_ == std::string_view::npos)
        source_.refuse(begin_, "an unterminated string", "expected a closing quote");
      ++at_;
    } else if (text_[at_] == '[' || text_[at_] == ']') {
      ++at_;
    } else {
      at_ = std::min(text_.find_first_of(" \t\r\n[]\"", at_), text_.size());
    }
    return text_.substr(begin_, at_ - begin_);
  }

  // Reads the next pair. Returns false at the end of the list or text, leaving the ] for
  // end_list().
  bool next(Pair& pair) {
    pair.key = word();
    pair.offset = begin_;
    if (pair.key.empty() || pair.key == "]") {
      at_ = begin_;
      return false;
    }
    if (pair.key == "[" || pair.key.front() == '"')
      source_.refuse(begin_, std::string(pair.key.substr(0, 60)), "expected a key");
    pair.value = word();
    if (pair.value.empty() || pair.value == "]")
      source_.refuse(begin_, fmt::format("the key {:.60} without a value", pair.key),
                     "expected a number, a string or a list after it");
    return true;
  }

  void end_list() {
    if (word() != "]") source_.refuse(text_.size(), "an unterminated list", "expected a closing ]");
  }

  void skip(const Pair& pair) {
    if (!pair.is_list()) return;
    for (int depth = 1; depth > 0;) {
      const std::string_view found = word();
      if (found.empty())
        source_.refuse(pair.offset, "an unterminated list", "expected a closing ]");
      depth += found == "[" ? 1 : found == "]" ? -1 : 0;
    }
  }

  void read_graph() {
    for (Pair pair; next(pair);) {
      if (is_word(pair.key, "directed"))
        graph_.directed = pair.value == "1";
      else if (is_word(pair.key, "node") && pair.is_list())
        read_node(pair.offset);
      else if (is_word(pair.key, "edge") && pair.is_list())
        read_edge(pair.offset);
      else
        skip(pair);
    }
    end_list();
  }

  void read_node(std::size_t offset) {
    std::string_view id;
    for (Pair pair; next(pair); skip(pair))
      if (is_word(pair.key, "id")) id = pair.value;
    end_list();
    if (id.empty()) source_.refuse(offset, "a node without an id", "expected node [ id … ]");
    if (nodes_.contains(id))
      source_.refuse(offset, fmt::format("a second node {:.60}", id), "expected distinct ids");
    nodes_.add(id);
  }

  void read_edge(std::size_t offset) {
    Ends ends{.source = {}, .target = {}, .offset = offset};
    double weight = kNoWeight;
    for (Pair pair; next(pair); skip(pair)) {
      if (is_word(pair.key, "source")) ends.source = pair.value;
      if (is_word(pair.key, "target")) ends.target = pair.value;
      if (!is_word(pair.key, "source") && !is_word(pair.key, "target")) source_.saw(pair.key);
      if (pair.key == source_.number.name) weight = source_.weight(unquoted(pair.value), offset);
    }
    end_list();
    if (ends.source.empty() || ends.target.empty())
      source_.refuse(offset, "an edge without both of its ends",
                     "expected edge [ source … target … ]");
    ends_.push_back(ends);
    graph_.edges.push_back({.edge = {}, .weight = weight, .offset = offset});
  }

  static std::string_view unquoted(std::string_view value) {
    return value.starts_with('"') ? value.substr(1, value.size() - 2) : value;
  }

  // Resolves edge endpoints last, because nodes may be declared after their edges.
  SourceGraph finish() {
    const auto node = [&](std::string_view id, std::size_t offset) {
      const std::optional<NodeId> found = nodes_.find(id);
      if (!found)
        source_.refuse(offset,
                       fmt::format("an edge of node {}, which isn't declared", id.substr(0, 60)),
                       "add a node with this id");
      return *found;
    };
    for (std::size_t k = 0; k < ends_.size(); ++k) {
      const Ends& ends = ends_[k];
      graph_.edges[k].edge = {node(ends.source, ends.offset), node(ends.target, ends.offset)};
    }
    graph_.nodes = std::ssize(nodes_.names());
    graph_.names.assign(nodes_.names().begin(), nodes_.names().end());
    graph_.directed = source_.directed.value_or(graph_.directed);
    return std::move(graph_);
  }

  struct Ends {
    std::string_view source, target;
    std::size_t offset = 0;
  };

  const GraphSource& source_;
  std::string_view text_;
  std::size_t at_ = 0, begin_ = 0;  // end and start of the last word
  NodeNames nodes_;                 // by id
  std::vector<Ends> ends_;          // endpoint IDs of graph_.edges
  SourceGraph graph_;
};

}  // namespace

SourceGraph read_gml(const GraphSource& source) { return GmlReader(source).read(); }

std::string gml_text(const Graph& graph, std::span<const double> weights) {
  std::string text = fmt::format("graph [\n  directed {}\n", graph.directed() ? 1 : 0);
  for (NodeId i = 0; i < graph.nodes(); ++i) text += fmt::format("  node [ id {} ]\n", i);
  std::size_t k = 0;
  for (const Edge& edge : graph.edge_list()) {
    text += fmt::format("  edge [ source {} target {}", edge.from, edge.to);
    // GML reals need a decimal point.
    if (!weights.empty()) text += fmt::format(" weight {:#}", weights[k++]);
    text += " ]\n";
  }
  return text + "]\n";
}

}  // namespace consim::topologies
