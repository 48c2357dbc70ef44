// Reader and writer for edge lists. The reader accepts the variants that common tools export.
#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <deque>
#include <optional>
#include <ranges>

#include "base/quantity.h"
#include "base/text_table.h"
#include "topologies/files/graph_source.h"
#include "topologies/files/node_names.h"
#include "topologies/files/table_layout.h"

namespace consim::topologies {
namespace {

using Field = base::TextTable::Field;

constexpr int kMaxTitleRows = 10;  // maximum number of rows above the header

bool is_whole_number(std::string_view name) {
  return !name.empty() && name.find_first_not_of("0123456789") == std::string_view::npos;
}

// Strips the ".0" that pandas appends to integers in a column that once had missing values.
std::string_view without_zeros(std::string_view name) {
  const std::size_t point = name.find('.');
  const bool is_whole = is_whole_number(name.substr(0, point)) && point != std::string_view::npos &&
                        name.find_first_not_of('0', point + 1) == std::string_view::npos;
  return is_whole && point + 1 < name.size() ? name.substr(0, point) : name;
}

// Returns whether a field is a fraction, a bandwidth or a short time, which no node is named after.
bool is_measurement(const base::TextTable& table, std::string_view text) {
  if (text.empty() || text.find_first_of("0123456789.") != 0) return false;
  if (const std::optional<double> number = table.number(text))
    return *number != std::floor(*number);
  return base::parse_bandwidth(text) || (text.ends_with('s') && base::parse_duration(text));
}

// Rejects tables without a header whose shape is not that of an edge list or adjacency lists.
void check_shape(const GraphSource& source, base::TextTable table, LayoutKind kind) {
  std::size_t rows = 0, least = std::size_t(-1), most = 0;
  bool are_whole = true;
  for (; table.next(); ++rows) {
    least = std::min(least, table.row().size());
    most = std::max(most, table.row().size());
    for (const Field& field : table.row()) {
      are_whole = are_whole && is_whole_number(without_zeros(field.text));
      if (kind != LayoutKind::kEdges && !field.is_quoted && is_measurement(table, field.text) &&
          (kind == LayoutKind::kNeighbours || !table.number(field.text)))
        source.refuse(
            field.offset,
            fmt::format("lines of different lengths with values such as \"{}\", as in the "
                        "topology files of ns-3 and ASTRA-sim",
                        field.text.substr(0, 60)),
            "expected only links: remove the lines with counts and switches, and add a "
            "header such as \"from to bandwidth latency\"; adjacency lists with such names need "
            "the extension .adjlist");
    }
    if (kind == LayoutKind::kEdges && rows > 2) break;
  }
  constexpr std::size_t kMaxFields = 9;
  if (kind == LayoutKind::kEdges && least == most &&
      (most > kMaxFields || (rows == 2 && most > 3 && are_whole)))
    source.refuse(0, fmt::format("lines of {} fields without a header", most),
                  "expected one edge per line: add a header, transpose a 2 × E edge_index, name "
                  "adjacency lists .adjlist, or make a matrix square");
}

// Returns whether all lines are like "Paris,+FR Rome,+IT 2": spaces separate names with commas.
bool has_commas_in_names(std::string_view text) {
  const base::TextTable numbers("");
  bool found = false;
  for (Lines lines(text); lines.next();) {
    const std::string_view line = lines.line();
    if (line.empty() || line.starts_with('#')) continue;
    const std::size_t first = line.find(' '), last = line.rfind(' ');
    if (std::ranges::count(line, ' ') != 2 || line.contains(", ") ||
        line.find_first_of("\t;\"") != std::string_view::npos ||
        !numbers.number(line.substr(last + 1)))
      return false;
    found |= line.find(',') < first && line.find(',', first) < last;
  }
  return found;
}

class EdgeListReader {
 public:
  EdgeListReader(const GraphSource& source, bool commas_in_names)
      : source_(source), table_(source.text, source.name), commas_in_names_(commas_in_names) {
    if (!source.wants_weights()) columns_.weight = std::size_t(-1);
    if (has_units()) table_.keep_units(2);
  }

