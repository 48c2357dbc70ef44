#include "sim/cluster/region_fabric.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <span>

#include "base/description/tagged.h"
#include "base/errors.h"
#include "base/text_table.h"
#include "sim/cluster/fabric_file.h"

namespace consim::sim {
namespace {

using TextRow = std::vector<std::string>;
using RegionValues = std::vector<std::optional<double>>;

constexpr int kMaxRegions = 1024;
constexpr std::size_t kMaxMatrixBytes = std::size_t{64} << 20;

struct RegionTable {
  std::vector<TextRow> rows;
  TextRow names = {};      // empty if the regions are only numbered
  std::string unit = {};   // from a title or the top-left cell
  std::string title = {};  // the text of both
  std::string note = {};
};

[[noreturn]] void reject_matrix(std::string what, std::string allowed) {
  throw base::InputError(base::Problem{.what = std::move(what), .allowed = std::move(allowed)});
}

bool is_missing_entry(const std::string& text) {
  const std::string word = lowercase_name(text);
  return word.empty() || word == "-" || word == "na" || word == "n/a" || word == "nan";
}

std::optional<double> plain_entry(const std::string& text) {
  return base::TextTable("").number(text);
}

bool is_region_name(const std::string& text) {
  return !is_missing_entry(text) && lowercase_name(text) != "inf" &&
         std::string_view("0123456789+-.").find(text.front()) == std::string_view::npos;
}

// Reorders the columns, and with `rows_too` the rows, from the order `from` to the order `to`.
void reorder_regions(std::vector<TextRow>& rows, const TextRow& from, const TextRow& to,
                     bool rows_too) {
  std::vector<std::size_t> places;
  for (const std::string& name : to) {
    const auto place = static_cast<std::size_t>(
        std::ranges::find(from, lowercase_name(name), lowercase_name) - from.begin());
    if (place == from.size() || std::ranges::count(places, place) > 0)
      reject_matrix(fmt::format("the region \"{}\" is missing or repeated", name),
                    "expected the same names in the rows and columns of both matrices; for a list "
                    "of links, use kind = \"file\"");
    places.push_back(place);
  }
  const std::vector<TextRow> old = rows;
  for (std::size_t i = 0; i < rows.size(); ++i)
    for (std::size_t j = 0; j < rows.size(); ++j)
      rows[i][j] = old[rows_too ? places[i] : i][places[j]];
}

void require_square(const std::vector<TextRow>& rows) {
  if (rows.empty() || std::ssize(rows) > kMaxRegions)
    reject_matrix(fmt::format("{} rows of values", rows.size()),
                  fmt::format("expected 1 to {}", kMaxRegions));
  for (std::size_t i = 0; i < rows.size(); ++i)
    if (rows[i].size() != rows.size())
      reject_matrix(
          fmt::format("{} rows, but row {} has {} values", rows.size(), i + 1, rows[i].size()),
          "expected a square matrix; for a list of links, use kind = \"file\"");
}

// Returns a unit that is in brackets, follows "in" or ends a single word. Otherwise, the title
// "between eu and us" would have one.
std::string unit_of_title(std::string_view text, const LinkColumn& column) {
  for (std::size_t open = 0; (open = text.find_first_of("([", open)) != std::string_view::npos;) {
    ++open;
    const std::string_view inside = text.substr(open, text.find_first_of("()[]", open) - open);
    if (std::string unit = unit_of_title(inside, column); !unit.empty()) return unit;
  }
  const std::size_t space = text.rfind(' ');
  if (space == std::string_view::npos) return column.unit_in(text);
  const std::string before = ' ' + lowercase_name(text.substr(0, space));
  return before.ends_with(" in") ? column.unit_in(text) : "";
}

// Whether the comma might separate thousands, as in "1,200".
bool may_group_thousands(std::string_view text) {
  const std::size_t comma = text.find_first_not_of("0123456789");
  if (comma == 0 || comma > 3 || text[comma] != ',' || text[0] == '0') return false;
  return std::min(text.find_first_not_of("0123456789", comma + 1), text.size()) == comma + 4;
}

// The first row of a lower triangle without a diagonal has no values, like a title.
void reject_empty_first_row(const RegionTable& table) {
  const TextRow& first = table.rows.front();
  if (table.title.empty() || table.names.empty() || !table.unit.empty()) return;
  if (is_missing_entry(first[0]) || plain_entry(first[0]) == 0.0) return;
  if (std::ranges::all_of(std::span(first).subspan(1), is_missing_entry))
    reject_matrix("the first line may be a title or a region without values",
                  "expected a header with the regions' names");
}

void add_title(RegionTable& table, const std::string& text, const LinkColumn& column) {
  if (table.unit.empty()) table.unit = unit_of_title(text, column);
  table.title += ' ' + lowercase_name(text);
}

bool suggests_round_trips(const RegionTable& table) {
  const auto has = [&](const char* word) { return table.title.find(word) != std::string::npos; };
  return has("rtt") || has(" ping") || has("round");
}

// Returns the rows below the titles.
RegionTable read_region_rows(const std::string& path, const LinkColumn& column) {
  const std::string text = base::read_table_file(path, kMaxMatrixBytes);
  RegionTable table;
  for (base::TextTable lines(text); lines.next();) {
    TextRow row;
    for (const auto& field : lines.row()) {
      row.push_back(lines.with_point(field.text));
      if (may_group_thousands(field.text) && row.back() != field.text)
        table.note =
            fmt::format("the comma in \"{}\" is read as a decimal comma", field.text.substr(0, 60));
    }
    if (!table.rows.empty() || !is_region_name(row[0]) ||
        !std::ranges::all_of(std::span(row).subspan(1), &std::string::empty))
      table.rows.push_back(std::move(row));
    else
      add_title(table, row[0], column);
  }
  return table;
}

// Returns whether the first row is a header: names, or pandas' column labels 0, 1, ….
bool has_region_header(const std::vector<TextRow>& rows) {
  if (rows.size() < 2) return false;
  if (std::ranges::any_of(std::span(rows[0]).subspan(1), is_region_name)) return true;
  const std::size_t regions = rows.size() - 1;
  if (rows[0].size() < regions || rows[0].size() > regions + 1) return false;
  const std::size_t left = rows[0].size() - regions;
  for (std::size_t i = 0; i < regions; ++i)
    if (rows[0][left + i] != std::to_string(i) || (left > 0 && rows[i + 1][0] != rows[0][left + i]))
      return false;
  return left == 0 || !plain_entry(rows[0][0]);
}

RegionTable read_region_table(const std::string& path, const LinkColumn& column) {
  RegionTable table = read_region_rows(path, column);
  std::vector<TextRow>& rows = table.rows;
  TextRow above;
  if (has_region_header(rows)) {
    above = std::move(rows.front());
    rows.erase(rows.begin());
  }
  const auto has_label = [&](const TextRow& row) {
    return is_region_name(row[0]) || (!above.empty() && row.size() == rows.size() + 1);
  };
  if (std::ranges::all_of(rows, has_label))
    for (TextRow& row : rows) {
      table.names.push_back(row.front());
      row.erase(row.begin());
    }
  require_square(rows);
  if (above.empty()) {
    reject_empty_first_row(table);
    return table;
  }
  if (above.size() == rows.size() + 1 && !table.names.empty()) {
    if (std::string unit = unit_of_title(above[0], column); !unit.empty())
      table.unit = std::move(unit);
    add_title(table, above[0], column);
    above.erase(above.begin());
  }
  if (above.size() != rows.size())
    reject_matrix(fmt::format("{} names above {} columns", above.size(), rows.size()),
                  "expected one name per column");
  if (table.names.empty()) table.names = above;
  reorder_regions(rows, above, table.names, false);
  return table;
}

// Converts one of the two matrices of a fabric.
class RegionReader {
 public:
  RegionReader(const LinkColumn& column, RegionFabric& fabric) : column_(column), fabric_(fabric) {}

