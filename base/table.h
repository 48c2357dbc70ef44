// What all input tables share above their fields (text_table.h): headers, units and index columns.
// docs/input-files.md states these rules for users.
//
//   Table table("Phones\n,Upload (Mbit/s)\n0,5\n", "phones.csv", {.is_column = is_speed});
//   const Heading heading = kBandwidthColumn.heading(table.header()[1]); // upload, Mbit/s
//   while (table.next()) kBandwidthColumn.value_of(table.row()[1].text, heading.unit);
//
// Time is linear in the text, and memory in the longest row.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/text_table.h"

namespace consim::base {

/// Splits a name into lowercase words: "FromNode1" and "from_node 1" give from, node and 1.
std::vector<std::string> split_name(std::string_view name);

/// A column header or a title, such as "Step time (ms)", "step_time_ms" or "step time in ms".
struct Heading {
  std::string name = {};    ///< the text before the unit or a bracket, such as "Step time"
  std::string unit = {};    ///< as written; empty unless it is a unit of the column's kind
  std::string unread = {};  ///< what stands in the place of a unit, but is none
  bool is_plain = true;     ///< whether the name and the unit are all, unlike in "ping (max)"
  bool is_marked = true;    ///< false if the unit may be just a word, as in "between eu and us"

  /// Returns 2 for a plain heading with this name, 1 for another one, and otherwise 0. Ignores
  /// letter case, and what separates words.
  int match(std::string_view wanted) const;
};

/// A kind of values: durations in nanoseconds, or bandwidths in bytes per second.
struct ColumnKind {
  std::string_view name, synonym, allowed;
  std::string_view suffix;  ///< a unit that all file formats allow in a name
  std::optional<double> (*parse)(std::string_view text);

  Heading heading(std::string_view text) const;
  /// Parses a value that has its own unit, or else a plain number in `unit`. Sets the note if the
  /// unit is doubtful.
  std::optional<double> value_of(std::string_view text, std::string_view unit,
                                 std::string* note = nullptr) const;
  /// Says what is allowed below a header, and names its unit if that can't be read.
  std::string expected(std::string_view header) const;
};
extern const ColumnKind kLatencyColumn, kBandwidthColumn;

/// Rates a header: 0 if it isn't the wanted column, and the higher the better.
using ColumnRank = std::function<int(std::string_view header)>;
/// Returns the column with the highest positive rank. If there are two, throws an InputError that
/// says that both give `what`.
std::optional<std::size_t> best_column(std::span<const std::string> headers, const ColumnRank& rank,
                                       std::string_view what, const std::string& file);

/// A table whose columns are found by name. Throws InputError with the line and column.
class Table {
 public:
  struct Wanted {
    ColumnRank is_column;                      ///< the header is a line with such a field
    std::string_view name = {}, allowed = {};  ///< for the error "found no column `name`"
  };

  /// Finds the header. The text must outlive the table, and have at least one row of values.
  Table(std::string_view text, const std::string& file, const Wanted& wanted);

  /// Returns the names of the columns. That of an index column from pandas or R is empty, and
  /// other columns without a name are called like "column 3".
  const std::vector<std::string>& header() const { return header_; }
  /// Advances to the next row, which has a field for each column. Returns false at the end.
  bool next();
  std::span<const TextTable::Field> row() const { return row_; }
  /// Returns the parser, which reads numbers and reports errors.
  const TextTable& fields() const { return fields_; }

 private:
  TextTable fields_;
  std::vector<std::string> header_;
  std::vector<TextTable::Field> row_;
};

}  // namespace consim::base