  SourceGraph read() {
    if (is_adjacency_list(source_.name)) return read_neighbours(0);
    skip_to_names();
    if (!columns_.are_named) skip_titles();
    const Layout layout = columns_.are_named ? Layout() : layout_of(table_);
    if (!columns_.are_named && layout.kind != LayoutKind::kMatrix &&
        layout.kind != LayoutKind::kRelations)
      check_shape(source_, table_, layout.kind);
    switch (layout.kind) {
      case LayoutKind::kMatrix:
        if (layout.above > 0) table_.next();
        return read_matrix(layout.left);
      case LayoutKind::kNeighbours:
        if (layout.left == 0 && !source_.text.contains(':'))
          remark_ = "lines of different lengths are read as adjacency lists";
        return read_neighbours(layout.left);
      case LayoutKind::kUnknown:
        source_.refuse(
            0, "lines of different lengths",
            "expected from, to and a weight in each line; METIS files need the extension .graph");
      case LayoutKind::kRelations:
        columns_ = {.from = 0, .to = 2, .weight = 3, .are_named = true};
        if (!has_numbers_below(table_)) columns_.weight = std::size_t(-1);
        break;
      case LayoutKind::kEdges:
        break;
    }
    std::vector<Field> first;
    if (!columns_.are_named && table_.next())
      first.assign(table_.row().begin(), table_.row().end());
    const bool starts_with_numbers = table_.is_line_of_numbers();
    while (table_.next()) add(table_.row());
    if (!first.empty()) read_first(first, starts_with_numbers);
    if (!columns_.are_named && remark_.empty() && may_be_neighbours())
      remark_ =
          "the third fields are read as weights, but they also name nodes, as in an adjacency list";
    return finish();
  }

 private:
  bool is_directed() const { return source_.directed.value_or(false); }
  // A table of values with units, such as a fabric's links, needs a header.
  bool has_units() const { return source_.number.parse != nullptr; }

  [[noreturn]] void refuse_numbers(const Field& first) const {
    source_.refuse(first.offset, "a line of numbers that doesn't fit the lines below it",
                   allowed() + ", below any header; start a comment with #");
  }

  // Where the header is optional, a comment counts only if it changes the order of the columns and
  // can't be a sentence, such as "# source to target".
  bool is_comment_header(base::TextTable line, const Columns& named) const {
    if (has_units()) return true;
    const std::size_t names = line.row().size();
    return (named.from != 0 || named.to != 1) && line.next() && line.row().size() == names &&
           (line.separator() != ' ' || names == 2 || named.weight < names);
  }

  // Finds the header. Where it is optional, only lines with a single text may precede it: after the
  // edge "a,u", the row "u,v" is an edge too.
  void skip_to_names() {
    bool may_follow = true;
    const std::optional<int> titles = table_.find_header([&](const base::TextTable& line) {
      if (!may_follow) return false;
      const std::optional<Columns> named = named_columns(line.row(), source_.number.name);
      if (line.is_comment()) return named && is_comment_header(line, *named);
      if (place_of(line.row(), "shared name") < line.row().size() && !named)
        source_.refuse(line.row()[0].offset, "a Cytoscape edge table, which has no node columns",
                       "export the network as GraphML, or as SIF with the extension .txt");
      const auto is_filled = [&](const Field& field) {
        return has_units() ? is_measurement(line, field.text) : !field.text.empty();
      };
      may_follow = !named && std::ranges::count_if(line.row(), is_filled) <= (has_units() ? 0 : 1);
      return named && !are_nodes(line, *named);
    });
    if (!titles) return;
    if (*titles > 0) source_.skip("the title");
    const Columns named = columns_ = named_columns(table_.row(), source_.number.name).value();
    skip_names_of_rows();
    if (columns_.may_be_weight && !has_numbers_below(table_)) columns_.weight = std::size_t(-1);
    record_columns(table_.row(), named);
  }

