// Reads a table of the schema from an open file, and collects all problems with it.
#pragma once

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <limits>
#include <new>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/errors.h"
#include "sim/results/dataset_reader.h"
#include "sim/results/file_access.h"
#include "sim/results/hdf5_handle.h"
#include "sim/results/schema.h"

namespace consim::results {

/// An open file and the problems found in it so far.
class Inspection {
 public:
  Inspection(Hdf5Id file, std::string path, Access access)
      : file_(file), path_(std::move(path)), access_(access) {}

  Hdf5Id file() const { return file_; }
  /// Whether the file was closed properly, in which case all that it refers to must be in it.
  bool is_closed() const { return access_ == Access::kPlain; }
  /// Adds a problem of an undamaged file: a part is missing or has an unexpected form.
  void add(std::string key, std::string what) {
    problems_.push_back({.file = path_, .key = std::move(key), .what = std::move(what)});
  }
  std::size_t problems() const { return problems_.size(); }
  /// Calls `read()`; its failure becomes a problem of `key`.
  template <class Read>
  void attempt(const std::string& key, Read&& read) {
    try {
      read();
    } catch (const UnexpectedForm& error) {
      add(key, error.what());
    } catch (const Hdf5Error& error) {
      add(key, error.what());
      is_damaged_ = true;
    } catch (const std::bad_alloc&) {
      add(key, "is larger than the memory");
    }
  }
  struct Advice {
    std::string if_damaged, if_whole;
  };
  /// Throws InputError if there are problems, with `advice` attached to the last one.
  void finish(const Advice& advice) const {
    if (problems_.empty()) return;
    std::vector<base::Problem> problems = problems_;
    problems.back().allowed = is_damaged_ ? advice.if_damaged : advice.if_whole;
    throw base::InputError(std::move(problems));
  }

 private:
  Hdf5Id file_;
  std::string path_;
  Access access_;
  std::vector<base::Problem> problems_;
  bool is_damaged_ = false;
};

/// Returns the table's columns that the file has. Missing required columns are added as problems.
template <class Row>
std::vector<Column<Row>> columns_of(Inspection& inspection, const Table<Row>& table) {
  std::vector<Column<Row>> columns;
  const std::string group(table.group);
  if (!exists(inspection.file(), group)) {
    if (!table.optional) inspection.add(group, "the group /" + group + " is missing");
    return columns;
  }
  for (const Column<Row>& column : table.columns) {
    const std::string name = group + '/' + std::string(column.name);
    if (exists(inspection.file(), name)) {
      columns.push_back(column);
    } else if (column.presence == Presence::kAlways) {
      inspection.add(name, "the column /" + name + " is missing");
    }
  }
  return columns;
}

template <class Row>
std::string name_of(const Table<Row>& table, const Column<Row>& column) {
  return std::string(table.group) + '/' + std::string(column.name);
}

/// Throws Hdf5Error unless the dataset has the dimensions of a column, the second that of its
/// scale.
template <class Row>
void require_form(Inspection& inspection, const Table<Row>& table, const Column<Row>& column,
                  const DatasetReader& reader) {
  const bool has_two = std::holds_alternative<std::vector<double> Row::*>(column.member);
  if (reader.shape().size() != (has_two ? 2 : 1)) throw UnexpectedForm("isn't a column");
  if (!has_two) return;
  const std::string scale = std::string(table.group) + '/' + std::string(table.across);
  const DatasetReader across(inspection.file(), scale);
  if (across.shape() != std::vector{reader.shape()[1]})
    throw UnexpectedForm("doesn't have the extent of " + scale);
}

template <class Row, class Value>
void read_column(const DatasetReader& reader, std::uint64_t first, std::vector<Row>& rows,
                 Value Row::* member) {
  std::vector<Value> values;
  reader.read(values, {first, rows.size()});
  for (std::size_t i = 0; i < rows.size(); ++i) rows[i].*member = std::move(values[i]);
}

/// Whether the table has columns that a later version of consim has added.
template <class Row>
bool has_unknown_columns(Hdf5Id file, const Table<Row>& table) {
  const std::string group(table.group);
  const auto is_known = [&](const std::string& name) {
    return name == kChecksumColumn ||
           std::ranges::contains(table.columns, name, &Column<Row>::name);
  };
  return std::ranges::any_of(names_in(file, group), [&](const std::string& name) {
    return !is_known(name) && is_column(file, group + '/' + name);
  });
}

// Reads a table of an open file in chunks.
//
//   TableReader<StepRow> table(inspection);
//   while (table.rows_left() > 0) use(table.next());
//
// A row with a wrong checksum is a problem, except for the newest rows of a growing or killed file,
// which may be partly written and are omitted. Checksums aren't compared if they cover columns that
// this version doesn't know. After a problem, no rows are left.

template <class Row>
class TableReader {
 public:
  explicit TableReader(Inspection& inspection)
      : inspection_(inspection),
        problems_(inspection.problems()),
        columns_(columns_of(inspection, table_)) {
    for (const Column<Row>& column : columns_) open(column);
    open_checksums();
    if (rows_left() > 0 && !inspection_.is_closed()) leave_out_unfinished();
  }

