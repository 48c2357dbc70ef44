// Shared by the graph file readers: source locations, and the raw edges of a file.
// Internal: only .cpp files of this folder include it.
//
//   const GraphSource source{text, "g.csv"};
//   if (weight is invalid) source.refuse(offset, "a word", "expected a number");
//   // g.csv:3:7: found a word; expected a number
#pragma once

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/c_locale.h"
#include "base/text_table.h"
#include "topologies/files/graph_file.h"
#include "topologies/graph.h"

namespace consim::topologies {

/// The attributes that a reader has seen, and the other content that it has ignored.
struct SeenContent {
  std::vector<std::string> attributes, skipped;
};

struct GraphSource {
  std::string_view text;
  std::string name;                   ///< file name
  std::optional<bool> directed = {};  ///< overrides the file's directedness
  EdgeNumber number = {};
  SeenContent* seen = nullptr;

  /// Records the name of an attribute or a column.
  void saw(std::string_view attribute) const;
  /// Records ignored content, such as "the title".
  void skip(std::string_view what) const;
  /// Returns whether the requested attribute is the weight, which unnamed numbers stand for.
  bool wants_weights() const { return number.name == "weight"; }
  /// Throws an InputError with the line and column of text[offset], which reads "found
  /// `what`; `allowed`". `what` is a noun phrase, and `allowed` a clause. O(offset).
  [[noreturn]] void refuse(std::size_t offset, std::string what,
                           std::string_view allowed = "") const;
  /// Parses `part` as an edge weight, ignoring surrounding whitespace. Throws InputError if
  /// invalid.
  double weight(std::string_view part, std::size_t offset) const;
  /// Returns a text like `line 7`, to mention a second location in a message.
  std::string line_text(std::size_t offset) const;
};

inline constexpr std::string_view kBlanks = " \t";
inline constexpr int kMaxGroupDepth = 64;  ///< limits nesting, because the readers recurse
inline constexpr double kNoWeight = std::numeric_limits<double>::quiet_NaN();

struct SourceEdge {
  Edge edge;
  double weight = kNoWeight;
  std::size_t offset = 0;  ///< position in the text
};

/// A graph as it appears in the file, including self-loops and duplicate edges.
struct SourceGraph {
  std::int64_t nodes = 0;
  bool directed = false;
  std::vector<SourceEdge> edges;
  std::string remark = {};              ///< warnings about ambiguous input
  bool is_matrix = false;               ///< a matrix lists undirected edges in both triangles
  std::vector<std::string> names = {};  ///< node names; empty if nodes are numbered
};

SourceGraph read_graphml(const GraphSource& source);
SourceGraph read_dot(const GraphSource& source);
SourceGraph read_gml(const GraphSource& source);
SourceGraph read_matrix_market(const GraphSource& source);
SourceGraph read_metis(const GraphSource& source);
SourceGraph read_pajek(const GraphSource& source);
SourceGraph read_edge_list(const GraphSource& source);
SourceGraph read_dimacs(const GraphSource& source);
bool is_dimacs(std::string_view text);
/// Returns whether the extension is networkx's .adjlist, which is read but not written.
bool is_adjacency_list(const std::string& path);

/// Returns the sorted (from, to) pairs of the edges, or the (to, from) pairs if `reversed`.
/// Comparing these two lists is much faster than looking up each reverse edge, which causes cache
/// misses.
std::vector<Edge> sorted_ends(std::span<const SourceEdge> edges, bool reversed);
/// Returns whether the reverse of every edge is present too. O(n log n).
bool go_both_ways(std::span<const SourceEdge> edges);

std::string graphml_text(const Graph& graph, std::span<const double> weights);
std::string dot_text(const Graph& graph, std::span<const double> weights);
std::string gml_text(const Graph& graph, std::span<const double> weights);
std::string matrix_market_text(const Graph& graph, std::span<const double> weights);
std::string metis_text(const Graph& graph);
std::string pajek_text(const Graph& graph, std::span<const double> weights);
/// Writes a header row unless the separator is a space.
std::string edge_list_text(const Graph& graph, std::span<const double> weights, char separator);

/// Renumbers the nodes in name order. On input, edge endpoints are indices into `names`.
void number_by_name(SourceGraph& graph, std::span<const std::string_view> names);
/// Returns the rank of each name in natural order, which compares numeric suffixes as numbers.
/// Requires distinct names. O(n log n).
std::vector<NodeId> order_by_name(std::span<const std::string_view> names);

/// Converts an ASCII letter to lowercase.
inline char lower(char c) { return 'A' <= c && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c; }
/// Compares case-insensitively. `word` must be lowercase.
inline bool is_word(std::string_view text, std::string_view word) {
  return std::ranges::equal(text, word, {}, lower);
}

using base::Lines;

// Tokenizer for the whitespace-separated words and integers in a line of METIS, Pajek or Matrix
// Market.
//
//   Words words(source, lines);
//   const std::int64_t nodes = words.number("the number of nodes");
//   while (words.next()) use(words.word());

class Words {
 public:
  /// Tokenizes the current line of `lines`.
  Words(const GraphSource& source, const Lines& lines)
      : source_(source), line_(lines.line()), offset_(lines.offset()) {}

  /// Advances to the next word. Returns false at the end of the line.
  bool next() {
    begin_ = std::min(line_.find_first_not_of(kBlanks, end_), line_.size());
    end_ = std::min(line_.find_first_of(kBlanks, begin_), line_.size());
    return begin_ < end_;
  }
  bool at_end() const { return line_.find_first_not_of(kBlanks, end_) == std::string_view::npos; }
  std::string_view word() const { return line_.substr(begin_, end_ - begin_); }
  /// Returns the position of the current word in the text.
  std::size_t offset() const { return offset_ + begin_; }

  /// Parses the next word as an integer >= 0. Returns nullopt at the end of the line.
  std::optional<std::int64_t> next_number() {
    if (!next()) return std::nullopt;
    const auto value = base::parse_number<std::int64_t>(word());
    if (!value || *value < 0) refuse(fmt::format("\"{:.60}\"", word()), "expected an integer >= 0");
    return value;
  }
  std::int64_t number(const char* what) {
    const std::optional<std::int64_t> value = next_number();
    if (!value) refuse("the end of the line", fmt::format("expected {}", what));
    return *value;
  }
  /// Parses the next word as a 1-based node index, and returns it 0-based.
  NodeId node(std::int64_t nodes) {
    const std::int64_t node = number("a node");
    if (node < 1 || node > nodes)
      refuse(fmt::format("node {}", node), fmt::format("expected 1 to {}", nodes));
    return static_cast<NodeId>(node - 1);
  }

  [[noreturn]] void refuse(std::string what, std::string_view allowed = "") const {
    source_.refuse(offset(), std::move(what), allowed);
  }

 private:
  const GraphSource& source_;
  std::string_view line_;
  std::size_t offset_, begin_ = 0, end_ = 0;
};

/// Advances to the next line that isn't a comment. Returns false at the end of the text.
inline bool next_line(Lines& lines) {
  while (lines.next())
    if (!lines.line().starts_with('%')) return true;
  return false;
}

}  // namespace consim::topologies