  void record_columns(std::span<const Field> header, const Columns& named) {
    const bool has_weights = source_.wants_weights() && columns_.weight != std::size_t(-1);
    for (std::size_t i = 0; i < header.size(); ++i) {
      if (i == named.from || i == named.to || (i == named.weight && has_weights)) continue;
      const std::string_view name = header[i].text;
      if (name.empty()) source_.skip("a column without a name");
      if (has_units() && !name.empty() && place_of(header, name) < i)
        source_.refuse(header[i].offset, fmt::format("a second column \"{}\"", name.substr(0, 60)),
                       "expected distinct column names");
      source_.saw(name);
    }
  }

  // Skips title lines. Unless spaces are the separator, a line with a single field that contains
  // spaces is a title rather than a node name.
  void skip_titles() {
    if (table_.separator() == ' ') return;
    base::TextTable ahead = table_;
    for (int titles = 0; titles < kMaxTitleRows && ahead.next(); ++titles) {
      const std::span<const Field> row = ahead.row();
      const bool is_title = !row[0].is_quoted && row[0].text.find(' ') != std::string_view::npos &&
                            colon_in(row[0].text) == std::string_view::npos &&
                            std::ranges::all_of(row.subspan(1), [](const Field& field) {
                              return field.text.empty();
                            });
      if (!is_title) return;
      table_.next();
      if (table_.is_line_of_numbers()) refuse_numbers(table_.row()[0]);
      source_.skip("the title");
    }
  }

  // Returns whether the candidate weight column starts with a number or an empty field, rather than
  // a label.
  bool has_numbers_below(base::TextTable table) const {
    const std::size_t column = columns_.weight;
    if (!table.next() || table.row().size() <= column || table.row()[column].text.empty())
      return true;
    const std::string text = table.with_point(table.row()[column].text);
    return source_.number.parse ? source_.number.parse(text).has_value()
                                : table.number(text).has_value();
  }

  // Skips row labels, which R and pandas may write without a column name.
  void skip_names_of_rows() {
    base::TextTable ahead = table_;
    const std::size_t names = ahead.row().size();
    width_ = names;
    if (!ahead.next() || ahead.row().size() != names + 1 || ahead.row().back().text.empty()) return;
    // With units, a decimal comma is the likelier cause of an extra field.
    if (has_units() && table_.separator() == ',' && !ahead.row()[0].is_quoted) return;
    source_.skip("the first field of each line, which has no header");
    ++width_;
    ++columns_.from;
    ++columns_.to;
    ++columns_.weight;
  }

  NodeId node(const Field& field) {
    check_name(field);
    // numpy.savetxt writes 10 as 1.0e+01, which would be sorted before 2.0e+00.
    if (has_units() && field.text.contains("e+"))
      if (const std::optional<double> number = table_.number(field.text))
        return nodes_.add(respelled_.emplace_back(fmt::format("{}", *number)));
    return nodes_.add(without_zeros(field.text));
  }

  // Rejects names that contain another separator or look like printed Python: (1, 2), [[0 1], {}.
  void check_name(const Field& field) const {
    if (field.text.empty())
      source_.refuse(field.offset, "an empty field", "expected a node's name");
    if (field.is_quoted) return;
    if (field.text.starts_with('{'))
      source_.refuse(field.offset, "attributes instead of a node",
                     "export it with networkx.write_edgelist or write_adjlist");
    int open = 0;
    for (std::size_t i = 0; i < field.text.size(); ++i) {
      const char c = field.text[i];
      if ((c == ',' && !commas_in_names_) || c == ';' || c == '\t')
        source_.refuse(field.offset + i,
                       c == '\t' ? "a tab in a field" : fmt::format("a {} in a field", c),
                       allowed());
      if (static_cast<unsigned char>(c) < ' ')
        source_.refuse(field.offset + i, "a control character",
                       "expected lines that end in LF or CR LF");
      open += c == '(' || c == '[' ? 1 : c == ')' || c == ']' ? -1 : 0;
    }
    if (open != 0)
      source_.refuse(field.offset, "an unmatched bracket in a field",
                     "quote such names, or write matrices with numpy.savetxt");
  }

  std::string allowed() const {
    const char separator = table_.separator();
    return fmt::format("expected fields separated by {} as in the other lines",
                       separator == ','    ? "commas"
                       : separator == ';'  ? "semicolons"
                       : separator == '\t' ? "tabs"
                                           : "blanks");
  }

