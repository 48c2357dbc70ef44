#include "run/results/run_diff.h"

#include <fmt/format.h>

#include <algorithm>

#include "analysis/aligned_text.h"
#include "base/errors.h"
#include "base/printable.h"
#include "run/inputs/scenario_source.h"
#include "scenarios/loading/stored.h"
#include "sim/results/file_access.h"

namespace consim::run {
namespace {

scenarios::Scenario scenario_to_compare(const std::string& file, const Notify& note) {
  if (is_result_file(file))
    return scenarios::stored_scenario(results::read_description(file).scenario, file);
  if (scenarios::file_kind(file) == scenarios::FileKind::kSweep)
    base::refuse_file(file, "is a sweep, not a scenario", "expected a scenario or a result");
  std::vector<std::string> notes;
  scenarios::Scenario scenario = scenarios::load_scenario(file, {}, &notes);
  std::ranges::for_each(notes, note);
  return as_single_run(scenario);
}

// Each line has a name, followed by its value in each of the two runs.
std::string indented_pairs(std::vector<std::vector<std::string>> lines) {
  for (std::vector<std::string>& line : lines) {
    for (std::string& cell : line) cell = base::printable(cell);
    line.front().insert(0, "  ");
  }
  return aligned(lines, analysis::Side::kLeft);
}

std::string first_difference_text(const analysis::FirstDifference& found) {
  if (found.columns.empty())
    return fmt::format("{}: {} and {} rows, {} of them in both\n", found.group, found.first,
                       found.second, found.row);
  std::vector<std::vector<std::string>> lines;
  for (const auto& column : found.columns)
    lines.push_back({column.name, column.first, column.second});
  return fmt::format("{}: {} differs in\n", found.group, found.place) + indented_pairs(lines);
}

}  // namespace

RunDiff diff_runs(const std::string& first, const std::string& second, const Notify& note) {
  RunDiff diff{first, second};
  if (!is_result_file(first) || !is_result_file(second)) {
    const scenarios::Scenario one = scenario_to_compare(first, note);
    diff.keys = differences(one, scenario_to_compare(second, note));
    return diff;
  }
  const std::vector<ComparedRun> runs = read_compared({first, second}, note);
  const ComparedRun &a = runs.at(0), &b = runs.at(1);
  if (const std::string mixed = numerics_note(runs); !mixed.empty()) note(mixed);
  diff.keys = differences(a.scenario, b.scenario);
  diff.tables = analysis::first_differences(a.file, b.file);
  diff.same_trajectory =
      a.file.summary.totals.trajectory_hash == b.file.summary.totals.trajectory_hash;
  return diff;
}

std::string to_text(const RunDiff& diff) {
  std::vector<std::vector<std::string>> lines = {{"key", diff.first, diff.second}};
  for (const scenarios::Difference& one : diff.keys)
    lines.push_back({one.key, one.first, one.second});
  std::string text = diff.keys.empty() ? "The scenarios are the same.\n"
                                       : "The scenarios differ:\n" + indented_pairs(lines);
  for (const analysis::FirstDifference& found : diff.tables) text += first_difference_text(found);
  if (!diff.same_trajectory || !diff.tables.empty()) return text;
  return text + (*diff.same_trajectory
                     ? "The results are the same.\n"
                     : "All recorded rows are the same, but the trajectory hashes differ.\n");
}

}  // namespace consim::run
