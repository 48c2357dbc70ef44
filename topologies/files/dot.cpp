// Reader and writer for Graphviz DOT, following the grammar at graphviz.org/doc/info/lang.html.
//
// Graphviz's own parser (libcgraph) isn't used because it doesn't report the locations of edges,
// and can only read one file at a time per process.
#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <optional>
#include <unordered_map>

#include "topologies/files/graph_source.h"
#include "topologies/files/node_names.h"

namespace consim::topologies {
namespace {

enum class TokenKind : std::uint8_t { kWord, kText, kEdge, kSign, kEnd };
struct Token {
  TokenKind kind = TokenKind::kEnd;
  std::string text;  // without enclosing quotes
  std::size_t offset = 0;

  /// Tests for a keyword. Keywords are case-insensitive and never quoted.
  bool is(std::string_view word) const { return kind == TokenKind::kWord && is_word(text, word); }
  bool is(char sign) const { return kind == TokenKind::kSign && text[0] == sign; }
};

// Matches -?(.5|5|5.|5.5), the only unquoted names that don't begin with a letter.
bool is_numeral(std::string_view word) {
  if (word.starts_with('-')) word.remove_prefix(1);
  const auto digits = [&] {
    const std::size_t count = std::min(word.find_first_not_of("0123456789"), word.size());
    word.remove_prefix(count);
    return count;
  };
  const std::size_t whole = digits();
  if (word.empty() || word.front() != '.') return whole > 0 && word.empty();
  word.remove_prefix(1);
  return digits() + whole > 0 && word.empty();
}

class Tokens {
 public:
  explicit Tokens(const GraphSource& source) : source_(source), text_(source.text) {}

  Token next() {
    skip();
    const std::size_t begin = at_;
    if (begin == text_.size()) return {TokenKind::kEnd, "", begin};
    const char c = text_[begin];
    if (c == '"') return {TokenKind::kText, quoted(), begin};
    if (c == '<') return {TokenKind::kText, html(), begin};
    const std::string_view two = text_.substr(begin, 2);
    if (two == "--" || two == "->") {
      at_ += 2;
      return {TokenKind::kEdge, std::string(two), begin};
    }
    if (in_word(c) || c == '-') return {TokenKind::kWord, word(), begin};
    if (std::string_view("{}[]=;,:").find(c) == std::string_view::npos)
      source_.refuse(begin, fmt::format("a {} within a line", c),
                     c == '#' ? "begin such comments with //" : "quote names that contain it");
    ++at_;
    return {TokenKind::kSign, std::string(1, c), begin};
  }

 private:
  static bool is_letter(char c) {
    return ('a' <= lower(c) && lower(c) <= 'z') || c == '_' ||
           static_cast<unsigned char>(c) >= 0x80;
  }
  static bool in_word(char c) { return is_letter(c) || ('0' <= c && c <= '9') || c == '.'; }

  void skip() {
    while (true) {
      at_ = std::min(text_.find_first_not_of(" \t\r\n\v\f", at_), text_.size());
      const std::string_view rest = text_.substr(at_);
      const bool begins_line = at_ == 0 || text_[at_ - 1] == '\n';
      if (rest.starts_with("//") || (begins_line && rest.starts_with('#'))) {
        at_ = std::min(text_.find('\n', at_), text_.size());
      } else if (rest.starts_with("/*")) {
        const std::size_t end = text_.find("*/", at_ + 2);
        if (end == std::string_view::npos)
          source_.refuse(at_, "an unterminated comment", "expected a closing */");
        at_ = end + 2;
      } else {
        return;
      }
    }
  }

  // Reads an unquoted name. Rejects 10.0.0.1 or 4f2a, which Graphviz would split into several.
  std::string word() {
    const std::size_t begin = at_++;
    while (at_ < text_.size() && in_word(text_[at_])) ++at_;
    const std::string_view word = text_.substr(begin, at_ - begin);
    if (is_letter(word.front()) ? word.contains('.') : !is_numeral(word))
      source_.refuse(begin, fmt::format("the invalid unquoted name \"{}\"", word.substr(0, 60)),
                     "quote names that contain characters other than letters, digits and _");
    return std::string(word);
  }

