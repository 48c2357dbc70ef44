#include "python/engine/results.h"

#include <nanobind/stl/string.h>
#include <nanobind/stl/vector.h>

#include <algorithm>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <map>
#include <span>
#include "analysis/explanation.h"
#include "analysis/quantity.h"
#include "analysis/result_table.h"
#include "base/errors.h"
#include "run/compare/compared_runs.h"
#include "run/ending.h"
#include "run/resume/numerics.h"
#include "run/timing/what_if.h"
#include "scenarios/config/former_values.h"
#include "scenarios/loading/load.h"
#include "sim/results/file_access.h"
#include "sim/results/notes.h"
#include "sim/results/reader.h"
#include "sim/results/repair.h"
#include "sim/results/schema.h"

namespace consim::python {
namespace {

using namespace nb::literals;

// Returns false for the keys that only name the run or its files.
bool is_setting(const std::string& key) { return key != "name" && !key.starts_with("output."); }

// Returns how a run ended, in the terms of `consim table`.
std::string status_of(const results::ResultSummary& summary) {
  if (run::is_paused(summary)) return "paused";
  const std::string outcome = analysis::outcome_of(summary);
  return outcome.empty() ? "complete" : outcome;
}

// Returns a warning if the results have different numerics. Skips unreadable and open files.
std::string mixed_numerics(const std::vector<std::string>& paths) {
  std::vector<results::ResultSummary> summaries;
  base::AllProblems ignored;
  for (const std::string& path : paths)
    ignored.of([&] {
      if (!results::writer_lives(path)) summaries.push_back(results::read_summary(path));
    });
  std::vector<const results::ResultSummary*> all;
  for (const results::ResultSummary& one : summaries) all.push_back(&one);
  return run::mixed_numerics(all);
}

using Runs = std::vector<run::ComparedRun>;
using Texts = std::vector<std::string>;

/// A scenario key, with its value in each run.
struct KeyColumn {
  std::string key;
  Texts values = {};
};
using KeyColumns = std::vector<KeyColumn>;

KeyColumn column_of(const std::string& key, const Runs& runs) {
  const scenarios::FormerValues former = former_values(runs);
  KeyColumn column{key};
  for (const run::ComparedRun& one : runs)
    column.values.push_back(former.respelled(key, scenarios::value_of(one.scenario, key)));
  return column;
}

// Returns the keys in which the scenarios differ, in the order of the manual.
Texts varied_settings(const Runs& runs) {
  std::set<std::string> varied;
  for (const run::ComparedRun& one : runs)
    for (const scenarios::Difference& other : differences(runs.front().scenario, one.scenario))
      if (is_setting(other.key)) varied.insert(other.key);
  Texts keys;
  for (const run::ComparedRun& one : runs)
    for (const std::string& key : scenarios::keys_of(one.scenario))
      if (varied.erase(key) > 0) keys.push_back(key);
  return keys;
}

// Returns the keys that a table shows. A key that only some scenarios have often follows from
// others, as a torus's rows do from its family; it is shown if it tells further scenarios apart.
// The names of custom rules and models are always shown, since their kinds are all just "given".
KeyColumns shown_keys(const Texts& keys, const Runs& runs) {
  KeyColumns shown, partial;
  for (const std::string& key : keys) {
    KeyColumn column = column_of(key, runs);
    const bool is_own = key == "algorithm.name" || key == "workload.model.type";
    const bool is_partial = std::ranges::count(column.values, scenarios::kNotGiven) > 0;
    (is_partial && !is_own ? partial : shown).push_back(std::move(column));
  }
  Texts rows(runs.size());
  const auto add_column = [&](const KeyColumn& column) {  // returns the number of distinct rows
    for (std::size_t i = 0; i < runs.size(); ++i) rows[i] += column.values[i] + '\n';
    return std::set(rows.begin(), rows.end()).size();
  };
  std::size_t distinct = 1;
  for (const KeyColumn& column : shown) distinct = add_column(column);
  for (const KeyColumn& column : partial)
    if (const std::size_t before = std::exchange(distinct, add_column(column)); distinct > before)
      shown.push_back(column);
  // A renamed key keeps its former column too, which existing scripts may read.
  for (const description::Spelling& one : scenarios::scenario_spellings())
    if (!one.is_value && std::ranges::count(shown, one.key, &KeyColumn::key) > 0 &&
        scenarios::value_of(runs.front().scenario, one.former_key()) != scenarios::kNotGiven)
      shown.push_back(column_of(one.former_key(), runs));
  return shown;
}

// A reference run's path often contains the seed. It is a setting if it differs for one seed.
bool is_varied_reference(const std::string& key, const KeyColumns& others, const Runs& runs) {
  if (!key.ends_with(".reference")) return false;
  const Texts paths = column_of(key, runs).values;
  std::map<Texts, std::string> first;
  for (std::size_t i = 0; i < runs.size(); ++i) {
    Texts rest = {std::to_string(runs[i].scenario.seed)};
    for (const KeyColumn& column : others) rest.push_back(column.values[i]);
    if (first.try_emplace(rest, paths[i]).first->second != paths[i]) return true;
  }
  return false;
}

// Returns what separates the groups of seeds. Like the command, this includes the numerics.
KeyColumns group_keys(const Runs& runs) {
  const Texts varied = varied_settings(runs);
  Texts keys = varied;
  std::erase_if(keys, [](auto& key) { return !run::is_config_key(key) || key.ends_with(".seed"); });
  KeyColumns shown = shown_keys(keys, runs);
  for (const std::string& key : varied)
    if (is_varied_reference(key, shown, runs)) shown.push_back(column_of(key, runs));
  KeyColumn numerics{"numerics"};
  for (const run::ComparedRun& one : runs)
    numerics.values.push_back(run::calculations_of(one.file.summary.attributes));
  const bool is_same = std::ranges::count(numerics.values, numerics.values[0]) == std::ssize(runs);
  if (!is_same && !numerics_note(runs).empty()) shown.push_back(numerics);
  return shown;
}

analysis::ResultFiles files_of(const Runs& runs) {
  analysis::ResultFiles files;
  for (const run::ComparedRun& one : runs) files.push_back(&one.file);
  return files;
}

// Returns an entry for each run and value. Its row is the index of the first run of its group.
std::vector<analysis::TableEntry> entries_of(const Runs& runs, const KeyColumns& keys,
                                             const Texts& values) {
  const analysis::ResultFiles files = files_of(runs);
  const std::vector<analysis::Quantity> quantities = analysis::parse_quantities(values, files);
  for (const analysis::Quantity& one : quantities)
    if (one.group == "metrics" &&
        std::ranges::none_of(files, [&](const auto* file) { return has_part(*file, one); }))
      throw base::InputError({.key = one.which, .what = "no result has this custom metric"});
  std::map<Texts, std::size_t> first;
  std::vector<analysis::TableEntry> entries;
  for (std::size_t i = 0; i < runs.size(); ++i) {
    Texts group;
    for (const KeyColumn& column : keys) group.push_back(column.values[i]);
    const std::string row = std::to_string(first.try_emplace(group, i).first->second);
    for (std::size_t k = 0; k < values.size(); ++k)
      entries.push_back({row, values[k], quantity_of(*files[i], quantities[k]),
                         analysis::outcome_of(files[i]->summary)});
  }
  return entries;
}

nb::dict keys_of_run(const KeyColumns& keys, std::size_t run) {
  nb::dict row;
  for (const KeyColumn& column : keys) row[nb::cast(column.key)] = column.values[run];
  return row;
}

nb::list rows_of_runs(const Runs& runs, const KeyColumns& keys, const Texts& values) {
  const std::vector<analysis::TableEntry> entries = entries_of(runs, keys, values);
  nb::list rows;
  for (std::size_t i = 0; i < runs.size(); ++i) {
    const nb::dict row = keys_of_run(keys, i);
    for (const auto& entry : std::span(entries).subspan(i * values.size(), values.size()))
      row[nb::cast(entry.column)] = entry.value.value_or(results::kNone);
    row["status"] = status_of(runs[i].file.summary);
    rows.append(row);
  }
  return rows;
}

// A DataFrame has no place for "1 without a value", so such a cell has no mean.
nb::list rows_of_groups(const Runs& runs, const KeyColumns& keys, const Texts& values) {
  const analysis::ResultTable table = analysis::make_table("", entries_of(runs, keys, values));
  nb::list rows;
  for (const auto& [first, cells] : table.rows) {
    const nb::dict row = keys_of_run(keys, std::stoul(first));
    for (std::size_t k = 0; k < cells.size(); ++k) {
      const analysis::TableCell cell = cells[k].without == 0 ? cells[k] : analysis::TableCell();
      row[nb::cast(table.columns[k])] = cell.mean.value_or(results::kNone);
      row[nb::cast(table.columns[k] + "_std")] = cell.deviation.value_or(results::kNone);
    }
    row["runs"] = cells.front().runs + cells.front().without;
    rows.append(row);
  }
  return rows;
}

/// Selects and averages runs with the code of `consim table`. Requires distinct `values`.
nb::dict compare(const Texts& given, const Texts& values, bool over_seeds) {
  Texts notes, paths, statuses, names;
  const auto note = [&](const std::string& text) { notes.push_back(text); };
  Runs runs = run::read_compared(given, note);
  if (over_seeds) std::ranges::for_each(drop_copies(runs), note);
  note(numerics_note(runs));
  mark_tuned_at_border(runs, note);
  note(border_note(runs));
  std::ranges::for_each(budget_notes(runs, analysis::parse_quantities(values, files_of(runs))),
                        note);
  std::erase(notes, "");
  for (const run::ComparedRun& one : runs) {
    paths.push_back(one.file.summary.path.string());
    statuses.push_back(status_of(one.file.summary));
  }
  const KeyColumns keys =
      over_seeds && !runs.empty() ? group_keys(runs) : shown_keys(varied_settings(runs), runs);
  for (const KeyColumn& column : keys) names.push_back(column.key);
  nb::dict table;
  table["rows"] = (over_seeds ? rows_of_groups : rows_of_runs)(runs, keys, values);
  table["keys"] = names;
  table["paths"] = paths;
  table["statuses"] = statuses;
  table["notes"] = notes;
  return table;
}

/// Returns the text and the JSON of `consim explain`.
nb::tuple explain(const std::string& path, bool what_if) {
  const results::ResultFile file = results::read_result(path, results::Contents::kWithoutEvents);
  analysis::Explanation explanation = analysis::explain(file);
  if (what_if) run::add_what_if(explanation, file);
  return nb::make_tuple(to_text(explanation), to_json_text(explanation));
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
  module.def("compare", &compare, "paths"_a, "values"_a, "over_seeds"_a);
  module.def(
      "add_notes", [](const std::string& path, const Texts& notes) { add_notes(path, notes); },
      "path"_a, "notes"_a);
  module.def("explain", &explain, "path"_a, "what_if"_a);
  module.def("mixed_numerics", &mixed_numerics, "paths"_a);
  module.def(
      "status", [](const std::string& path) { return status_of(read_summary(path)); }, "path"_a);
  module.def("repair", [](const std::string& path) { results::repair(path); });
  module.def("writer_lives", [](const std::string& path) { return writer_lives(path); }, "path"_a);
}

}  // namespace consim::python
