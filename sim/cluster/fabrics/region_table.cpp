#include "sim/cluster/fabrics/region_table.h"

#include <fmt/format.h>

#include <algorithm>
#include <span>

#include "base/errors.h"
#include "base/joined.h"
#include "base/names.h"
#include "base/text_table.h"
#include "topologies/files/table_layout.h"

namespace consim::sim {
namespace {

constexpr std::size_t kMaxMatrixBytes = std::size_t{64} << 20;
constexpr std::size_t kMaxTableFields = 8 * kMaxRegions * kMaxRegions;

std::string region_key(const std::string& name) {
  return base::folded_name(
      name.ends_with(".0") && plain_entry(name) ? name.substr(0, name.size() - 2) : name);
}

// Converts the lines of a Markdown table to tab-separated ones.
std::string without_markdown(std::string text) {
  if (!text.contains('|')) return text;
  std::string plain;
  bool has_rule = false;
  for (base::Lines lines(base::without_bom(text)); lines.next(); plain += '\n') {
    std::string_view line = lines.line().substr(0, lines.line().find_last_not_of(' ') + 1);
    if (!has_rule && line.find_first_not_of("|-: ") == line.npos && line.find('|') != line.npos) {
      has_rule = true;
      continue;
    }
    if (line.starts_with('|')) line = line.substr(1, line.size() - (line.ends_with('|') ? 2 : 1));
    for (const char c : line)
      if (c != '*' && c != '`') plain += c == '|' ? '\t' : c;
  }
  return has_rule ? plain : text;
}

std::string quoted_rows(const std::vector<TextRow>& rows) {
  std::string text;
  for (const TextRow& row : rows) {
    for (const std::string& field : row) {
      text += &field == row.data() ? "\"" : ",\"";
      for (const char c : field) text.append(c == '"' ? 2 : 1, c);
      text += '"';
    }
    text += '\n';
  }
  return text;
}

TextRow filled_fields(const base::TextTable& lines) {
  TextRow row;
  for (const auto& field : lines.row())
    if (!field.text.empty()) row.emplace_back(field.text);
  return row;
}

// A title is a line with a single text, or any text above a header of names.
std::size_t count_region_titles(base::TextTable lines) {
  std::size_t titles = 0;
  for (std::size_t line = 0; lines.next() && !lines.is_line_of_numbers(); ++line) {
    const TextRow row = filled_fields(lines);
    const auto names = std::ranges::count_if(row, is_region_name);
    const auto values = std::ssize(row) - names - std::ranges::count_if(row, is_missing_entry);
    if (names == 0 || values > 1 || (values == 1 && line > titles)) break;
    if (row.size() == 1 && titles == line && !lines.row()[0].text.empty()) ++titles;
    // A pair without a value, such as "a,b,", is no header.
    if (names > 1 && names + (lines.row()[0].text.empty() ? 1 : 0) == std::ssize(lines.row()))
      titles = line;
    // Below the header of a list, "a,b,timeout" is a pair.
    if (titles == line && lines.separator() != ' ' && topologies::named_columns(lines.row(), ""))
      break;
  }
  return titles;
}

// Returns whether a comment is the header of the rows below it, as numpy.savetxt writes it. A
// matrix needs no header, so the comment must fit its shape.
bool is_region_header(const base::TextTable& comment, const std::vector<TextRow>& rows,
                      const ColumnKind& column) {
  const auto names = comment.row();
  const TextRow& first = rows[0];
  const bool has_values = std::ranges::any_of(
      first, [](const std::string& text) { return !text.empty() && !is_region_name(text); });
  if (!has_values || names.size() < 2) return false;
  // In a sentence, such as "from row to column", other words stand between the two ends.
  if (const auto ends = topologies::named_columns(names, ""); ends && names.size() == first.size())
    return comment.separator() != ' ' || ends->to == ends->from + 1 || ends->from == ends->to + 1 ||
           (is_region_name(first[ends->from]) && is_region_name(first[ends->to]));
  if (names.size() != rows.size() && names.size() != first.size()) return false;
  if (first.size() == rows.size() + 1)
    return std::ranges::any_of(rows,
                               [&](const TextRow& row) { return row[0] == names.back().text; });
  return first.size() == rows.size() && !first[0].empty() &&
         std::ranges::none_of(first, is_region_name) &&
         std::ranges::all_of(filled_fields(comment), is_region_name) &&
         header_match(comment.whole_row().text, column) == 0;
}

bool is_quantity(const base::Heading& heading, const ColumnKind& column) {
  const auto is = [&](std::string_view word) { return heading.match(word) == 2; };
  return is(column.name) || is(column.synonym) ||
         (&column == &kLatencyColumn ? is("rtt") || is("ping") : is("throughput"));
}

// Returns the rows below the titles.
std::vector<TextRow> read_region_rows(base::TextTable& lines, const ColumnKind& column,
                                      RegionTable& table) {
  lines.keep_units(0);
  for (std::size_t titles = count_region_titles(lines); titles > 0 && lines.next(); --titles) {
    const TextRow row = filled_fields(lines);
    table.titles.push_back(base::joined(row, " "));
    if (row.size() > 1 && table.notes.empty())
      table.notes.push_back(fmt::format("\"{:.60}\" is read as a title", table.titles.back()));
  }
  std::optional<base::TextTable> comment;
  base::TextTable first = lines;
  while (first.next(true) && first.is_comment()) comment = first;
  // In a list of pairs, "us" may be a region even after a number.
  const auto ends = topologies::named_columns(first.row(), "");
  const std::size_t names = ends ? std::max(ends->from, ends->to) + 1 : 0;
  first.keep_units(names);
  lines.keep_units(names);
  std::vector<TextRow> rows;
  for (std::size_t fields = 0; lines.next();) {
    fields += lines.row().size();
    if (fields > kMaxTableFields || rows.size() > kMaxRegions * kMaxRegions)
      reject_matrix("found too many values",
                    fmt::format("expected at most {} regions", kMaxRegions));
    TextRow& row = rows.emplace_back();
    for (const auto& field : lines.row()) row.emplace_back(field.text);
  }
  if (rows.empty()) require_square(rows);
  if (ends && first.lacks_index()) rows[0].emplace(rows[0].begin());
  if (comment && is_region_header(*comment, rows, column)) {
    TextRow& header = *rows.emplace(rows.begin());
    for (const auto& field : comment->row()) header.emplace_back(field.text);
  } else if (comment) {
    table.comment = comment->whole_row().text;
  }
  return rows;
}

}  // namespace

std::size_t RegionNames::add(const std::string& name) {
  if (name.empty())
    reject_matrix(fmt::format("found no name for region {}", names_.size()),
                  "expected names for all regions or for none");
  const auto [place, is_new] = indices_.try_emplace(region_key(name), names_.size());
  if (is_new) names_.push_back(name);
  if (const std::string& first = names_[place->second];
      name != first && base::lowercase(name) != base::lowercase(first) && !plain_entry(name))
    respelled_ = fmt::format(R"("{:.60}" and "{:.60}" are read as the same region)", first, name);
  if (names_.size() > kMaxRegions)
    reject_matrix("found too many regions", fmt::format("expected 1 to {}", kMaxRegions));
  return place->second;
}

std::optional<std::size_t> RegionNames::find(const std::string& name) const {
  const auto place = indices_.find(region_key(name));
  return place == indices_.end() ? std::nullopt : std::optional(place->second);
}

std::string RegionNames::shown(std::size_t region) const {
  return empty() ? fmt::format("region {}", region) : fmt::format("\"{:.60}\"", names_[region]);
}

TextRow RegionNames::notes() const {
  TextRow found = {respelled_, base::similar_names_note(names_, "regions")};
  std::erase(found, "");
  return found;
}

void reject_matrix(std::string what, std::string allowed) {
  throw base::InputError(base::Problem{.what = std::move(what), .allowed = std::move(allowed)});
}

std::string unit_of_title(std::string_view text, const ColumnKind& column) {
  const base::Heading heading = column.heading(text);
  return heading.is_marked || is_quantity(heading, column) ? heading.unit : "";
}

// The ranks below its name are another word for it, a text that contains one, and a unit of it.
int header_match(std::string_view header, const ColumnKind& column) {
  const base::Heading heading = column.heading(header);
  if (is_quantity(heading, column)) return heading.match(column.name) == 2 ? 4 : 3;
  const std::string name = base::lowercase(header);
  const auto has = [&](std::string_view word) { return name.contains(word); };
  if (has(column.name) || has(column.synonym) ||
      (&column == &kLatencyColumn ? has("rtt") || name.starts_with("ping") : has("throughput")))
    return 2;
  return unit_of_title(header, column).empty() ? 0 : 1;
}

bool is_missing_entry(const std::string& text) {
  constexpr std::string_view kWords[] = {"",    "-",    "--",   "---",  "–",   "—",    "?",   "na",
                                         "n/a", "n.a.", "#n/a", "<na>", "nan", "null", "none"};
  return text.size() <= 4 && std::ranges::count(kWords, base::lowercase(text)) > 0;
}

std::optional<double> plain_entry(const std::string& text) {
  static const base::TextTable kNoTable("");
  return kNoTable.number(text);
}

bool is_region_name(const std::string& text) {
  if (is_missing_entry(text) || plain_entry(text) || base::lowercase(text) == "inf") return false;
  const std::string field = '"' + text + '"';
  const std::string value = base::TextTable(field).with_point(text);
  const std::string size = value.substr(value.starts_with('-') ? 1 : 0);
  return !plain_entry(value) && !kLatencyColumn.value_of(size, "") &&
         !(size.find_first_of("0123456789+-.,") == 0 && kBandwidthColumn.value_of('1' + size, ""));
}

void require_square(const std::vector<TextRow>& rows) {
  if (rows.empty() || rows.size() > kMaxRegions)
    reject_matrix(fmt::format("found {} rows of values", rows.size()),
                  fmt::format("expected 1 to {}", kMaxRegions));
  for (std::size_t i = 0; i < rows.size(); ++i)
    if (rows[i].size() != rows.size())
      reject_matrix(
          fmt::format("found {} rows, but row {} has {} values", rows.size(), i + 1,
                      rows[i].size()),
          "expected a square matrix, names above the columns and left of the rows, or pairs below "
          "a header with source and target");
}

bool has_region_labels(const std::vector<TextRow>& rows) {
  if (rows.size() < 2 || rows[0].empty()) return false;
  // A mistyped value, such as "5 mss", doesn't make a header.
  return std::ranges::all_of(rows[0], is_region_name) ||
         std::ranges::any_of(rows[0], [](const std::string& text) {
           return text.find_first_of("0123456789+-.") != 0 && is_region_name(text);
         });
}

RegionTable read_region_table(const RegionMatrix& matrix, const ColumnKind& column) {
  RegionTable table;
  if (matrix.path.empty() && !has_region_labels(matrix.rows)) {
    require_square(matrix.rows);
    table.entries = matrix.rows;
    return table;
  }
  const std::string text =
      matrix.path.empty() ? quoted_rows(matrix.rows)
                          : without_markdown(base::read_table_file(matrix.path, kMaxMatrixBytes));
  base::TextTable lines(text, matrix.path);
  std::vector<TextRow> rows = read_region_rows(lines, column, table);
  if (!read_region_pairs(rows, column, table)) read_region_grid(std::move(rows), table);
  for (const std::string& note : table.names.notes()) table.notes.push_back(note);
  for (TextRow& row : table.entries)
    for (std::string& entry : row) entry = lines.with_point(entry);
  if (!lines.ambiguity().text.empty()) table.notes.push_back(lines.ambiguity().text);
  return table;
}

}  // namespace consim::sim