  /// `names` holds the regions of the other matrix, and receives those of this one if it is empty.
  RegionValues read(const RegionMatrix& matrix, const std::optional<std::string>& unit,
                    TextRow& names) {
    table_ =
        matrix.path.empty() ? RegionTable{matrix.rows} : read_region_table(matrix.path, column_);
    require_square(table_.rows);
    if (fabric_.regions > 0 && fabric_.regions != std::ssize(table_.rows))
      reject_matrix(fmt::format("{} regions", table_.rows.size()),
                    fmt::format("expected {}, as in the latency matrix", fabric_.regions));
    fabric_.regions = static_cast<int>(table_.rows.size());
    if (names.empty()) names = table_.names;
    if (!table_.names.empty()) reorder_regions(table_.rows, table_.names, names, true);
    if (unit) use_unit(*unit);
    RegionValues values;
    for (std::size_t i = 0; i < table_.rows.size(); ++i)
      for (std::size_t j = 0; j < table_.rows.size(); ++j) values.push_back(entry(i, j));
    if (&column_ == &kLatencyColumn && !fabric_.round_trip && suggests_round_trips(table_))
      fabric_.notes.emplace_back(
          "the latencies are read as one-way; if they are round-trip times, set round_trip = true");
    if (!table_.note.empty()) fabric_.notes.push_back(table_.note);
    if (mirrored_ > 0)
      fabric_.notes.push_back(fmt::format(
          "{} missing {} values are taken from the opposite direction", mirrored_, column_.name));
    if (unit && !has_plain_numbers_)
      fabric_.notes.push_back(
          fmt::format("{}_unit has no effect, since all values have a unit", column_.name));
    return values;
  }

