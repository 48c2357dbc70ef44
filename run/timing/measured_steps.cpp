#include "run/timing/measured_steps.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <optional>
#include <set>
#include <string_view>

#include "base/errors.h"
#include "base/joined.h"
#include "base/quantity.h"
#include "base/table.h"
#include "run/timing/nccl_tests.h"
#include "scenarios/loading/key_docs.h"

namespace consim::run {
namespace {

constexpr std::size_t kMaxTableBytes = std::size_t{256} << 20;
constexpr std::string_view kTimeColumn = "step_seconds";
constexpr auto kTimeWords =
    std::to_array<std::string_view>({"step", "steps", "time", "steptime", "per", "iteration",
                                     "iter", "it", "mean", "measured", "in"});

// The columns of scenario keys may have any unit, which the key then checks.
const base::ColumnKind kKeyColumn{
    .name = {}, .synonym = {}, .allowed = {}, .suffix = {}, .parse = [](std::string_view text) {
      const auto number = base::split_number_and_unit(text);
      return number && !number->unit.empty() ? std::optional(number->value) : std::nullopt;
    }};

// Returns the unit of a name that consists of a unit of time and words from kTimeWords, or "".
std::string time_unit_of(std::string_view name) {
  std::string text, unit, before;
  for (const char c : base::lowercase(name)) text += c == '/' ? " per " : std::string(1, c);
  for (const std::string& word : base::split_name(text)) {
    const bool is_rate = before == "per" && base::read_unit(word).usual == "s" &&
                         !text.contains("time");  // such as "it/s"
    if (word != "min" && !is_rate && base::parse_duration("1 " + word))
      unit = word;
    else if (std::ranges::count(kTimeWords, word) == 0 && !base::split_number_and_unit(word))
      return "";
    before = word;
  }
  return unit;
}

// Without a unit, "step_time" is the key cluster.step_time if another column has the times.
int time_column_rank(std::string_view header) {
  if (base::lowercase(header) == kTimeColumn) return 3;
  if (!time_unit_of(header).empty()) return 2;
  const base::Heading heading = base::kLatencyColumn.heading(header);
  return heading.match("step_time") + heading.match("time") > 0 ? 1 : 0;
}

bool is_known_key(const std::string& path) {
  return std::ranges::count(scenarios::scenario_keys(), path, &scenarios::ScenarioKey::path) > 0;
}

// Returns the scenario key that a column names, or "". A name with a dot is treated as a key even
// if it is invalid. The last part of a key suffices, unless another column spells that key out.
std::string key_of_column(const std::string& name, const std::set<std::string>& columns) {
  std::string lower = base::lowercase(name);
  if (is_known_key(lower)) return lower;
  if (name.contains('.')) return name;
  std::vector<std::string> words = base::split_name(lower);
  std::erase_if(words, [](const std::string& word) { return word[0] <= '9' && word[0] >= '0'; });
  const std::string key = scenarios::intended_key(base::joined(words, "_"));
  return columns.contains(key) ? "" : key;
}

struct OverrideColumn {
  std::size_t index = 0;
  std::string key, unit;
};

// Returns the columns of scenario keys, and adds the names of the others to `ignored`.
std::vector<OverrideColumn> override_columns(const std::vector<std::string>& header,
                                             std::size_t times, const std::string& file,
                                             std::vector<std::string>& ignored) {
  std::set<std::string> names, keys;
  for (const std::string& name : header) names.insert(base::lowercase(name));
  std::vector<OverrideColumn> columns;
  for (std::size_t k = 0; k < header.size(); ++k) {
    const std::string& name = header[k];
    if (k == times || name.empty()) continue;
    const base::Heading heading = kKeyColumn.heading(name);
    OverrideColumn column{k, key_of_column(name, names), ""};
    // A unit in the name counts unless the whole name is a key, such as run.max_seconds.
    if (!heading.unit.empty() && heading.is_plain && time_column_rank(name) == 0 &&
        !is_known_key(column.key))
      column = {k, key_of_column(heading.name, names), ' ' + heading.unit};
    if (column.key.empty() && !heading.unread.empty() &&
        !key_of_column(heading.name, names).empty())
      ignored.push_back(fmt::format(R"({} ("{}" is no known unit))", name, heading.unread));
    else if (column.key.empty())
      ignored.push_back(name);
    else if (keys.insert(column.key).second)
      columns.push_back(column);
    else
      base::refuse_file(file, "found several columns called " + column.key,
                        "expected each key once");
  }
  return columns;
}

std::string override_of(const OverrideColumn& column, const base::Table& table) {
  const base::TextTable::Field& field = table.row()[column.index];
  if (field.text.starts_with('"') && !field.is_quoted)
    table.fields().reject(field.offset, "found an unmatched quotation mark",
                          "expected a closing one");
  std::string text = table.fields().with_point(field.text);
  const std::optional<double> number = table.fields().number(text);
  if (!number) return column.key + "=" + text;
  // For 2, pandas writes 2.0 in a column that had gaps, and numpy.savetxt 2.000e+00.
  if (text.contains('.') && *number == std::floor(*number)) text = fmt::format("{}", *number);
  return column.key + "=" + text + column.unit;
}

// A plain number isn't rounded to nanoseconds.
double measured_seconds(const base::Table& table, std::size_t column, const std::string& unit) {
  const base::TextTable::Field& field = table.row()[column];
  const std::optional<double> number = table.fields().number(field.text);
  const std::optional<double> nanoseconds =
      base::kLatencyColumn.value_of(number ? "1" : table.fields().with_point(field.text), unit);
  const double seconds = number.value_or(1) * (nanoseconds.value_or(0) / 1e9);
  if (!(seconds > 0))
    table.fields().reject(field.offset, fmt::format("found \"{}\"", field.text),
                          nanoseconds || !unit.empty()
                              ? "expected a positive time"
                              : base::kLatencyColumn.expected(table.header()[column]));
  return seconds;
}

}  // namespace

MeasuredSteps read_measured_steps(const std::string& path, int nodes) {
  std::string text = base::read_table_file(path, kMaxTableBytes);
  if (auto all_reduces = read_nccl_tests(path, text, nodes)) return std::move(*all_reduces);
  return parse_measured_steps(path, text);
}

MeasuredSteps parse_measured_steps(const std::string& source, std::string_view text) {
  constexpr std::string_view kAllowed = "expected measured times, such as \"step time (ms)\"";
  base::Table table(text, source, {time_column_rank, "called step_seconds", kAllowed});
  const auto times = base::best_column(table.header(), time_column_rank, kTimeColumn, source);
  std::vector<std::string> ignored, notes;
  const std::vector<OverrideColumn> keys =
      override_columns(table.header(), times.value(), source, ignored);
  const std::string unit = time_unit_of(table.header()[*times]);
  MeasuredSteps steps;
  steps.source = source;
  while (table.next()) {
    MeasuredStep& step = steps.rows.emplace_back();
    step.line = table.fields().line();
    for (const OverrideColumn& column : keys) step.overrides.push_back(override_of(column, table));
    step.seconds = measured_seconds(table, *times, unit);
  }
  if (!ignored.empty())
    notes.push_back("ignored columns that aren't scenario keys: " + base::joined(ignored, ", "));
  if (const std::string& doubt = table.fields().ambiguity().text; !doubt.empty())
    notes.push_back(doubt);
  if (!notes.empty()) steps.note = source + ": " + base::joined(notes, "; ");
  return steps;
}

}  // namespace consim::run