  // Parses a weight, or a networkx attribute dict: {}, {'weight': 0.5, 'color': 'red'}.
  double weight(const Field& field) const {
    std::string_view text = field.text;
    if (text.starts_with('{')) {
      record_keys(text);
      const std::size_t key = std::min(text.find("'weight'"), text.find("\"weight\""));
      if (key == std::string_view::npos) return kNoWeight;
      text.remove_prefix(std::min(text.find(':', key) + 1, text.size()));
      text = text.substr(0, text.find_first_of(",}"));
    }
    if (text.empty()) return kNoWeight;
    const std::string plain = table_.with_point(text);
    const auto& ambiguity = table_.ambiguity();
    if (!ambiguity.text.empty() && ambiguity.offset == field.offset &&
        plain.find(',') != plain.npos)
      source_.refuse(field.offset, "that " + ambiguity.text, ambiguity.kAllowed);
    return source_.weight(plain, field.offset);
  }

  void record_keys(std::string_view dict) const {
    for (std::size_t end = 0; (end = dict.find(':', end + 1)) != std::string_view::npos;) {
      const char quote = dict[end - 1];
      if (quote != '\'' && quote != '"') continue;
      const std::size_t begin = dict.rfind(quote, end - 2) + 1;
      source_.saw(dict.substr(begin, end - 1 - begin));
    }
  }

  void add(std::span<const Field> row) {
    for (const Field& field : row.subspan(std::min(width_, row.size())))
      if (!field.text.empty())
        source_.refuse(field.offset, "more fields than the header has columns",
                       "expected one per column; quote values with a decimal comma");
    const Field& from = row[std::min(columns_.from, row.size() - 1)];
    if (row.size() == 1) {
      if (!from.is_quoted && table_.separator() != ' ' && from.text.find(' ') != from.text.npos)
        source_.refuse(from.offset, "a space in the only field", allowed());
      node(from);
      return;
    }
    if (std::max(columns_.from, columns_.to) >= row.size())
      source_.refuse(from.offset, "too few fields", "expected one per column of the header");
    edges_.push_back(edge_of(row));
    if (std::ssize(edges_) > kMaxArcs)
      source_.refuse(from.offset, "too many edges", fmt::format("expected at most {}", kMaxArcs));
  }

  SourceEdge edge_of(std::span<const Field> row) {
    const NodeId from = node(row[columns_.from]);
    SourceEdge edge{.edge = {from, node(row[columns_.to])}, .offset = row[columns_.from].offset};
    if (columns_.weight < row.size()) edge.weight = weight(row[columns_.weight]);
    if (!columns_.are_named && row.size() > 3 && remark_.empty())
      remark_ = "only the first three fields of each line are read";
    return edge;
  }

  // Handles the first line, which may be an edge, a header, or the numbers of nodes and edges.
  void read_first(std::vector<Field> first, bool has_numbers) {
    for (Field& field : first | std::views::take(2)) field.text = without_zeros(field.text);
    if (counts(first)) return;
    const bool others_are_numbers =
        !edges_.empty() && std::ranges::all_of(nodes_.names(), is_whole_number);
    if (first.size() == 1 && others_are_numbers && !is_whole_number(first[0].text)) {
      if (has_numbers) refuse_numbers(first[0]);
      return source_.skip("the title");
    }
    const bool strange =
        !nodes_.contains(first[0].text) && (first.size() == 1 || !nodes_.contains(first[1].text));
    if (first.size() > 1 && strange && names_columns(first)) {
      const std::size_t weight = place_of(first, source_.number.name);
      if (has_numbers && weight == first.size()) refuse_numbers(first[0]);
      if (weight < 2)
        source_.refuse(first[weight].offset, "numbers instead of nodes",
                       "expected columns of two nodes and a " + std::string(source_.number.name));
      return;
    }
    if (first.size() > 1 && strange && !edges_.empty() && first[0].text != first[1].text &&
        !is_within_numbers(first))
      remark_ = fmt::format(
          "the first line, {} to {}, is read as an edge, but neither node appears again",
          first[0].text.substr(0, 60), first[1].text.substr(0, 60));
    const std::size_t edges = edges_.size();
    add(first);
    if (edges_.size() > edges) std::ranges::rotate(edges_, edges_.end() - 1);
  }