 private:
  void use_unit(const std::string& unit) {
    if (!table_.unit.empty() && column_.value_of("1", unit) != column_.value_of("1", table_.unit))
      reject_matrix(
          fmt::format("the file's unit is {}, but {}_unit is {}", table_.unit, column_.name, unit),
          "expected the same unit");
    table_.unit = unit;
  }

  std::optional<double> entry(std::size_t from, std::size_t to) {
    if (from != to && is_missing_entry(table_.rows[from][to])) {
      std::swap(from, to);
      ++mirrored_;
    }
    const std::string& text = table_.rows[from][to];
    const std::optional<double> plain = plain_entry(text);
    const bool is_unlimited = &column_ == &kBandwidthColumn && (plain == 0.0 || text == "inf");
    if (from == to && (is_missing_entry(text) || is_unlimited)) return std::nullopt;
    has_plain_numbers_ |= plain.has_value();
    const std::optional<double> value = column_.value_of(text, plain == 0.0 ? "s" : table_.unit);
    constexpr double kMaxNanoseconds = 3600e9;
    if (value && (&column_ == &kBandwidthColumn || *value <= kMaxNanoseconds)) return value;
    reject_matrix(
        fmt::format("\"{}\" from region {} to region {}", text.substr(0, 60), from, to),
        value ? "expected at most 1 h"
        : plain && table_.unit.empty()
            ? fmt::format("expected a unit after each number, or the key {}_unit", column_.name)
            : std::string(column_.allowed));
  }

