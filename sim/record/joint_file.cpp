#include "sim/record/joint_file.h"

#include <fmt/format.h>
#include <hdf5.h>

#include <algorithm>
#include <charconv>
#include <numeric>
#include <optional>
#include <variant>

#include "base/errors.h"
#include "base/files.h"
#include "sim/record/layout.h"
#include "sim/results/file_access.h"
#include "sim/results/metric_columns.h"
#include "sim/results/schema.h"

namespace consim::record {
namespace {

namespace fs = std::filesystem;
using results::Handle;
using results::own;
using results::require;
using results::ResultFile;

template <class Row>
const std::vector<Row>& rows_of(const ResultFile& file) {
  if constexpr (std::is_same_v<Row, results::StepRow>)
    return file.steps;
  else
    return file.evaluations;
}

// Returns the steps of the longest run, if those of all other runs are a prefix of them.
template <class Row>
std::optional<std::vector<std::int64_t>> common_steps(const std::vector<ResultFile>& files) {
  std::vector<std::int64_t> steps;
  for (const ResultFile& file : files) {
    const std::vector<Row>& rows = rows_of<Row>(file);
    for (std::size_t i = 0; i < rows.size(); ++i) {
      if (i == steps.size()) steps.push_back(rows[i].step);
      if (steps[i] != rows[i].step) return std::nullopt;
    }
  }
  return steps;
}

void write(const Handle& column, const Text& text, results::Hdf5Id type, const void* values) {
  require(H5Dwrite(column.id(), type, H5S_ALL, H5S_ALL, H5P_DEFAULT, values),
          fmt::format("write {}", text.name));
}

template <class Value>
Handle write_column(const Handle& group, const Text& text, const std::vector<Value>& values) {
  Handle column = create_dataset(group.id(), text, {file_type(Value{}), {values.size()}});
  write(column, text, memory_type(Value{}), values.data());
  return column;
}

Handle write_scale(const Handle& group, const Text& text, const std::vector<std::int64_t>& values) {
  Handle scale = write_column(group, text, values);
  make_scale(scale.id(), text.name);
  return scale;
}

std::vector<std::int64_t> count_up(std::size_t size) {
  std::vector<std::int64_t> numbers(size);
  std::iota(numbers.begin(), numbers.end(), 0);
  return numbers;
}

// Parses the values. Returns nothing if one isn't a number of this type.
template <class Value>
std::optional<std::vector<Value>> numbers_in(const std::vector<std::string>& texts) {
  std::vector<Value> numbers(texts.size());
  for (std::size_t i = 0; i < texts.size(); ++i) {
    const char* end = texts[i].data() + texts[i].size();
    const auto [rest, error] = std::from_chars(texts[i].data(), end, numbers[i]);
    if (error != std::errc() || rest != end) return std::nullopt;
  }
  return numbers;
}

Handle write_key(const Handle& group, const JointKey& key) {
  const Text text{key.name, "1", "key of the scenario"};
  if (const auto whole = numbers_in<std::int64_t>(key.values))
    return write_column(group, text, *whole);
  if (const auto numbers = numbers_in<double>(key.values))
    return write_column(group, text, *numbers);
  return write_texts(group.id(), text, key.values);
}

/// The merged table of all runs.
struct JointTable {
  const std::vector<ResultFile>& files;
  hsize_t longest = 0;                      ///< rows of the longest run
  Handle group = {}, runs = {}, rows = {};  ///< the group and its two dimension scales
};

template <class Row, class Value>
void write_member(const JointTable& table, const Text& text, Value Row::* member, Value absent) {
  std::vector<Value> values(table.files.size() * table.longest, absent);
  auto run = values.begin();
  for (const ResultFile& file : table.files) {
    std::ranges::transform(rows_of<Row>(file), run, member);
    run += static_cast<std::ptrdiff_t>(table.longest);
  }
  const Shape shape{file_type(absent), {table.files.size(), table.longest}};
  const Handle column = create_dataset(table.group.id(), text, shape);
  write(column, text, memory_type(absent), values.data());
  attach_scale(column.id(), table.runs, 0);
  attach_scale(column.id(), table.rows, 1);
}

// Writes a group with these columns, and returns it.
template <class Row>
JointTable write_table(const Handle& file, const JointRuns& runs,
                       const results::Table<Row>& columns = results::table_of<Row>()) {
  JointTable table{runs.files};
  for (const ResultFile& one : runs.files)
    table.longest = std::max<hsize_t>(table.longest, rows_of<Row>(one).size());
  table.group = create_group(file.id(), columns.group);
  table.runs = write_scale(table.group, {"run", "1", "number of the run, from 0"},
                           count_up(runs.files.size()));
  for (const JointKey& key : runs.keys)
    attach_scale(write_key(table.group, key).id(), table.runs, 0);
  if (table.longest == 0) return table;

  const std::optional<std::vector<std::int64_t>> steps = common_steps<Row>(runs.files);
  table.rows = steps ? write_scale(table.group, {"step", "1", "logical steps done"}, *steps)
                     : write_scale(table.group, {"row", "1", "number of the row, from 0"},
                                   count_up(table.longest));
  for (const results::Column<Row>& column : columns.columns) {
    if (steps && column.name == "step") continue;
    const Text text{column.name, column.measure.units, column.description};
    if (const auto* number = std::get_if<double Row::*>(&column.member))
      write_member(table, text, *number, results::kNone);
    else if (const auto* whole = std::get_if<std::int64_t Row::*>(&column.member))
      write_member(table, text, *whole, results::kNotCounted);
  }
  return table;
}

// Returns one column of /metrics, by run, row and metric.
std::vector<double> joint_metrics(const JointTable& table, const std::vector<std::string>& names,
                                  std::vector<double> results::MetricRow::* member) {
  std::vector<double> values(table.files.size() * table.longest * names.size(), results::kNone);
  for (std::size_t run = 0; run < table.files.size(); ++run) {
    const ResultFile& file = table.files[run];
    const std::size_t rows = std::min(file.metric_rows.size(), file.evaluations.size());
    for (std::size_t k = 0; k < names.size(); ++k) {
      const auto index = results::find_metric(file.metrics, names[k]);
      if (!index) continue;
      const results::MetricColumn column{"", "", member, *index};
      for (std::size_t row = 0; row < rows; ++row)
        values[(run * table.longest + row) * names.size() + k] = column.of(file.metric_rows[row]);
    }
  }
  return values;
}

// The names are values rather than names of datasets, in which "/" would start a group.
void write_joint_metrics(const Handle& file, const JointRuns& runs) {
  std::vector<std::string> names;
  for (const ResultFile& one : runs.files)
    for (const std::string& name : one.metrics)
      if (std::ranges::count(names, name) == 0) names.push_back(name);
  if (names.empty()) return;
  auto steps = results::table_of<results::EvaluationRow>();
  steps.group = "metrics";
  steps.columns = steps.columns.first(1);
  const JointTable table = write_table(file, runs, steps);
  if (table.longest == 0) return;
  const Handle metrics = write_scale(table.group, {"metric", "1", "number of the metric, from 0"},
                                     count_up(names.size()));
  attach_scale(
      write_texts(table.group.id(), {"metric_name", "1", "name of the metric"}, names).id(),
      metrics, 0);
  for (const auto& column : results::kColumns<results::MetricRow>) {
    const auto* member = std::get_if<std::vector<double> results::MetricRow::*>(&column.member);
    if (member == nullptr) continue;
    const Text text{column.name, column.measure.units, column.description};
    const Shape shape{file_type(0.0), {runs.files.size(), table.longest, names.size()}};
    const Handle dataset = create_dataset(table.group.id(), text, shape);
    write(dataset, text, memory_type(0.0), joint_metrics(table, names, *member).data());
    attach_scale(dataset.id(), table.runs, 0);
    attach_scale(dataset.id(), table.rows, 1);
    attach_scale(dataset.id(), metrics, 2);
  }
}

template <class ValueRow, class Row>
void write_joint_values(const Handle& file, const JointRuns& runs,
                        std::vector<Row> ResultFile::* rows) {
  std::vector<std::string> names;
  for (const ResultFile& one : runs.files)
    for (const std::string& name : one.names_of_values(Row()))
      if (std::ranges::count(names, name) == 0) names.push_back(name);
  if (names.empty()) return;
  auto steps = results::table_of<Row>();
  steps.group = results::table_of<ValueRow>().group;
  steps.columns = steps.columns.first(1);
  const JointTable table = write_table(file, runs, steps);
  if (table.longest == 0) return;
  std::vector<double> values;
  for (const ResultFile& one : runs.files)
    for (std::size_t row = 0; row < table.longest; ++row)
      for (const std::string& name : names)
        values.push_back(row < (one.*rows).size() ? (one.*rows)[row].value(name) : results::kNone);
  const Handle scale = write_scale(table.group, {"entry", "1", "number of the name, from 0"},
                                   count_up(names.size()));
  attach_scale(write_texts(table.group.id(), {"value_name", "1", "name of the value"}, names).id(),
               scale, 0);
  const Text text{"value", "1", results::kColumns<ValueRow>.back().description};
  const Shape shape{file_type(0.0), {runs.files.size(), table.longest, names.size()}};
  const Handle dataset = create_dataset(table.group.id(), text, shape);
  write(dataset, text, memory_type(0.0), values.data());
  attach_scale(dataset.id(), table.runs, 0);
  attach_scale(dataset.id(), table.rows, 1);
  attach_scale(dataset.id(), scale, 2);
}

}  // namespace

void write_joint_file(const fs::path& path, const JointRuns& runs) {
  const results::QuietErrors quiet;
  base::PartFile part(path);
  try {
    const Handle properties = creation_properties(H5P_FILE_CREATE);
    const Handle access = results::locking_properties(part.path());
    Handle file = own(H5Fcreate(part.path().c_str(), H5F_ACC_TRUNC, properties.id(), access.id()),
                      H5Fclose, "create the file");
    write_table<results::StepRow>(file, runs);
    write_table<results::EvaluationRow>(file, runs);
    write_joint_metrics(file, runs);
    write_joint_values<results::StepValueRow>(file, runs, &ResultFile::steps);
    write_joint_values<results::EvaluationValueRow>(file, runs, &ResultFile::evaluations);
    file.close("close the file");
  } catch (const results::Hdf5Error& error) {
    base::refuse_file(path.string(), error.what());
  }
  part.commit();
}

}  // namespace consim::record
