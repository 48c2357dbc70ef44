#include "run/results/run_table.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>

#include "analysis/quantity.h"
#include "base/errors.h"
#include "base/joined.h"
#include "base/option_names.h"
#include "run/ending.h"
#include "run/results/grouping.h"
#include "run/results/labels.h"
#include "scenarios/loading/load.h"

namespace consim::run {
namespace {

/// A requested value: a quantity, or else a scenario key.
struct TableValue {
  std::string text;
  std::optional<analysis::Quantity> quantity = {};
  std::string title = {};
};
using TableValues = std::vector<TableValue>;

bool has_captions(const TableRequest& options) {
  return options.format == "markdown" || options.format == "latex";
}

std::string end_of_key(const std::string& key) { return key.substr(key.rfind('.') + 1); }

std::vector<analysis::Quantity> quantities_in(const TableValues& values) {
  std::vector<analysis::Quantity> quantities;
  for (const TableValue& value : values)
    if (value.quantity) quantities.push_back(*value.quantity);
  return quantities;
}

// Formats for papers shorten a key to its last part, if that is unambiguous.
void add_titles(TableValues& values, const TableRequest& options) {
  const std::vector<std::string> labels = labels_of(quantities_in(values));
  auto label = labels.begin();
  for (TableValue& value : values) {
    value.title = value.quantity ? *label++ : end_of_key(value.text);
    if (!value.quantity) std::ranges::replace(value.title, '_', ' ');
  }
  const TableValues titled = values;
  for (TableValue& value : values) {
    const bool is_unique = std::ranges::count(titled, value.title, &TableValue::title) == 1;
    if (value.quantity ? options.format == "csv" : !has_captions(options) || !is_unique)
      value.title = value.text;
  }
}

TableValues table_values(const TableRequest& options, const std::vector<ComparedRun>& runs) {
  TableValues values;
  for (const std::string& text : options.values) {
    TableValue& value = values.emplace_back(TableValue{text});
    if (!is_key_value(text, runs))
      value.quantity = analysis::parse_quantity(text, compared_files(runs));
  }
  add_titles(values, options);
  for (const TableValue& value : values)
    if (std::ranges::count(values, value.title, &TableValue::title) > 1)
      reject_argument("--value", value.text + " is given twice", "give each value once");
  if (!options.columns.empty() && values.size() > 1)
    reject_argument(
        "--value", "is given several times, together with " + option_name("--columns"),
        base::spelled({"give one --value, or no --columns", "give one value, or no columns"}));
  return values;
}

// Also reports the step at which successive halving paused a trial run.
std::string shown_outcome(const results::ResultSummary& run) {
  if (!is_paused(run)) return analysis::outcome_of(run);
  return fmt::format("paused at step {}", run.totals.steps_done);
}

// With a key for the columns there is one value; without it, each value is a column.
std::vector<analysis::TableEntry> table_entries(const std::vector<ComparedRun>& runs,
                                                const TableRequest& options,
                                                const TableValues& values) {
  std::vector<analysis::TableEntry> entries;
  for (const auto& [text, quantity, title] : values) {
    const auto texts = quantity ? std::vector<std::string>(runs.size()) : key_values(runs, text);
    auto own = texts.begin();
    for (const ComparedRun& run : runs)
      entries.push_back({run.row, options.columns.empty() ? title : run.column,
                         quantity ? quantity_of(run.file, *quantity) : std::nullopt,
                         shown_outcome(run.file.summary), run.at_border, run.scenario.seed,
                         *own++});
  }
  return entries;
}

// Returns the top-left cell.
std::string corner_of(const TableRequest& options) {
  const std::string rows = options.rows.empty() ? "run" : options.rows;
  if (has_captions(options)) return end_of_key(rows);
  return options.columns.empty() ? rows : rows + " \\ " + options.columns;
}

analysis::ResultTable compared_table(const std::vector<analysis::TableEntry>& entries,
                                     const TableRequest& options) {
  analysis::ResultTable table = make_table(corner_of(options), entries);
  if (options.baseline.empty()) return table;
  std::vector<std::string> labels;
  for (const auto& row : table.rows) labels.push_back(row.label);
  const std::string baseline = scenarios::matching_label(options.baseline, labels);
  if (!std::ranges::contains(labels, baseline))
    reject_argument("--baseline", fmt::format("no row is \"{}\"", options.baseline),
                    fmt::format("expected one of the rows {}", base::joined(labels, "; ")),
                    base::nearest(options.baseline, labels));
  compare_rows(table, entries, baseline);
  return table;
}

}  // namespace

RunTable tabulate(TableRequest options, const Notify& note) {
  if (std::ranges::count(kTableFormats, options.format) == 0)
    reject_argument("--format", fmt::format("found \"{}\"", options.format),
                    "expected text, csv, markdown or latex");
  std::vector<std::string> read = options.values;
  if (read.empty()) read = {analysis::kScores.front()};
  read.insert(read.end(), {options.rows, options.columns});
  std::vector<ComparedRun> runs =
      read_runs(options.results, {options.rows.empty() ? "name" : options.rows, options.columns},
                note, ResultParts::kSeparate, analysis::groups_of(read));
  if (options.values.empty()) options.values = {default_metric(runs)};
  const TableValues values = table_values(options, runs);
  if (options.rows.empty()) {
    label_table_rows(runs);
    note_unlabeled_differences(runs, note);
  } else {
    require_key("--rows", options.rows, runs);
  }
  if (!options.columns.empty()) require_key("--columns", options.columns, runs);
  require_values_exist(quantities_in(values), runs);
  std::ranges::for_each(budget_notes(runs, quantities_in(values)), note);
  if (!options.columns.empty() && has_captions(options))
    for (ComparedRun& one : runs) one.column = column_title(options.columns, one.column);
  rename_runs(runs, options.labels);
  note_mixed_configs(runs, "", note);
  if (mark_tuned_at_border(runs, note))
    note(
        options.format == "csv"  // which has no stars
            ? border_note(runs)
            : "* a tuned value is at the edge of the search grid; a value beyond it may be better");
  RunTable made{compared_table(table_entries(runs, options, values), options), {}};
  for (const TableValue& value : values)
    made.styles.push_back(value.quantity ? style_of(*value.quantity) : analysis::NumberStyle());
  if (!options.columns.empty()) made.table.shown = values.front().title;
  return made;
}

std::string formatted(const RunTable& made, const std::string& format) {
  return format == "csv"        ? to_csv(made.table)
         : format == "markdown" ? to_markdown(made.table, made.styles)
         : format == "latex"    ? to_latex(made.table, made.styles)
                                : to_text(made.table, made.styles);
}

}  // namespace consim::run