  const LinkColumn& column_;
  RegionFabric& fabric_;
  RegionTable table_;
  int mirrored_ = 0;
  bool has_plain_numbers_ = false;
};

bool check_region_keys(const RegionFabric& fabric, const description::Given& given) {
  if (!fabric.latency && !fabric.bandwidth)
    return given.refuse("latency", "missing", "expected a matrix of latency, of bandwidth or both");
  const std::pair<const char*, bool> of_latency[] = {
      {"latency_unit", fabric.latency_unit.has_value()}, {"round_trip", fabric.round_trip}};
  for (const auto& [key, is_set] : of_latency)
    if (is_set && !fabric.latency) return given.refuse(key, "given without a latency matrix");
  const std::pair<const char*, bool> of_bandwidth[] = {
      {"bandwidth_unit", fabric.bandwidth_unit.has_value()}, {"shared", fabric.shared}};
  for (const auto& [key, is_set] : of_bandwidth)
    if (is_set && !fabric.bandwidth) return given.refuse(key, "given without a bandwidth matrix");
  return true;
}

bool read_regions(RegionFabric& fabric, const description::Given& given) {
  if (!check_region_keys(fabric, given)) return false;
  fabric.regions = 0;
  fabric.nanoseconds = fabric.bytes_per_second = {};
  fabric.notes.clear();
  TextRow names;
  const char* key = "latency";
  try {
    if (fabric.latency)
      fabric.nanoseconds =
          RegionReader(kLatencyColumn, fabric).read(*fabric.latency, fabric.latency_unit, names);
    key = "bandwidth";
    if (fabric.bandwidth)
      fabric.bytes_per_second = RegionReader(kBandwidthColumn, fabric)
                                    .read(*fabric.bandwidth, fabric.bandwidth_unit, names);
  } catch (const base::InputError& error) {
    return given.refuse(key, to_string(error.problems().front()));
  }
  for (std::optional<double>& latency : fabric.nanoseconds)
    if (latency && fabric.round_trip) *latency /= 2;
  for (const int region : fabric.placement)
    if (region >= fabric.regions)
      return given.refuse("placement", fmt::format("region {}", region),
                          fmt::format("expected 0 to {}", fabric.regions - 1));
  return true;
}

description::Format<std::string> region_entry_format() {
  using namespace description;
  const auto read = [](const Value& value, const At&) -> std::optional<std::string> {
    if (const auto* whole = value.get<std::int64_t>()) return std::to_string(*whole);
    if (const auto* real = value.get<double>())
      return std::isnan(*real) ? "" : fmt::format("{}", *real);
    const auto* text = value.get<std::string>();
    return text == nullptr ? std::nullopt : std::optional(*text);
  };
  const auto write = [](const std::string& text) {
    const std::optional<double> plain = plain_entry(text);
    return plain ? Value{*plain, {}} : Value{text, {}};
  };
  return plain_format<std::string>({"a number, or a string with a number and a unit",
                                    either_schema(number({}).schema(), any_text().schema())},
                                   read, write);
}

description::Format<RegionMatrix> region_matrix_format() {
  using namespace description;
  const std::string allowed = "the path of a CSV file, or a list of rows";
  const auto file = path(allowed);
  const auto rows = list_of(list_of(region_entry_format()));
  const auto read = [=](const Value& value, const At& at, RegionMatrix& out) {
    return value.get<Array>() != nullptr ? rows.read(value, at, out.rows)
                                         : file.read(value, at, out.path);
  };
  const auto write = [=](const RegionMatrix& matrix) {
    return matrix.path.empty() ? rows.write(matrix.rows) : file.write(matrix.path);
  };
  return {allowed, [=] { return either_schema(file.schema(), rows.schema()); }, read, write};
}

description::Format<std::optional<std::string>> region_unit_format(const TextRow& units) {
  std::vector<std::pair<std::string, std::string>> options;
  for (const std::string& unit : units) options.emplace_back(unit, unit);
  return description::optional(description::choice(options), "from the matrix");
}

}  // namespace

description::Part<RegionFabric> RegionFabric::part() {
  using namespace description;
  const auto matrix = optional(region_matrix_format(), "from the link");
  Fields<RegionFabric> keys;
  keys.add(&RegionFabric::latency, matrix,
           {.name = "latency", .doc = "matrix of latencies, from the row's region to the column's"})
      .add(&RegionFabric::bandwidth, matrix,
           {.name = "bandwidth",
            .doc = "matrix of bandwidths, from the row's region to the column's"})
      .add(&RegionFabric::latency_unit, region_unit_format({"ms", "us", "s"}),
           {.name = "latency_unit", .doc = "unit of the plain numbers in `latency`"})
      .add(&RegionFabric::bandwidth_unit,
           region_unit_format({"Mbit/s", "Gbit/s", "MB/s", "GB/s", "bit/s", "B/s"}),
           {.name = "bandwidth_unit", .doc = "unit of the plain numbers in `bandwidth`"})
      .add(&RegionFabric::round_trip, flag(),
           {.name = "round_trip",
            .doc = "whether `latency` holds round-trip times, which are halved"})
      .add(&RegionFabric::shared, flag(),
           {.name = "shared",
            .doc = "whether all messages from one region to another share the bandwidth; otherwise "
                   "it limits each message"})
      .add(&RegionFabric::placement, list_of(integer<int>(0, kMaxRegions - 1)),
           {.name = "placement",
            .doc = "region of each host, as a row index from 0",
            .default_text = "consecutive blocks of nearly equal size"})
      .check(read_regions);
  return {"regions", "matrices of latency and bandwidth between regions", keys};
}

}  // namespace consim::sim