  // Returns whether both names fit the other nodes' numbering. In a matching, each occurs only
  // once.
  bool is_within_numbers(const std::vector<Field>& first) const {
    if (!std::ranges::all_of(nodes_.names(), is_whole_number)) return false;
    double largest = 0;
    for (const std::string_view name : nodes_.names())
      largest = std::max(largest, table_.number(name).value_or(0));
    return std::ranges::all_of(first | std::views::take(2), [&](const Field& field) {
      return is_whole_number(field.text) && table_.number(field.text).value_or(HUGE_VAL) <= largest;
    });
  }

  bool names_columns(const std::vector<Field>& first) const {
    if (first.size() >= 3 && !first[2].text.empty() && !first[2].text.starts_with('{') &&
        !table_.number(first[2].text))
      return true;
    return !is_whole_number(first[0].text) && !is_whole_number(first[1].text) &&
           !nodes_.names().empty() && std::ranges::all_of(nodes_.names(), is_whole_number);
  }

  // Returns whether the first line is "n" or "n m" for a graph with n nodes and m edges.
  bool counts(const std::vector<Field>& first) {
    const auto is = [&](std::size_t field, std::size_t number) {
      return first[field].text == fmt::format("{}", number);
    };
    const std::size_t last = first.size() - 1;
    if (last > 1 || edges_.empty() || !is(0, nodes_.names().size()) ||
        (last == 1 && !is(last, edges_.size())))
      return false;
    const bool is_strange = !nodes_.contains(first[last].text);
    if (is_strange && (last == 1 || !is_as_written())) return true;
    if (last == 1 || is_strange)
      remark_ = fmt::format("the first line is read as {}; it could also be a header with counts",
                            last == 1 ? "an edge" : "a node");
    return false;
  }

  // Returns whether the edges are sorted and distinct, as edge_list_text() writes them.
  bool is_as_written() const {
    const auto ends = [&](const SourceEdge& edge) {
      const auto number = [&](NodeId node) {
        return table_.number(nodes_.names()[static_cast<std::size_t>(node)]);
      };
      return std::pair(number(edge.edge.from), number(edge.edge.to));
    };
    return std::ranges::all_of(nodes_.names(), is_whole_number) &&
           std::ranges::adjacent_find(edges_, std::greater_equal<>(), ends) == edges_.end() &&
           std::ranges::all_of(edges_, [&](const SourceEdge& edge) {
             return ends(edge).first < ends(edge).second;
           });
  }

  // Could this be an adjacency list? Then first fields are distinct, and third fields are varying
  // nodes.
  bool may_be_neighbours() const {
    std::vector<bool> begins(nodes_.names().size());
    bool differ = false;
    for (const SourceEdge& edge : edges_) {
      const auto from = static_cast<std::size_t>(edge.edge.from);
      if (begins[from] || !nodes_.contains(fmt::format("{}", edge.weight))) return false;
      begins[from] = true;
      differ |= edge.weight != edges_.front().weight;
    }
    return differ;
  }

  // Reads an adjacency list: each line has a node, `between` other fields, and its neighbors. In
  // the comma-separated form "a: b, c", the first field contains two nodes.
  SourceGraph read_neighbours(std::size_t between) {
    while (table_.next()) {
      Field first = table_.row()[0], second = first;
      if (const std::size_t colon = colon_in(first.text); colon != std::string_view::npos) {
        first.text = first.text.substr(0, colon);
        second.text.remove_prefix(std::min(colon + 2, second.text.size()));
        second.offset += colon + 2;
      } else {
        second.text = {};
      }
      const NodeId from = node(first);
      if (!second.text.empty()) add_edge(from, second);
      for (const Field& field : table_.row().subspan(std::min(between + 1, table_.row().size())))
        add_edge(from, field);
    }
    return finish();
  }