  // Reads a quoted string, with escaped quotes, line continuations and concatenation:
  // "a \"b\"" + "c".
  std::string quoted() {
    std::string text;
    while (true) {
      const std::size_t begin = at_++;
      for (; at_ < text_.size() && text_[at_] != '"'; ++at_) {
        const std::string_view two = text_.substr(at_, 2);
        if (two == "\\\n" || text_.substr(at_, 3) == "\\\r\n") {
          at_ = text_.find('\n', at_);
          continue;
        }
        if (two == "\\\"") ++at_;
        text += text_[at_];
        if (two == "\\\\") text += text_[++at_];
      }
      if (at_ == text_.size())
        source_.refuse(begin, "an unterminated string", "expected a closing quote");
      ++at_;
      skip();
      if (at_ == text_.size() || text_[at_] != '+') return text;
      ++at_;
      skip();
      if (at_ == text_.size() || text_[at_] != '"')
        source_.refuse(at_, "no string after +", "expected a quoted string");
    }
  }

  // Reads an HTML string up to the > that matches the first <.
  std::string html() {
    const std::size_t begin = at_;
    int depth = 0;
    for (; at_ < text_.size(); ++at_) {
      if (text_[at_] == '<') ++depth;
      if (text_[at_] == '>' && --depth == 0) {
        ++at_;
        return std::string(text_.substr(begin, at_ - begin));
      }
    }
    source_.refuse(begin, "an unterminated HTML label", "expected a closing >");
  }

  const GraphSource& source_;
  std::string_view text_;
  std::size_t at_ = 0;
};

/// The whole graph, or a subgraph in braces.
struct Subgraph {
  std::optional<std::string> number;  // default weight of its edges
  std::vector<NodeId> nodes;          // may contain duplicates
  int depth = 0;
};

class DotReader {
 public:
  explicit DotReader(const GraphSource& source) : source_(source), tokens_(source) { next(); }

  SourceGraph read() {
    if (token_.is("strict")) next();  // duplicate edges are merged anyway
    if (!token_.is("graph") && !token_.is("digraph")) refuse("graph or digraph");
    arrow_ = token_.is("graph") ? "--" : "->";
    next();
    if (is_name()) next();
    if (!token_.is('{')) refuse("{");
    Subgraph graph;
    read_group(graph);
    if (token_.kind != TokenKind::kEnd) refuse("the end of the file after the first graph");
    return finish();
  }

 private:
  void next() { token_ = tokens_.next(); }
  bool is_name() const {
    return token_.kind == TokenKind::kWord || token_.kind == TokenKind::kText;
  }
  [[noreturn]] void refuse(std::string allowed) const {
    source_.refuse(token_.offset,
                   token_.kind == TokenKind::kEnd
                       ? "the end of the file"
                       : fmt::format("\"{}\"", token_.text.substr(0, 60)),
                   "expected " + std::move(allowed));
  }

  void read_group(Subgraph& group) {
    if (group.depth > kMaxGroupDepth)
      source_.refuse(token_.offset, "subgraphs that are nested too deeply",
                     fmt::format("expected at most {} levels", kMaxGroupDepth));
    next();
    while (!token_.is('}')) {
      if (token_.kind == TokenKind::kEnd) refuse("}");
      if (token_.is(';'))
        next();
      else
        read_statement(group);
    }
    next();
  }

  void read_statement(Subgraph& group) {
    if (token_.is("graph") || token_.is("node") || token_.is("edge")) {
      const bool of_edges = token_.is("edge");
      next();
      if (!token_.is('[')) refuse("[");
      const std::optional<std::string> number = read_attributes(of_edges);
      if (of_edges && number) group.number = number;
      return;
    }
    std::vector<NodeId> from = read_end(group);
    if (from.empty() && token_.is('=')) {  // an attribute of the group
      next();
      read_name();
      return;
    }
    std::vector<SourceEdge> edges;
    while (token_.kind == TokenKind::kEdge) {
      if (token_.text != arrow_) refuse(arrow_ == "--" ? "-- in a graph" : "-> in a digraph");
      const std::size_t offset = token_.offset;
      next();
      std::vector<NodeId> to = read_end(group);
      count(from.size() * to.size());
      for (const NodeId i : from)
        for (const NodeId j : to) edges.push_back({.edge = {i, j}, .offset = offset});
      from = std::move(to);
    }
    std::optional<std::string> number = read_attributes(!edges.empty());
    if (!number) number = group.number;
    if (number)
      for (SourceEdge& edge : edges) edge.weight = source_.weight(*number, edge.offset);
    graph_.edges.insert(graph_.edges.end(), edges.begin(), edges.end());
  }

