#include "python/engine/results.h"

#include <nanobind/stl/string.h>
#include <nanobind/stl/vector.h>

#include <algorithm>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "analysis/quantity.h"
#include "base/errors.h"
#include "run/ending.h"
#include "run/numerics.h"
#include "scenarios/former_values.h"
#include "scenarios/load.h"
#include "sim/results/file_access.h"
#include "sim/results/reader.h"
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

// Returns the keys that a table shows. A key that only some scenarios have often follows from
// others, as a torus's rows do from its family; it is shown if it tells further scenarios apart.
// The names of custom rules and models are always shown, since their kinds are all just "given".
std::vector<std::string> differing_keys(const std::vector<std::string>& keys,
                                        const std::vector<scenarios::Scenario>& all) {
  std::vector<std::string> shown, partial;
  for (const std::string& key : keys) {
    std::set<std::string> found;
    for (const scenarios::Scenario& one : all) found.insert(scenarios::value_of(one, key));
    const bool is_own = key == "algorithm.name" || key == "workload.model.type";
    if (found.size() > 1)
      (found.contains(scenarios::kNotGiven) && !is_own ? partial : shown).push_back(key);
  }
  std::vector<std::string> rows(all.size());
  const auto add_column = [&](const std::string& key) {  // returns the number of distinct rows
    for (std::size_t i = 0; i < all.size(); ++i) rows[i] += scenarios::value_of(all[i], key) + '\n';
    return std::set(rows.begin(), rows.end()).size();
  };
  std::size_t distinct = 1;
  for (const std::string& key : shown) distinct = add_column(key);
  for (const std::string& key : partial)
    if (const std::size_t before = std::exchange(distinct, add_column(key)); distinct > before)
      shown.push_back(key);
  return shown;
}

/// Returns a dict per result: the keys in which the scenarios differ, then the requested values.
nb::list compare(const std::vector<std::string>& paths, const std::vector<std::string>& values) {
  std::vector<results::ResultFile> files;
  std::vector<scenarios::Scenario> all;
  std::vector<std::string> keys;
  std::set<std::string> known;
  scenarios::FormerValues former;
  base::AllProblems problems;
  for (const std::string& path : paths)
    problems.of([&] {
      results::ResultFile file = results::read_result(path, results::Contents::kWithoutEvents);
      all.push_back(scenarios::parse_scenario(file.scenario, {.file = path}));
      former.add(all.back().former_values);
      files.push_back(std::move(file));
      for (const std::string& key : scenarios::keys_of(all.back()))
        if (is_setting(key) && known.insert(key).second) keys.push_back(key);
    });
  problems.throw_if_any();
  analysis::ResultFiles pointers;
  for (const results::ResultFile& file : files) pointers.push_back(&file);
  const std::vector<analysis::Quantity> quantities = analysis::parse_quantities(values, pointers);
  for (const analysis::Quantity& one : quantities)
    if (one.group == "metrics" &&
        std::ranges::none_of(files, [&](const auto& file) { return has_part(file, one); }))
      throw base::InputError({.key = one.which, .what = "no result has this custom metric"});
  keys = differing_keys(keys, all);
  // A renamed key keeps its former column too, which existing scripts may read.
  for (const description::Spelling& one : scenarios::scenario_spellings())
    if (!one.is_value && std::ranges::count(keys, one.key) > 0 &&
        scenarios::value_of(all.front(), one.former_key()) != scenarios::kNotGiven)
      keys.push_back(one.former_key());
  nb::list rows;
  for (std::size_t i = 0; i < files.size(); ++i) {
    nb::dict row;
    for (const std::string& key : keys)
      row[nb::cast(key)] = former.respelled(key, scenarios::value_of(all[i], key));
    for (std::size_t k = 0; k < quantities.size(); ++k)
      row[nb::cast(values[k])] =
          nb::cast(analysis::quantity_of(files[i], quantities[k]).value_or(results::kNone));
    row["status"] = status_of(files[i].summary);
    rows.append(row);
  }
  return rows;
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
  module.attr("columns") = columns_of<StepRow, EvaluationRow, PhaseRow, NodeRow, EventRow>();
  module.def("compare", &compare, "paths"_a, "values"_a);
  module.def("mixed_numerics", &mixed_numerics, "paths"_a);
  module.def(
      "status", [](const std::string& path) { return status_of(read_summary(path)); }, "path"_a);
  module.def("writer_lives", [](const std::string& path) { return writer_lives(path); }, "path"_a);
}

}  // namespace consim::python