  void add_edge(NodeId from, const Field& to) {
    if (remark_.empty() && !to.is_quoted && is_measurement(table_, to.text))
      remark_ =
          fmt::format("values such as \"{}\" are read as names of nodes", to.text.substr(0, 60));
    edges_.push_back({.edge = {from, node(to)}, .offset = to.offset});
  }

  // Reads an adjacency matrix, whose entry (i, j) is the weight of the edge from i to j, or 0.
  // `names` is the number of label fields at the start of each row.
  SourceGraph read_matrix(std::size_t names) {
    const auto order = names > 0 ? rows_of_columns(table_) : std::vector<std::size_t>();
    bool has_weights = false;
    std::size_t row = 0, nodes = 0;
    for (; table_.next(); ++row) {
      if (row == 0) nodes = table_.row().size() - names;
      if (table_.row().size() != nodes + names || row == nodes)
        source_.refuse(table_.row()[0].offset, "a row that doesn't match the first",
                       fmt::format("expected {0} rows of {0} numbers", nodes));
      for (std::size_t column = 0; column < nodes; ++column) {
        const Field& field = table_.row()[column + names];
        const double weight = source_.weight(table_.with_point(field.text), field.offset);
        has_weights |= weight != 0 && weight != 1;
        const std::size_t to = order.size() == nodes ? order[column] : column;
        if (weight != 0)
          edges_.push_back(
              {{static_cast<NodeId>(row), static_cast<NodeId>(to)}, weight, field.offset});
      }
    }
    if (row != nodes)
      source_.refuse(source_.text.size(), fmt::format("{} rows of {} numbers", row, nodes),
                     "expected a square matrix");
    if (!has_weights)
      for (SourceEdge& edge : edges_) edge.weight = kNoWeight;
    return {static_cast<std::int64_t>(nodes), is_directed(), std::move(edges_),
            table_.ambiguity().text, true};
  }

  SourceGraph finish() {
    if (edges_.empty() && nodes_.names().size() > 1 && remark_.empty())
      remark_ =
          "no line has two names separated by spaces, tabs, commas or semicolons, so there are no "
          "edges";
    if (const std::string& note = table_.ambiguity().text; !note.empty())
      remark_ += (remark_.empty() ? "" : ", ") + note;
    SourceGraph graph{.directed = is_directed(), .edges = std::move(edges_), .remark = remark_};
    number_by_name(graph, nodes_.names());
    return graph;
  }

  const GraphSource& source_;
  base::TextTable table_;
  bool commas_in_names_;
  std::size_t width_ = std::size_t(-1);  // number of columns, if there is a header
  Columns columns_;
  std::deque<std::string> respelled_;  // names that the text doesn't contain
  NodeNames nodes_;
  std::vector<SourceEdge> edges_;
  std::string remark_;
};

}  // namespace

SourceGraph read_edge_list(const GraphSource& source) {
  if (!has_commas_in_names(source.text)) return EdgeListReader(source, false).read();
  std::string text(source.text);
  std::ranges::replace(text, ' ', '\t');  // tabs take precedence over commas as separators
  GraphSource with_tabs = source;
  with_tabs.text = text;
  SourceGraph graph = EdgeListReader(with_tabs, true).read();
  if (!graph.remark.empty()) graph.remark += ", ";
  graph.remark += "spaces are read as separators and commas as parts of names";
  return graph;
}

std::string edge_list_text(const Graph& graph, std::span<const double> weights, char separator) {
  std::string text;
  if (separator != ' ')
    text = fmt::format("from{0}to{1}\n", separator,
                       weights.empty() ? "" : fmt::format("{}weight", separator));
  for (NodeId i = 0; i < graph.nodes(); ++i)
    if (graph.out_degree(i) == 0 && graph.in_degree(i) == 0) text += fmt::format("{}\n", i);
  std::size_t k = 0;
  for (const Edge& edge : graph.edge_list()) {
    text += fmt::format("{}{}{}", edge.from, separator, edge.to);
    if (!weights.empty()) text += fmt::format("{}{}", separator, weights[k++]);
    text += '\n';
  }
  return text;
}

}  // namespace consim::topologies