  // Reads an edge endpoint: comma-separated nodes or a subgraph. Empty for an attribute name.
  std::vector<NodeId> read_end(Subgraph& group) {
    if (token_.is("subgraph") || token_.is('{')) return read_subgraph(group);
    std::vector<NodeId> nodes;
    while (true) {
      std::string name = read_name();
      if (token_.is('=')) return {};
      while (token_.is(':')) {  // a port
        next();
        read_name();
      }
      const std::optional<NodeId> known = nodes_.find(name);
      nodes.push_back(known ? *known : nodes_.add(names_.emplace_back(std::move(name))));
      if (!token_.is(',')) break;
      next();
    }
    group.nodes.insert(group.nodes.end(), nodes.begin(), nodes.end());
    return nodes;
  }

  std::string read_name() {
    if (!is_name()) refuse("a name");
    std::string name = std::move(token_.text);
    next();
    return name;
  }

  // A named subgraph may be reopened, or referenced without a body.
  std::vector<NodeId> read_subgraph(Subgraph& group) {
    std::string name;
    if (token_.is("subgraph")) {
      next();
      if (is_name()) name = read_name();
    }
    Subgraph inner{.number = group.number, .nodes = {}, .depth = group.depth + 1};
    if (!name.empty()) inner.nodes = groups_[name];
    if (token_.is('{'))
      read_group(inner);
    else if (name.empty())
      refuse("{");
    std::ranges::sort(inner.nodes);
    inner.nodes.erase(std::ranges::unique(inner.nodes).begin(), inner.nodes.end());
    count(inner.nodes.size());
    group.nodes.insert(group.nodes.end(), inner.nodes.begin(), inner.nodes.end());
    if (!name.empty()) groups_[name] = inner.nodes;
    return std::move(inner.nodes);
  }

  // Enforces the size limit, because subgraphs can expand to far more edges than the text has
  // bytes.
  void count(std::size_t made) {
    made_ += made;
    if (made_ > static_cast<std::size_t>(kMaxArcs))
      source_.refuse(token_.offset, "too many edges and nodes in subgraphs",
                     fmt::format("expected at most {}", kMaxArcs));
  }

  // Reads attribute lists like [a=1, b=2][c=3], and returns the weight attribute if there is one.
  std::optional<std::string> read_attributes(bool of_edges) {
    std::optional<std::string> number;
    while (token_.is('[')) {
      next();
      while (!token_.is(']')) {
        if (token_.kind == TokenKind::kEnd) refuse("]");
        if (token_.is(';') || token_.is(',')) {
          next();
          continue;
        }
        const std::string name = read_name();
        if (!token_.is('=')) continue;
        next();
        std::string value = read_name();
        if (of_edges)
          source_.saw(name);
        else
          source_.skip("the attributes of nodes and graphs");
        if (name == source_.number.name) number = std::move(value);
      }
      next();
    }
    return number;
  }

  SourceGraph finish() {
    number_by_name(graph_, nodes_.names());
    graph_.directed = source_.directed.value_or(arrow_ == "->");
    return std::move(graph_);
  }

  const GraphSource& source_;
  Tokens tokens_;
  Token token_;  // lookahead
  std::string_view arrow_;
  std::deque<std::string> names_;
  NodeNames nodes_;
  std::unordered_map<std::string, std::vector<NodeId>> groups_;
  std::size_t made_ = 0;
  SourceGraph graph_;
};

}  // namespace

SourceGraph read_dot(const GraphSource& source) { return DotReader(source).read(); }

std::string dot_text(const Graph& graph, std::span<const double> weights) {
  std::string text = graph.directed() ? "digraph G {\n" : "graph G {\n";
  for (NodeId i = 0; i < graph.nodes(); ++i) text += fmt::format("{};\n", i);
  std::size_t k = 0;
  for (const Edge& edge : graph.edge_list()) {
    text += fmt::format("{}{}{} ", edge.from, graph.directed() ? "->" : "--", edge.to);
    // Quote the weight, because unquoted DOT numerals can't have exponents.
    if (!weights.empty()) text += fmt::format("[weight=\"{}\"]", weights[k++]);
    text += ";\n";
  }
  return text + "}\n";
}

}  // namespace consim::topologies
