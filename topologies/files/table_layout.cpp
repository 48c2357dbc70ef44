#include "topologies/files/table_layout.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "base/joined.h"
#include "base/names.h"
#include "base/table.h"
#include "topologies/files/graph_source.h"

namespace consim::topologies {
namespace {

using base::TextTable;
using Field = TextTable::Field;

constexpr std::size_t kFirstRows = 1000;  // rows used to detect the layout
constexpr std::size_t kMaxColumns = 9;    // maximum for an edge list

// Words that name the two endpoint columns. `alone` says whether they suffice by themselves: "from"
// and "to" do, but "a" and "b" count only in names like node_a and node_b.
struct WordPair {
  std::string_view from, to;
  bool alone = true;
};
constexpr WordPair kPairs[] = {{"from", "to"},
                               {"source", "target"},
                               {"src", "dst"},
                               {"src", "dest"},
                               {"source", "dest"},
                               {"source", "destination"},
                               {"origin", "destination"},
                               {"sender", "receiver"},
                               {"start", "end"},
                               {"tail", "head"},
                               {"von", "nach"},
                               {"u", "v"},
                               {"i", "j"},
                               {"nodea", "nodeb"},
                               {"1", "2", false},
                               {"a", "b", false}};

// Returns `words`, such as " from node 1 ", with `word` removed, or nullopt if it doesn't occur.
std::optional<std::string> without(std::string words, std::string_view word) {
  const std::size_t at = words.find(" " + std::string(word) + " ");
  if (at == std::string::npos) return std::nullopt;
  return words.erase(at, word.size() + 1);
}

// Returns whether the remaining words of two column names are plausible for node columns. This
// excludes numbers (1.5 and 2.5) and times (start_time and end_time).
bool may_name_nodes(const std::string& others, bool alone) {
  if (others == " ") return alone;
  return others.find_first_not_of(" 0123456789") != std::string::npos &&
         std::ranges::none_of(std::to_array({" time ", " date ", " year "}),
                              [&](const char* word) { return others.contains(word); });
}

// Returns whether two names differ only in a numeric suffix, like node1 and node7.
bool are_alike(std::string_view name, std::string_view other) {
  const auto stem = [](std::string_view text) {
    return text.substr(0, text.find_last_not_of("0123456789") + 1);
  };
  return stem(name) == stem(other) && !stem(name).empty() && stem(name) != name &&
         stem(other) != other;
}

// Returns whether a square table of numbers (row-major) is an adjacency matrix rather than an edge
// list with extra columns. Smaller tables need stronger evidence.
bool is_matrix(std::span<const double> cells, std::size_t nodes) {
  if (nodes > kMaxColumns) return true;
  const bool are_shares = std::ranges::all_of(cells, [](double x) { return 0 <= x && x <= 1; });
  bool is_symmetric = true, has_loops = false, has_fractions = false;
  for (std::size_t i = 0; i < nodes; ++i) {
    has_loops |= cells[i * nodes + i] != 0;
    for (std::size_t j = 0; j < 2; ++j) {  // values that can't be node names
      const double cell = cells[i * nodes + j];
      has_fractions |= cell != std::floor(cell);
    }
    for (std::size_t j = 0; j < i; ++j)
      is_symmetric &= cells[i * nodes + j] == cells[j * nodes + i];
  }
  return nodes > 3 ? are_shares || is_symmetric || !has_loops
                   : (are_shares && has_fractions) || (!has_loops && (are_shares || is_symmetric));
}

// Returns whether the remaining rows form a matrix with `left` label columns. pandas and R label
// the columns with 0, 1, …, with the row labels, or with other strings.
bool is_matrix_below(TextTable table, std::span<const Field> names, std::size_t left) {
  // The edges "a,1,2", "2,3,4" and "1,5,6" aren't a matrix, so small ones need an empty corner.
  const bool is_matched =
      left > 0 && (names.size() > 3 || names[0].text.empty()) && !rows_of_columns(table).empty();
  std::vector<double> cells;
  std::size_t nodes = 0, rows = 0, same = 0, texts = 0, counted = 0;
  for (; rows < kFirstRows && table.next(); ++rows) {
    const std::span<const Field> row = table.row();
    if (rows == 0) nodes = row.size() - left;
    if (row.size() != nodes + left || rows == nodes) return false;
    if (!names.empty()) {
      if (names.size() < nodes || names.size() > nodes + left) return false;
      const std::string_view name = names[names.size() - nodes + rows].text;
      same += left > 0 && name == row[0].text ? 1 : 0;
      texts += table.number(name) ? 0 : 1;
      counted += table.number(name) == static_cast<double>(rows) ? 1 : 0;
    }
    for (const Field& field : row.subspan(left)) {
      const std::optional<double> number = table.number(field.text);
      if (!number) return false;
      if (nodes <= kMaxColumns) cells.push_back(*number);
    }
  }
  if (nodes < 2 || rows != std::min(nodes, kFirstRows)) return false;
  if (is_matched || (left > 0 && same == rows))
    return names.size() == nodes || !table.number(names[0].text);
  if (nodes < 3) return false;  // two numbers could be an edge
  const bool are_names = texts == rows || (left == 0 && counted == rows);
  return (names.empty() || are_names) && is_matrix(cells, nodes);
}

bool is_arrow(std::string_view word) { return !word.empty() && base::split_name(word).empty(); }

// Detects a relation: an arrow, or a word that all rows have between two nodes ("a binds b").
bool is_relation(std::string_view word, const std::set<std::string_view>& before,
                 const std::set<std::string_view>& behind) {
  if (before.contains(word) || behind.contains(word)) return false;
  return is_arrow(word) ||
         std::ranges::any_of(behind, [&](std::string_view name) { return before.contains(name); });
}

// Returns whether more than two names are `words` plus a letter or number, like the column labels
// v1, v2, v3, … of a matrix. Single letters need more than three, because u, v, w may be an edge
// list.
bool is_series(const std::vector<std::string>& names, std::string_view words) {
  const int most = words == " " ? 3 : 2;
  return std::ranges::count_if(names, [&](std::string_view name) {
           const std::size_t last = name.find_last_of(' ', name.size() - 2) + 1;
           const std::string_view word = name.substr(last, name.size() - last - 1);
           return name.substr(0, last) == words &&
                  (word.size() == 1 || word.find_first_not_of("0123456789") == word.npos);
         }) > most;
}

std::vector<std::size_t> rows_by_key(TextTable table, std::string (*key)(std::string_view)) {
  const std::vector<Field> header(table.row().begin(), table.row().end());
  std::map<std::string, std::size_t> rows;
  while (table.next())
    if (rows.size() == header.size() ||
        !rows.try_emplace(key(table.row()[0].text), rows.size()).second)
      return {};
  if (header.size() > rows.size() + 1) return {};
  std::vector<std::size_t> order;
  for (const Field& field : std::span(header).last(rows.size())) {
    const auto row = rows.extract(key(field.text));
    if (row.empty()) return {};
    order.push_back(row.mapped());
  }
  return order;
}

}  // namespace

std::size_t place_of(std::span<const Field> row, std::string_view name) {
  const auto found = std::ranges::find_if(row, [&](const Field& field) {
    return std::ranges::equal(field.text, name, {}, lower, lower);
  });
  return static_cast<std::size_t>(found - row.begin());
}

std::vector<std::size_t> rows_of_columns(TextTable table) {
  const auto exact = [](std::string_view name) { return std::string(name.begin(), name.end()); };
  std::vector<std::size_t> order = rows_by_key(table, exact);
  if (order.empty()) order = rows_by_key(table, base::folded_name);
  return order.empty() ? rows_by_key(std::move(table), base::loose_name) : order;
}

std::optional<Columns> named_columns(std::span<const Field> row, std::string_view number) {
  std::vector<std::string> names;
  for (const Field& field : row.first(std::min(row.size(), kFirstRows)))
    names.push_back(' ' + base::joined(base::split_name(field.text), "", "{} "));
  std::optional<Columns> best;
  std::size_t others = std::size_t(-1);
  for (const WordPair& pair : kPairs)
    for (std::size_t from = 0; from < names.size(); ++from) {
      const std::optional<std::string> rest = without(names[from], pair.from);
      if (!rest || rest->size() >= others || !may_name_nodes(*rest, pair.alone)) continue;
      if (pair.from.size() == 1 && is_series(names, *rest)) continue;
      const auto to = std::ranges::find_if(
          names, [&](const std::string& name) { return without(name, pair.to) == rest; });
      if (to == names.end()) continue;
      best = {.from = from, .to = static_cast<std::size_t>(to - names.begin()), .are_named = true};
      others = rest->size();
    }
  if (!best) return std::nullopt;
  best->weight = place_of(row, number);
  best->may_be_weight = best->weight == row.size() && row.size() == 3 && best->from + best->to == 1;
  if (best->may_be_weight) best->weight = 2;
  return best;
}

bool are_nodes(TextTable table, const Columns& columns) {
  const std::string from(table.row()[columns.from].text), to(table.row()[columns.to].text);
  for (std::size_t rows = 0; table.next(); ++rows)
    for (const Field& field : table.row())
      if (field.text == from || field.text == to ||
          (rows < kFirstRows && are_alike(from, field.text)))
        return true;
  return false;
}

std::size_t colon_in(std::string_view text) {
  const std::size_t colon = text.find(':');
  const bool ends_name = colon > 0 && colon != std::string_view::npos &&
                         (colon + 1 == text.size() || text[colon + 1] == ' ');
  return ends_name ? colon : std::string_view::npos;
}

// In an adjacency list, rows differ in length and all fields are nodes.
Layout layout_of(const TextTable& table) {
  using enum LayoutKind;
  if (is_matrix_below(table, {}, 0)) return {kMatrix};
  TextTable rest = table;
  if (!rest.next()) return {};
  const std::vector<Field> names(rest.row().begin(), rest.row().end());
  for (const std::size_t left : {0, 1})
    if (is_matrix_below(rest, names, left)) return {kMatrix, 1, left};
  std::size_t rows = 0, least = std::size_t(-1), most = 0;
  std::set<std::string_view> first, second, third;
  bool have_colons = true, ends_in_numbers = true;
  rest = table;
  for (; rows < kFirstRows && rest.next(); ++rows) {
    const std::span<const Field> row = rest.row();
    least = std::min(least, row.size());
    most = std::max(most, row.size());
    have_colons &= colon_in(row[0].text) != std::string_view::npos;
    if (std::ranges::any_of(row, [](const Field& field) { return field.text.starts_with('{'); }))
      return {};
    first.insert(row[0].text);
    if (row.size() > 1) second.insert(row[1].text);
    if (row.size() > 2) third.insert(row[2].text);
    if (row.size() > 3) ends_in_numbers &= row.size() == 4 && rest.number(row[3].text).has_value();
  }
  if (have_colons) return {kNeighbours};
  // Cytoscape's SIF format lists all targets after the relation name.
  if (least > 2 && second.size() == 1 && !rest.number(*second.begin()) &&
      is_relation(*second.begin(), first, third))
    return {is_arrow(*second.begin()) || ends_in_numbers ? kRelations : kNeighbours, 0, 1};
  if (most < 3 || least == most) return {};
  if (most > 3) return {first.size() == rows ? kNeighbours : kUnknown};
  // If each edge is listed only once, the last node has a row without neighbors.
  return {least == 1 && std::ranges::includes(first, third) ? kNeighbours : kEdges};
}

}  // namespace consim::topologies
