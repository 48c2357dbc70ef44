#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <memory>

#include "analysis/quantity.h"
#include "analysis/result_table.h"
#include "apps/command.h"
#include "apps/label_option.h"
#include "apps/terminal/print.h"
#include "base/errors.h"
#include "base/joined.h"
#include "run/compare/grouping.h"
#include "run/compare/labels.h"
#include "run/ending.h"
#include "scenarios/loading/load.h"

namespace consim::apps {
namespace {

using analysis::NumberStyle;
using analysis::Quantity;
using analysis::TableEntry;
using Run = run::ComparedRun;

struct TableOptions {
  std::vector<std::string> results;
  std::string rows;
  std::string columns;
  std::vector<std::string> values;
  std::string baseline;
  std::string format = "text";
  std::vector<std::string> labels;
};

constexpr std::array kFormats = {"text", "csv", "markdown", "latex"};

bool has_captions(const TableOptions& options) {
  return options.format == "markdown" || options.format == "latex";
}

// CSV output is for scripts, so it keeps the names exactly as given.
std::vector<std::string> titles_of(const TableOptions& options,
                                   const std::vector<Quantity>& quantities) {
  return options.format == "csv" ? options.values : labels_of(quantities);
}

// Also reports the step at which successive halving paused a trial run.
std::string outcome_of(const results::ResultSummary& run) {
  if (!run::is_paused(run)) return analysis::outcome_of(run);
  return fmt::format("paused at step {}", run.totals.steps_done);
}

// With --columns there is one quantity; without it, each quantity is a column.
std::vector<TableEntry> entries_of(const std::vector<Run>& runs, const TableOptions& options,
                                   const std::vector<Quantity>& quantities) {
  const std::vector<std::string> titles = titles_of(options, quantities);
  std::vector<TableEntry> entries;
  for (const Run& run : runs)
    for (std::size_t i = 0; i < quantities.size(); ++i)
      entries.push_back({run.row, options.columns.empty() ? titles[i] : run.column,
                         analysis::quantity_of(run.file, quantities[i]),
                         outcome_of(run.file.summary), run.at_border, run.scenario.seed});
  return entries;
}

void print(const analysis::ResultTable& table, const std::vector<NumberStyle>& styles,
           const std::string& format) {
  print_text(format == "csv"        ? to_csv(table)
             : format == "markdown" ? to_markdown(table, styles)
             : format == "latex"    ? to_latex(table, styles)
                                    : to_text(table, styles));
}

std::string last_part(const std::string& key) { return key.substr(key.rfind('.') + 1); }

// Returns the top-left cell. Formats for papers shorten the key to its last part.
std::string corner_of(const TableOptions& options) {
  const std::string rows = options.rows.empty() ? "run" : options.rows;
  if (has_captions(options)) return last_part(rows);
  return options.columns.empty() ? rows : rows + " \\ " + options.columns;
}

analysis::ResultTable table_of(const std::vector<TableEntry>& entries,
                               const TableOptions& options) {
  analysis::ResultTable table = make_table(corner_of(options), entries);
  if (options.baseline.empty()) return table;
  std::vector<std::string> labels;
  for (const auto& row : table.rows) labels.push_back(row.label);
  const std::string baseline = scenarios::matching_label(options.baseline, labels);
  if (std::ranges::find(labels, baseline) == labels.end())
    reject_option("--baseline", fmt::format("no row is \"{}\"", options.baseline),
                  fmt::format("expected one of the rows {}", base::joined(labels, "; ")),
                  base::nearest(options.baseline, labels));
  compare_rows(table, entries, baseline);
  return table;
}

void check(const TableOptions& options, const std::vector<Quantity>& quantities) {
  const std::vector<std::string> titles = titles_of(options, quantities);
  for (std::size_t i = 0; i < titles.size(); ++i)
    if (std::ranges::count(titles, titles[i]) > 1)
      reject_option("--value", fmt::format("{} is given twice", options.values[i]),
                    "give each value once");
  if (!options.columns.empty() && options.values.size() > 1)
    reject_option("--value", "is given several times, together with --columns",
                  "give one --value, or no --columns");
}

int print_comparison(TableOptions options) {
  std::vector<Run> runs = run::read_runs(
      options.results, {options.rows.empty() ? "name" : options.rows, options.columns},
      print_one_note);
  std::vector<Quantity> quantities =
      analysis::parse_quantities(options.values, compared_files(runs));
  check(options, quantities);
  if (options.rows.empty()) {
    label_table_rows(runs);
    note_unlabeled_differences(runs, print_one_note);
  } else {
    require_key("--rows", options.rows, runs);
  }
  if (!options.columns.empty()) require_key("--columns", options.columns, runs);
  if (quantities.empty()) {
    options.values = {default_metric(runs)};
    quantities = analysis::parse_quantities(options.values);
  }
  require_values_exist(quantities, runs);
  print_notes(budget_notes(runs, quantities));
  if (!options.columns.empty() && has_captions(options))
    for (Run& one : runs) one.column = run::column_title(options.columns, one.column);
  rename_runs(runs, options.labels);
  note_mixed_configs(runs, "", print_one_note);
  if (mark_tuned_at_border(runs, print_one_note))
    print_note(
        "consim: * a tuned value is at the edge of the search grid; a value beyond it may be "
        "better");
  std::vector<NumberStyle> styles;
  for (const Quantity& quantity : quantities) styles.push_back(analysis::style_of(quantity));
  analysis::ResultTable table = table_of(entries_of(runs, options, quantities), options);
  if (!options.columns.empty()) table.shown = label_of(quantities.front());
  print(table, styles, options.format);
  return kDone;
}

}  // namespace

Command table_command(CLI::App& program) {
  const auto options = std::make_shared<TableOptions>();
  CLI::App* app = program.add_subcommand(
      "table", "Compare runs: mean ± standard deviation over seeds, grouped by scenario keys");
  app->add_option("results", options->results, "result files, or folders of them")->required();
  app->add_option("--rows", options->rows,
                  "scenario key with one row per value (default: one row per group of runs that "
                  "differ only in their seeds)");
  app->add_option("--columns", options->columns, "scenario key with one column per value");
  app->add_option("--value", options->values,
                  "metric to show (default: the test metric, or else the loss), such as "
                  "simulated_seconds, steps/consensus_distance:max, phases/mean_rounds:0, "
                  "layers/consensus_distance[NAME], "
                  "node_evaluations/distance[max], topology.diameter, test_accuracy@60s; "
                  "repeatable without --columns")
      ->allow_extra_args(false)
      ->take_all();
  app->add_option("--baseline", options->baseline,
                  "row to compare the others with: adds the mean difference over common seeds, and "
                  "the p-value of a paired t-test");
  add_label_option(*app, options->labels);
  app->add_option("--format", options->format, "text, csv, markdown or latex")
      ->check(CLI::IsMember(kFormats))
      ->capture_default_str();
  app->footer(
      "Runs with the same row and column share a cell, for example runs with different seeds.\n"
      "A cell shows mean ± standard deviation (number of runs). Accuracies and\n"
      "generalization_gap are in percent, except in CSV.\n\n"
      "Keys: * matches any phase index, so phase.*.algorithm.control.fraction is the value from\n"
      "the phase that sets it.\n\n"
      "Values: [GROUP/]COLUMN[:HOW][@BUDGET]. HOW is last (the default), first, min, max, mean,\n"
      "sum or a row index. BUDGET is a simulated time, the total bytes sent or a target, such as\n"
      "60s, 2GB or test_accuracy>=80%. Only rows up to that point count, so\n"
      "simulated_time@test_accuracy>=80% is the time to that accuracy;\n"
      "simulated_time_with_average adds the all-reduce that forms the averaged model. layers and\n"
      "node_evaluations have several values per row: select with COLUMN[WHICH], where WHICH is a\n"
      "layer name, a layer or node index, or min, max, mean or sum. A custom or logged metric\n"
      "goes by its own name, as in val/loss:min.\n\n"
      "Example:\n"
      "  consim table results/ --rows name --value test_accuracy --value simulated_seconds");
  return {app, [options] { return print_comparison(*options); }};
}

}  // namespace consim::apps