  std::uint64_t rows_left() const {
    return columns_.empty() || inspection_.problems() > problems_ ? 0 : end_ - next_;
  }
  /// Returns the next rows, about a million values in all. Requires rows_left() > 0.
  std::vector<Row> next() {
    const std::uint64_t first = next_;
    next_ += std::min(rows_of_piece(), rows_left());
    std::vector<Row> rows = read(first, next_);
    inspection_.attempt(checksum_name(), [&] {
      const std::vector<bool> whole = are_whole(rows, first);
      const auto changed = std::ranges::find(whole, false) - whole.begin();
      if (changed < std::ssize(whole))
        throw Hdf5Error(
            fmt::format("row {} was changed", first + static_cast<std::uint64_t>(changed)));
    });
    fill_absent(rows);
    return rows;
  }

 private:
  std::string checksum_name() const {
    return std::string(table_.group) + '/' + std::string(kChecksumColumn);
  }

  void open(const Column<Row>& column) {
    const std::string name = name_of(table_, column);
    inspection_.attempt(name, [&] {
      const DatasetReader& reader = readers_.emplace_back(inspection_.file(), name);
      require_form(inspection_, table_, column, reader);
      numbers_ += reader.shape().size() == 2 ? reader.shape()[1] : 1;
      if (inspection_.is_closed()) reader.require_stored(reader.shape().front());
      end_ = std::min(end_, inspection_.is_closed() ? reader.shape().front() : reader.held_rows());
    });
  }

  void open_checksums() {
    const std::string name = checksum_name();
    if (rows_left() == 0 || !exists(inspection_.file(), name)) return;
    inspection_.attempt(name, [&] {
      if (has_unknown_columns(inspection_.file(), table_)) return;
      checksums_.emplace(inspection_.file(), name);
      if (checksums_->shape().size() != 1) throw UnexpectedForm("isn't a column");
      if (!inspection_.is_closed()) end_ = std::min(end_, checksums_->held_rows());
    });
  }

  void leave_out_unfinished() {
    while (rows_left() > 0) {
      const std::uint64_t first = end_ - std::min(rows_of_piece(), end_);
      const std::vector<Row> rows = read(first, end_);
      inspection_.attempt(checksum_name(), [&] {
        const std::vector<bool> whole = are_whole(rows, first);
        const auto newest = std::find(whole.rbegin(), whole.rend(), true);
        end_ = first + static_cast<std::uint64_t>(whole.rend() - newest);
      });
      if (end_ > first) return;
    }
  }

  std::uint64_t rows_of_piece() const {
    constexpr std::uint64_t kNumbers = std::uint64_t{1} << 20;
    return std::max<std::uint64_t>(1, kNumbers / std::max<std::uint64_t>(1, numbers_));
  }

  std::vector<Row> read(std::uint64_t first, std::uint64_t end) {
    std::vector<Row> rows(end - first);
    for (std::size_t i = 0; i < columns_.size(); ++i)
      inspection_.attempt(name_of(table_, columns_[i]), [&] {
        std::visit([&](auto member) { read_column(readers_[i], first, rows, member); },
                   columns_[i].member);
      });
    return rows;
  }

  std::vector<bool> are_whole(const std::vector<Row>& rows, std::uint64_t first) const {
    std::vector<bool> whole(rows.size(), true);
    if (!checksums_ || inspection_.problems() > problems_) return whole;
    std::vector<std::int64_t> stored;
    checksums_->read(stored, {first, rows.size()});
    for (std::size_t i = 0; i < rows.size(); ++i)
      whole[i] = stored[i] == row_checksum<Row>(rows[i], columns_);
    return whole;
  }

  /// Fills the vector columns that the file lacks with NaN, at the width that they would have.
  void fill_absent(std::vector<Row>& rows) {
    if (table_.across.empty()) return;
    const std::string scale = std::string(table_.group) + '/' + std::string(table_.across);
    if (!exists(inspection_.file(), scale)) return;  // then there are no such columns
    inspection_.attempt(scale, [&] {
      const std::uint64_t width = DatasetReader(inspection_.file(), scale).shape().front();
      for (const Column<Row>& column : table_.columns) {
        const auto* member = std::get_if<std::vector<double> Row::*>(&column.member);
        if (member == nullptr || exists(inspection_.file(), name_of(table_, column))) continue;
        for (Row& row : rows) (row.**member).assign(width, kNone);
      }
    });
  }

  Inspection& inspection_;
  std::size_t problems_;  ///< the count before this table was read
  Table<Row> table_ = table_of<Row>();
  std::vector<Column<Row>> columns_;
  std::vector<DatasetReader> readers_;  ///< one per column
  std::optional<DatasetReader> checksums_;
  std::uint64_t numbers_ = 0;  ///< values per row
  std::uint64_t next_ = 0, end_ = std::numeric_limits<std::uint64_t>::max();
};

/// Reads a whole table.
template <class Row>
std::vector<Row> read_table(Inspection& inspection) {
  TableReader<Row> table(inspection);
  std::vector<Row> rows;
  inspection.attempt(std::string(table_of<Row>().group), [&] {
    rows.reserve(table.rows_left());
    while (table.rows_left() > 0) std::ranges::move(table.next(), std::back_inserter(rows));
  });
  return rows;
}

}  // namespace consim::results
