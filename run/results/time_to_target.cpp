#include "run/results/time_to_target.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <limits>
#include <utility>

#include "analysis/aligned_text.h"

namespace consim::run {
namespace {

using analysis::Quantity;

// Returns whether every evaluation of a trained model has a value in the column.
bool has_values(const ComparedRun& run, const std::string& column) {
  const analysis::Course course =
      course_of(run.file, Quantity{.group = "evaluations", .column = column});
  for (std::size_t i = 0; i < course.values.size(); ++i)
    if (course.steps[i] > 0 && std::isnan(course.values[i])) return false;
  return !course.values.empty();
}

// Returns whether two runs that have `column` swap places. One that misses the target comes last.
bool changes_order(const std::vector<ComparedRun>& runs, const Quantity& value,
                   const Quantity& instead, const std::string& column) {
  struct Times {
    std::uint64_t seed;
    double given, other;
  };
  constexpr double kNever = std::numeric_limits<double>::infinity();
  std::vector<Times> all;
  for (const ComparedRun& run : runs)
    if (has_values(run, column))
      all.push_back({run.scenario.seed, quantity_of(run.file, value).value_or(kNever),
                     quantity_of(run.file, instead).value_or(kNever)});
  for (const Times& a : all)
    for (const Times& b : all)
      if (a.seed == b.seed && a.given < b.given && a.other > b.other) return true;
  return false;
}

}  // namespace

std::vector<std::string> time_to_target_notes(const std::vector<ComparedRun>& runs,
                                              const Quantity& value) {
  std::vector<std::string> notes;
  const auto lacks_average = [](const ComparedRun& run) { return run.file.cluster.average_ns < 0; };
  if (value.column == analysis::kTimeWithAverage && std::ranges::any_of(runs, lacks_average))
    notes.push_back(
        fmt::format("{}: no value for {} of {}; timing-only runs, scripts and earlier versions "
                    "don't record the "
                    "time of an average",
                    value.column, std::ranges::count_if(runs, lacks_average),
                    analysis::count_text(runs.size(), "run")));
  const auto* goal = value.within ? std::get_if<analysis::Goal>(&*value.within) : nullptr;
  const auto lacks_local = [&](const ComparedRun& run) { return !has_values(run, goal->column); };
  const results::Measure target =
      measure_of(Quantity{.column = goal != nullptr ? goal->column : ""});
  const bool is_local = target.samples == results::Samples::kLocalTest;
  if (is_local && target.score == results::Score::kFraction &&
      std::ranges::any_of(runs, lacks_local))
    notes.push_back(
        fmt::format("{}: some evaluations lack the local models, which may have reached the target "
                    "earlier; set "
                    "run.evaluate_local_models = \"always\"",
                    label_of(value)));
  if (goal == nullptr || value.column != "simulated_time" || goal->group == "steps" || is_local)
    return notes;
  Quantity averaged = value, local = value;
  averaged.group = "evaluations";
  averaged.column = analysis::kTimeWithAverage;
  if (changes_order(runs, value, averaged, averaged.column))
    notes.push_back(fmt::format(
        "{}: the order of the runs changes with the all-reduce that forms the averaged model; use "
        "{} instead of simulated_time",
        label_of(value), averaged.column));
  std::string& column = std::get<analysis::Goal>(*local.within).column;
  if (std::exchange(column, "local_test_accuracy_mean") == "test_accuracy" &&
      changes_order(runs, value, local, column))
    notes.push_back(fmt::format(
        "{}: the order of the runs changes if the nodes' own models have to reach the target; for "
        "that, use {} instead of test_accuracy",
        label_of(value), column));
  return notes;
}

}  // namespace consim::run
