// Reads a matrix between regions: separates its labels from its values, and matches them by name.
#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <span>

#include "base/names.h"
#include "sim/cluster/fabrics/region_table.h"

namespace consim::sim {
namespace {

using GridLabels = std::span<const std::string>;

TextRow first_fields(std::span<const TextRow> rows) {
  TextRow fields;
  for (const TextRow& row : rows) fields.push_back(row[0]);
  return fields;
}

// Returns whether the labels are 0, 1, … or 1, 2, …, as pandas and R write them by default.
bool are_positions(GridLabels labels) {
  const double first = !labels.empty() && labels[0] == "1" ? 1 : 0;
  for (std::size_t i = 0; i < labels.size(); ++i)
    if (plain_entry(labels[i]) != first + static_cast<double>(i)) return false;
  return !labels.empty();
}

// Returns the labels as numbers, or nothing unless they are all distinct numbers.
std::set<double> distinct_numbers(GridLabels labels) {
  std::set<double> numbers;
  for (const std::string& label : labels)
    if (const auto number = plain_entry(label); !number || !numbers.insert(*number).second)
      return {};
  return numbers;
}

bool are_consecutive(const std::set<double>& numbers) {
  const auto is_gap = [](double one, double next) { return next != one + 1; };
  return numbers.size() > 1 && std::ranges::adjacent_find(numbers, is_gap) == numbers.end();
}

// Decides whether the first row and column of a square table of numbers are labels. Their being
// equal doesn't prove it, since that holds in every symmetric matrix.
bool has_numeric_frame(const std::vector<TextRow>& rows, TextRow& notes) {
  const GridLabels top = std::span(rows[0]).subspan(1);
  const TextRow left = first_fields(std::span(rows).subspan(1));
  const std::set<double> above = distinct_numbers(top), beside = distinct_numbers(left);
  if (above.empty() || beside.empty()) return false;
  const bool is_blank = is_missing_entry(rows[0][0]), counts = are_consecutive(above);
  bool stands_out = false;  // whether the corner differs from the rest of the diagonal
  for (std::size_t i = 1; i < rows.size(); ++i) stands_out |= is_blank && rows[i][i] != rows[0][0];
  if (is_blank && above == beside && are_positions(top) &&
      (top[0] == "0" || (stands_out && counts)))
    return true;
  const bool are_labels = is_blank && above.size() > 1 &&
                          (above == beside ? stands_out || (counts && *above.begin() <= 1)
                                           : stands_out && counts && are_consecutive(beside));
  if (are_labels)
    notes.emplace_back(
        "the numbers in the first row and column are read as names of regions; a word in the "
        "top-left cell confirms this");
  else if (above.size() > 1 && (stands_out || counts || (is_blank && above == beside)))
    notes.emplace_back(
        "the numbers in the first row and column are read as values; if they name the regions, "
        "put a word in the top-left cell");
  return are_labels;
}

bool has_region_header(const std::vector<TextRow>& rows, TextRow& notes) {
  if (rows.size() < 2) return false;
  const TextRow& first = rows[0];
  const GridLabels top = std::span(first).subspan(1);
  const auto below = std::span(rows).subspan(1);
  const TextRow left = first_fields(below);
  if (std::ranges::any_of(top, is_region_name)) return true;
  const auto have_width = [&](std::size_t width) {
    return std::ranges::all_of(below, [&](const TextRow& row) { return row.size() == width; });
  };
  const bool is_square = first.size() == rows.size() && have_width(first.size());
  if (std::ranges::any_of(left, is_region_name)) return is_square && are_positions(top);
  if (is_region_name(first[0])) return !top.empty();
  if (is_square) return has_numeric_frame(rows, notes);
  if (distinct_numbers(left).empty() || (!first[0].empty() && have_width(first.size())))
    return first.size() == below.size() && are_positions(first);
  if (first[0].empty()) {
    // Without labels, this would be a matrix with an empty diagonal that lacks a row.
    bool is_hollow = !are_consecutive(distinct_numbers(top));
    for (std::size_t i = 1; i < rows.size(); ++i)
      is_hollow &= i >= rows[i].size() || rows[i][i].empty();
    if (is_hollow && !top.empty())
      notes.emplace_back("the numbers in the first row and column are read as names of regions");
    return !distinct_numbers(top).empty();
  }
  return first.size() > 1 && distinct_numbers(first) == distinct_numbers(left);
}

TextRow take_row_labels(std::vector<TextRow>& rows) {
  TextRow labels = first_fields(rows);
  for (TextRow& row : rows) row.erase(row.begin());
  return labels;
}

// Returns whether an index from pandas, or an empty column, precedes the labels of the rows.
bool has_extra_index(const std::vector<TextRow>& rows) {
  return rows.size() > 2 && rows[0].size() > 2 &&
         (rows[0][0].empty() || rows[0][0] == "Unnamed: 0") &&
         std::ranges::all_of(std::span(rows).subspan(1), [](const TextRow& row) {
           return row.size() > 2 && !is_region_name(row[0]) && is_region_name(row[1]);
         });
}

RegionNames distinct_names(const TextRow& labels, std::string_view kind) {
  RegionNames names;
  for (std::size_t i = 0; i < labels.size(); ++i)
    if (const std::size_t index = names.add(labels[i]); index != i)
      reject_matrix(fmt::format("two {} are named {}", kind, names.shown(index)),
                    "expected each region once, or pairs below a header with source and target");
  return names;
}

// Returns whether each row is longer than the previous one by `step`, as in a triangle.
bool is_staircase(const std::vector<TextRow>& rows, int step) {
  for (std::size_t i = 1; i < rows.size(); ++i)
    if (std::ssize(rows[i]) != std::ssize(rows[i - 1]) + step) return false;
  return rows.size() > 1 && (step > 0 ? rows.front() : rows.back()).size() <= 1;
}

// Completes the rows of a lower triangle on the right, and those of an upper one on the left.
void pad_triangle(std::vector<TextRow>& rows, std::size_t width, bool may_be_upper) {
  const bool is_lower = is_staircase(rows, 1);
  if (!is_lower && !(may_be_upper && is_staircase(rows, -1))) return;
  for (TextRow& row : rows)
    if (row.size() < width) row.insert(is_lower ? row.end() : row.begin(), width - row.size(), "");
}

// Without a header, a triangle that omits its diagonal looks like one with a region fewer.
void check_unlabeled_diagonal(const std::vector<TextRow>& rows, bool was_padded,
                              RegionTable& table) {
  const TextRow& first = rows[0];
  if (rows.size() < 2 || is_missing_entry(first[0]) || plain_entry(first[0]) == 0.0) return;
  if (was_padded)
    reject_matrix("found a triangle that may or may not include the diagonal",
                  "expected a header with the regions' names");
  if (!std::ranges::all_of(std::span(first).subspan(1), is_missing_entry)) return;
  const auto has_unit = [](const std::string& title) {
    return !unit_of_title(title, kLatencyColumn).empty() ||
           !unit_of_title(title, kBandwidthColumn).empty();
  };
  if (!table.names.empty() && !table.titles.empty() && !has_unit(table.titles.back()))
    reject_matrix("the first line may be a title or a region without values",
                  "expected a header with the regions' names");
  table.notes.push_back(
      fmt::format("the triangle is read as {} regions with their diagonal; if it "
                  "has none, add a header with the regions' names",
                  rows.size()));
}

// Returns whether a 3 × 3 table could also list the three pairs of three numbered regions.
bool may_list_three_pairs(const std::vector<TextRow>& rows) {
  std::set<std::string> ends;
  for (const TextRow& row : rows) {
    if (row.size() != 3 || row[0] == row[1]) return false;
    ends.insert({row[0], row[1]});
  }
  return ends.size() == 3 && are_positions(TextRow(ends.begin(), ends.end()));
}

void read_without_header(std::vector<TextRow> rows, RegionTable& table) {
  const TextRow left = first_fields(rows);
  const auto is_label = [](const std::string& text) {
    return text == "NA" || is_region_name(text);
  };
  if (std::ranges::all_of(left, is_label) && std::ranges::any_of(left, is_region_name))
    table.names = distinct_names(take_row_labels(rows), "rows");
  const bool is_ragged = rows.front().size() != rows.back().size();
  if (rows.size() <= kMaxRegions) pad_triangle(rows, rows.size(), true);
  require_square(rows);
  check_unlabeled_diagonal(rows, is_ragged, table);
  if (table.names.empty() && may_list_three_pairs(rows))
    table.notes.emplace_back(
        "the table is read as a matrix; a list of pairs needs a header with source and target");
  table.entries = std::move(rows);
}

// Removes the top-left cell from the header. R and aligned text leave that cell out.
void take_corner(TextRow& header, const TextRow& left, std::size_t width, RegionTable& table) {
  const std::string corner = base::folded_name(header[0]);
  const bool names_row = std::ranges::count(left, corner, base::folded_name) > 0 &&
                         std::ranges::count(header, corner, base::folded_name) == 1;
  if (names_row || (width == header.size() && are_positions(left) && is_region_name(header.back())))
    return;
  table.titles.insert(table.titles.begin(), header[0]);
  header.erase(header.begin());
}

// Removes lines of text below the table, such as its source.
void drop_footnotes(std::vector<TextRow>& rows, const TextRow& header, RegionTable& table) {
  while (rows.size() > 1) {
    const TextRow& last = rows.back();
    if (last[0].find_first_of("0123456789+-.") == 0 ||
        !std::ranges::all_of(std::span(last).subspan(1), &std::string::empty) ||
        std::ranges::count(header, base::folded_name(last[0]), base::folded_name) > 0)
      return;
    table.notes.push_back(fmt::format("the line \"{:.60}\" isn't read", last[0]));
    rows.pop_back();
  }
}

// If one side has names and the other only positions, gives the names to both.
void share_labels(TextRow& top, TextRow& left) {
  const RegionNames columns = distinct_names(top, "columns");
  const bool is_square = top.size() == left.size();
  const auto has_column = [&](const std::string& name) { return columns.find(name).has_value(); };
  if (is_square && are_positions(top) && are_positions(left) && columns.find(left[0]) != 0U)
    reject_matrix(fmt::format("the rows count from {}, but the columns from {}", left[0], top[0]),
                  "expected the same names in the rows and the columns");
  if (std::ranges::any_of(left, has_column)) return;
  if (is_square && are_positions(left))
    left = top;
  else if (is_square && are_positions(top))
    top = left;
  else
    reject_matrix(
        fmt::format(R"(no row is named like a column: they start with "{:.60}" and "{:.60}")",
                    left[0], top.empty() ? "" : top[0]),
        "expected the same names in the rows and the columns, or a square matrix of values");
}

void place_by_name(std::vector<TextRow> rows, const TextRow& top, const TextRow& left,
                   RegionTable& table) {
  table.names = distinct_names(left, "rows");
  std::vector<std::size_t> places;
  for (const std::string& name : top) places.push_back(table.names.add(name));
  pad_triangle(rows, top.size(), std::ranges::is_sorted(places));
  table.entries.assign(table.names.size(), TextRow(table.names.size()));
  for (std::size_t i = 0; i < rows.size(); ++i) {
    if (rows[i].size() != top.size())
      reject_matrix(
          fmt::format("the row of {} has {} values", table.names.shown(i), rows[i].size()),
          fmt::format("expected {}, one per column", top.size()));
    // A diagonal entry whose row and column match no others shows a name with two spellings.
    if (top.size() == rows.size() && places[i] >= rows.size() && std::ranges::count(places, i) == 0)
      reject_matrix(fmt::format("the column of {} is missing, and {} has no row",
                                table.names.shown(i), table.names.shown(places[i])),
                    "expected the same spelling in the rows and the columns");
    for (std::size_t j = 0; j < top.size(); ++j)
      table.entries[i][places[j]] = std::move(rows[i][j]);
  }
  if (table.names.size() > rows.size())
    table.notes.push_back(
        fmt::format("regions that have only a column are numbered after the rows: {} is region {}",
                    table.names.shown(rows.size()), rows.size()));
}

}  // namespace

void read_region_grid(std::vector<TextRow> rows, RegionTable& table) {
  if (rows.size() > 2 * kMaxRegions) require_square(rows);
  if (has_extra_index(rows)) take_row_labels(rows);
  if (!has_region_header(rows, table.notes)) return read_without_header(std::move(rows), table);
  TextRow top = std::move(rows.front());
  rows.erase(rows.begin());
  drop_footnotes(rows, top, table);
  const bool has_corner = top[0].empty() || (is_region_name(top[0]) &&
                                             !distinct_numbers(std::span(top).subspan(1)).empty());
  TextRow left = top;
  if (has_corner || top.size() != rows.size() || rows[0].size() > top.size() ||
      std::ranges::any_of(first_fields(rows), is_region_name)) {
    left = take_row_labels(rows);
    take_corner(top, left, rows[0].size(), table);
  } else if (are_positions(top)) {
    require_square(rows);
    if (top[0] != "0") table.notes.emplace_back("the first row is read as numbers of regions");
    table.entries = std::move(rows);
    return;
  }
  share_labels(top, left);
  place_by_name(std::move(rows), top, left, table);
}

}  // namespace consim::sim
