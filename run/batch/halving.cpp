#include "run/batch/halving.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <span>
#include <utility>

#include "base/errors.h"
#include "run/ending.h"
#include "scenarios/loading/stored.h"
#include "sim/results/reader.h"

namespace consim::run {
namespace {

using analysis::Quantity;
using scenarios::SweepPoint;
constexpr double kNoNumber = std::numeric_limits<double>::quiet_NaN();
constexpr double kInfinity = std::numeric_limits<double>::infinity();

void cut_after(results::ResultFile& file, std::int64_t step) {
  const auto is_later = [step](const auto& row) { return row.step > step; };
  std::erase_if(file.steps, is_later);
  std::erase_if(file.evaluations, is_later);
  std::erase_if(file.layer_rows, is_later);
  std::erase_if(file.node_evaluations, is_later);
  std::erase_if(file.metric_rows, is_later);
}

// Returns the result truncated to the fraction `until` of the steps, or all of it if the run ended
// earlier. Returns nullopt if the run hasn't reached that point.
std::optional<results::ResultFile> file_at(const PointReport& trial, double until) {
  if (trial.state.status == RunStatus::kNew || !std::filesystem::exists(trial.file))
    return std::nullopt;
  results::ResultFile file = results::read_result(trial.file, results::Contents::kWithoutEvents);
  std::optional<std::int64_t> pause;
  if (until < 1)
    pause = pause_step(until, file,
                       scenarios::stored_scenario(file.scenario, file.summary.path.string()));
  if (!pause && trial.state.status != RunStatus::kComplete) return std::nullopt;
  if (pause) cut_after(file, *pause);
  return file;
}

/// A candidate in the search, with one trial run per seed.
struct TriedValue {
  std::span<SweepPoint> points;
  std::span<const PointReport> tried;
  double sum = 0;   ///< metric summed over seeds; NaN if a run diverged
  double loss = 0;  ///< training loss summed over seeds; breaks ties
};

std::vector<TriedValue> values_of(std::span<SweepPoint> points,
                                  std::span<const PointReport> tried) {
  std::vector<TriedValue> values;
  for (std::size_t begin = 0, end = 0; begin < points.size(); begin = end) {
    while (end < points.size() && points[end].name_without_seed == points[begin].name_without_seed)
      ++end;
    values.push_back({points.subspan(begin, end - begin), tried.subspan(begin, end - begin)});
  }
  return values;
}

double number_in(const results::ResultFile& file, const Quantity& quantity) {
  const std::optional<double> found = analysis::quantity_of(file, quantity);
  if (!found)
    throw base::InputError(
        {.file = file.summary.path.string(),
         .key = "tune",
         .what = "this trial run has no " +
                 (quantity.group == "metrics" ? quantity.which : quantity.column),
         .allowed = "choose another metric with highest or lowest in [tune]"});
  return *found;
}

// Sums the metric and the loss at `until`. Returns false if a run hasn't reached that point.
bool measure(TriedValue& value, double until, const Quantity& quantity) {
  static const Quantity kLoss = analysis::parse_quantity("evaluations/train_loss");
  value.sum = value.loss = 0;
  for (const PointReport& one : value.tried) {
    if (one.state.status == RunStatus::kDiverged) {
      value.sum = kNoNumber;
      continue;
    }
    const std::optional<results::ResultFile> file = file_at(one, until);
    if (!file) return false;
    value.sum += number_in(*file, quantity);
    value.loss += analysis::quantity_of(*file, kLoss).value_or(kInfinity);
  }
  return true;
}

void keep_best(std::vector<TriedValue>& values, std::size_t count, bool highest) {
  std::erase_if(values, [](const TriedValue& value) { return std::isnan(value.sum); });
  if (values.size() <= count) return;
  const auto rank = [highest](const TriedValue& value) {
    return std::pair(highest ? -value.sum : value.sum, value.loss);
  };
  std::ranges::stable_sort(values, {}, rank);
  while (count < values.size() && rank(values[count]) == rank(values[count - 1])) ++count;
  values.erase(values.begin() + static_cast<std::ptrdiff_t>(count), values.end());
}

// Sets SweepPoint::until for the candidates of one search.
void set_goals_of(std::vector<TriedValue> values, const scenarios::Trials& trials,
                  const Quantity& quantity) {
  const std::size_t all = values.size();
  for (int stage = 0; !values.empty(); ++stage) {
    const double end = trials.halving.end_of(stage);
    for (const TriedValue& value : values)
      for (SweepPoint& point : value.points) point.until = end;
    if (end == 1) return;
    bool has_ended = true;
    for (TriedValue& value : values) has_ended = measure(value, end, quantity) && has_ended;
    if (!has_ended) return;
    keep_best(values, trials.halving.values_in(stage + 1, all), trials.highest);
  }
}

}  // namespace

double outcome(const PointReport& trial, double until, const Quantity& quantity) {
  const std::optional<results::ResultFile> file = file_at(trial, until);
  const bool counts = file && trial.state.status != RunStatus::kDiverged;
  return counts ? number_in(*file, quantity) : kNoNumber;
}

std::map<std::string, std::size_t> values_tried(const scenarios::Trials& trials) {
  std::map<std::string, std::size_t> counts;
  const std::string* last = nullptr;  // the seeds of a candidate are consecutive
  for (const SweepPoint& point : trials.points) {
    if (last == nullptr || *last != point.name_without_seed) ++counts[point.tunes];
    last = &point.name_without_seed;
  }
  return counts;
}

bool set_goals(scenarios::Trials& trials, const std::vector<PointReport>& tried) {
  if (!trials.halving.has_stages()) return false;
  const Quantity quantity = analysis::parse_quantity(trials.value);
  std::vector<double> before;
  for (const SweepPoint& point : trials.points) before.push_back(point.until);
  const std::span<SweepPoint> points = trials.points;
  for (std::size_t begin = 0, end = 0; begin < points.size(); begin = end) {
    while (end < points.size() && points[end].tunes == points[begin].tunes) ++end;
    set_goals_of(
        values_of(points.subspan(begin, end - begin), std::span(tried).subspan(begin, end - begin)),
        trials, quantity);
  }
  return !std::ranges::equal(before, trials.points, {}, {}, &SweepPoint::until);
}

}  // namespace consim::run
