// Python bindings for result files: column order, run status and comparisons.
#include <nanobind/stl/filesystem.h>
#include <nanobind/stl/optional.h>
#include <nanobind/stl/string.h>
#include <nanobind/stl/vector.h>

#include <algorithm>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "analysis/explanation.h"
#include "analysis/quantity.h"
#include "analysis/result_table.h"
#include "analysis/run_chart.h"
#include "base/description/document.h"
#include "base/errors.h"
#include "python/engine/bindings.h"
#include "python/engine/callback.h"
#include "run/ending.h"
#include "run/results/grouping.h"
#include "run/results/key_columns.h"
#include "run/results/run_table.h"
#include "run/resume/numerics.h"
#include "run/timing/what_if.h"
#include "sim/results/file_access.h"
#include "sim/results/reader.h"
#include "sim/results/repair.h"
#include "sim/results/schema.h"

namespace consim::python {
namespace {

using namespace nb::literals;

// Returns how a run ended, in the terms of `consim table`.
std::string status_of(const results::ResultSummary& summary) {
  return run::is_paused(summary) ? "paused" : status_text(summary);
}

// Returns "min" or "max" for a column that scores a model, and otherwise "".
std::string mode_of_column(const std::string& column) {
  const results::Measure measure = analysis::measure_of({.column = column});
  if (measure.units != "1" || measure.better == results::Better::kNeither) return "";
  return measure.better == results::Better::kMore ? "max" : "min";
}

using Runs = std::vector<run::ComparedRun>;
using Texts = std::vector<std::string>;

using run::KeyColumn;
using KeyColumns = std::vector<KeyColumn>;

// Returns an entry for each run and value. Its row is the run's group, if there are groups.
std::vector<analysis::TableEntry> entries_of(const Runs& runs, const Texts& values,
                                             const std::vector<analysis::Quantity>& quantities,
                                             const std::vector<std::size_t>& groups) {
  std::vector<analysis::TableEntry> entries;
  for (std::size_t i = 0; i < runs.size(); ++i)
    for (std::size_t k = 0; k < values.size(); ++k)
      entries.push_back({groups.empty() ? "" : std::to_string(groups[i]), values[k],
                         quantity_of(runs[i].file, quantities[k]),
                         analysis::outcome_of(runs[i].file.summary)});
  return entries;
}

// A missing layer or row gives a column of NaN, with a note.
void check_values(const Runs& runs, const std::vector<analysis::Quantity>& quantities,
                  const run::Notify& note) {
  for (const analysis::Quantity& one : quantities)
    if (one.group == "metrics" &&
        std::ranges::none_of(runs, [&](const auto& run) { return has_part(run.file, one); }))
      throw base::InputError({.key = one.which,
                              .what = "no result has this custom metric",
                              .allowed = "use one of those that Result.metrics lists"});
  if (runs.empty()) return;
  for (const base::Problem& problem : missing_values(quantities, runs)) note(to_string(problem));
  std::ranges::for_each(budget_notes(runs, quantities), note);
}

nb::dict keys_of_run(const KeyColumns& keys, std::size_t run) {
  nb::dict row;
  for (const KeyColumn& column : keys) row[nb::cast(column.key)] = column.values[run];
  return row;
}

nb::list rows_of_runs(const Runs& runs, const KeyColumns& keys,
                      std::span<const analysis::TableEntry> entries) {
  const std::size_t values = runs.empty() ? 0 : entries.size() / runs.size();
  nb::list rows;
  for (std::size_t i = 0; i < runs.size(); ++i) {
    const nb::dict row = keys_of_run(keys, i);
    for (const auto& entry : entries.subspan(i * values, values))
      row[nb::cast(entry.column)] = entry.value.value_or(results::kNone);
    row["status"] = status_of(runs[i].file.summary);
    rows.append(row);
  }
  return rows;
}

// A DataFrame has no place for "1 without a value", so such a cell has no mean.
void add_cells(const analysis::ResultTable& table, const std::vector<analysis::TableCell>& cells,
               const nb::dict& row) {
  for (std::size_t k = 0; k < cells.size(); ++k) {
    const auto entry = [&](const char* suffix) { return row[nb::cast(table.columns[k] + suffix)]; };
    const analysis::TableCell cell = cells[k].without == 0 ? cells[k] : analysis::TableCell();
    if (!cell.text.empty()) {
      entry("") = cell.text;
      continue;
    }
    entry("") = cell.mean.value_or(results::kNone);
    entry("_std") = cell.deviation.value_or(results::kNone);
    if (!table.baseline.empty()) {
      entry("_difference") = cell.difference ? cell.difference->mean : results::kNone;
      entry("_p") = cell.difference ? cell.difference->p.value_or(results::kNone) : results::kNone;
    }
    if (!table.shown.empty()) entry("_runs") = cells[k].runs + cells[k].without;
  }
  if (table.shown.empty()) row["runs"] = cells.front().runs + cells.front().without;
}

nb::list rows_of_groups(const KeyColumns& keys, std::span<const analysis::TableEntry> entries) {
  const analysis::ResultTable table = analysis::make_table("", entries);
  nb::list rows;
  for (const auto& [first, cells] : table.rows) {
    const nb::dict row = keys_of_run(keys, std::stoul(first));
    add_cells(table, cells, row);
    rows.append(row);
  }
  return rows;
}

/// Returns the text of `consim table`, and its rows by label. `options` are the keys for the rows
/// and the columns, the baseline and the format.
nb::tuple tabulated(const Texts& results, const Texts& values, const Texts& options,
                    const Texts& labels, nb::handle warn) {
  const run::TableRequest request{results,       options.at(0), options.at(1), values,
                                  options.at(2), options.at(3), labels};
  const run::RunTable made = tabulate(request, notes_to(warn));
  nb::dict rows;
  for (const auto& [label, cells] : made.table.rows) {
    const nb::dict row;
    add_cells(made.table, cells, row);
    rows[nb::cast(label)] = row;
  }
  return nb::make_tuple(formatted(made, request.format), rows);
}

/// Selects and averages runs with the code of `consim table`. Requires distinct `values`.
nb::dict data_frame(const Texts& given, Texts values, bool over_seeds) {
  Texts notes, paths, statuses, names;
  const auto note = [&](const std::string& text) { notes.push_back(text); };
  Texts read = values;
  read.emplace_back("test_accuracy");  // if the values are all keys
  const auto groups = analysis::groups_of(read);
  Runs runs = over_seeds ? run::read_runs(given, {}, note, run::ResultParts::kSeparate, groups)
                         : run::read_compared(given, note, groups);
  if (!over_seeds) note(numerics_note(runs));
  mark_tuned_at_border(runs, note);
  note(border_note(runs));
  KeyColumns keys = over_seeds ? group_columns(runs) : varied_columns(runs);
  std::erase_if(values, [&](const std::string& value) {
    if (!is_key_value(value, runs)) return false;
    if (std::ranges::count(keys, value, &KeyColumn::key) == 0)
      keys.push_back({value, key_values(runs, value)});
    return true;
  });
  if (values.empty()) values = {"test_accuracy"};
  const auto quantities = analysis::parse_quantities(values, compared_files(runs));
  check_values(runs, quantities, note);
  const auto entries =
      entries_of(runs, values, quantities,
                 over_seeds ? group_by(keys, runs, note) : std::vector<std::size_t>());
  std::erase(notes, "");
  for (const run::ComparedRun& one : runs) {
    paths.push_back(one.file.summary.path.string());
    statuses.push_back(status_of(one.file.summary));
  }
  for (const KeyColumn& column : keys) names.push_back(column.key);
  nb::dict table;
  table["rows"] = over_seeds ? rows_of_groups(keys, entries) : rows_of_runs(runs, keys, entries);
  table["keys"] = names;
  table["paths"] = paths;
  table["statuses"] = statuses;
  table["notes"] = notes;
  return table;
}

/// Returns the text and the JSON of `consim explain`.
nb::tuple explain(const std::string& path, bool what_if) {
  const results::ResultFile file = results::read_result(path, results::Contents::kWithoutEvents);
  const analysis::Explanation explanation = run::explain_run(file, what_if);
  return nb::make_tuple(to_text(explanation), to_json_text(explanation));
}

/// Returns the title of a built-in column's axis, and whether its ticks are in percent.
nb::tuple axis_title(const std::string& column) {
  const analysis::Quantity quantity{.column = column};
  return nb::make_tuple(title_of(quantity) + (is_bytes(quantity) ? " [B]" : ""),
                        is_fraction(quantity));
}

template <class... Rows>
nb::dict columns_of() {
  nb::dict all;
  const auto add = [&](const auto& table) {
    nb::list names;
    for (const auto& column : table.columns) names.append(std::string(column.name));
    all[nb::cast(std::string(table.group))] = names;
  };
  (add(results::table_of<Rows>()), ...);
  return all;
}

}  // namespace

void bind_results(nb::module_& module) {
  using namespace results;
  // Each table's columns in the order of docs/result-file.md; the files list them alphabetically.
  module.attr("columns") = columns_of<StepRow, EvaluationRow, PhaseRow, NodeRow, EventRow, LinkRow,
                                      PathRow, TimelineRow, ClientRow>();
  module.def("axis_title", &axis_title, "column"_a);
  module.def("data_frame", &data_frame, "paths"_a, "values"_a, "over_seeds"_a);
  module.def("tabulate", &tabulated, "results"_a, "values"_a, "options"_a, "labels"_a, "warn"_a);
  module.def(
      "notes", [](const std::string& path) { return texts_of(read_description(path).notes); },
      "path"_a);
  module.def("find_metric", &results::find_metric, "metrics"_a, "name"_a);
  module.def("explain", &explain, "path"_a, "what_if"_a);
  module.def("mixed_numerics", &run::mixed_numerics_in, "paths"_a);
  module.def(
      "clients_in",
      [](const std::string& scenario) {
        const description::Value keys = description::parse_document(scenario, "");
        const description::Value* found = find_value(keys, "cluster.clients");
        return found == nullptr ? 0 : std::get<std::int64_t>(found->data);
      },
      "scenario"_a);
  module.def("mode_of", &mode_of_column, "column"_a);
  module.def(
      "status", [](const std::string& path) { return status_of(read_summary(path)); }, "path"_a);
  module.def("repair", [](const std::string& path) { results::repair(path); });
  module.def("writer_lives", [](const std::string& path) { return writer_lives(path); }, "path"_a);
}

}  // namespace consim::python
