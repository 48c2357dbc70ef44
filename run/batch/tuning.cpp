#include "run/batch/tuning.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <nlohmann/json.hpp>

#include "analysis/quantity.h"
#include "base/c_locale.h"
#include "base/description/document.h"
#include "base/errors.h"
#include "base/files.h"
#include "base/option_names.h"
#include "run/batch/halving.h"
#include "run/batch/shared_folder.h"

namespace consim::run {
namespace {

namespace fs = std::filesystem;
using Json = nlohmann::ordered_json;
using scenarios::SweepPoint;

constexpr const char* kFile = "tuning.json";
constexpr std::size_t kMaxTuningBytes = std::size_t{1} << 26;
constexpr std::int64_t kTuningVersion = 2;  // version of an entry; version 1 had no "version"

// Selects the best of the candidates that were trained to the end.
void choose(Tuned& tuned, bool highest) {
  const auto counts = [](const Tuned::Tried& one) {
    return one.done == 1 && !std::isnan(one.mean);
  };
  for (std::size_t i = 0; i < tuned.tried.size(); ++i) {
    const Tuned::Tried &best = tuned.tried[tuned.best], &one = tuned.tried[i];
    if (!counts(one)) continue;
    if (!counts(best) || (highest ? one.mean > best.mean : one.mean < best.mean)) tuned.best = i;
  }
  if (!counts(tuned.tried[tuned.best]))
    throw base::InputError(
        {.key = "tune",
         .what = fmt::format("no trial run{} finished successfully",
                             tuned.name.empty() ? "" : " of " + tuned.name),
         .allowed = "add other values to tune.axes, such as smaller learning rates"});
}

// Returns the fraction of the steps at which the trial's metric is compared.
double part_done(const PointReport& trial, const SweepPoint& point) {
  return trial.state.status == RunStatus::kPaused ? point.until : 1;
}

bool is_known_during_run(const analysis::Quantity& quantity) {
  constexpr std::array kWithSteps = {"evaluations", "steps", "layers", "node_evaluations",
                                     "metrics"};
  const bool has_goal = quantity.within && std::holds_alternative<analysis::Goal>(*quantity.within);
  return !has_goal && std::ranges::contains(kWithSteps, quantity.group);
}

// The names that a script logs are known only once it has run.
bool runs_script(const scenarios::Trials& trials) {
  return !trials.points.empty() && trials.points.front().scenario.script.has_value();
}

analysis::Quantity ranked_quantity(const std::vector<PointReport>& points,
                                   const scenarios::Trials& trials) {
  if (!runs_script(trials)) return analysis::parse_quantity(trials.value);
  for (const PointReport& point : points) {
    if (point.state.status != RunStatus::kComplete) continue;
    const auto file = results::read_result(point.file, results::Contents::kWithoutEvents);
    return analysis::parse_quantity(trials.value, {&file});
  }
  return {};  // there is no trial to rank
}

bool is_entry(const Json& one) {
  return one.is_object() && one.contains("points") && one["points"].is_string() &&
         one.contains("at_border") && one["at_border"].is_array();
}

// Reads tuning.json, which has one entry per hyperparameter search.
Json read_tuning(const fs::path& file) {
  const base::CLocale neutral;
  Json list = Json::parse(base::read_text_file(file, kMaxTuningBytes), nullptr, false);
  // Check the version first, since entries of newer versions may have other keys.
  for (const Json& one : list)
    if (one.contains("version") && one["version"] > kTuningVersion)
      throw base::InputError(
          {.file = file.string(),
           .what = fmt::format("has version {}", one["version"].dump()),
           .allowed =
               fmt::format("this consim reads version {}, so use the newer consim that wrote it",
                           kTuningVersion)});
  if (!list.is_array() || !std::ranges::all_of(list, is_entry))
    throw base::InputError({.file = file.string(), .what = "isn't from consim batch"});
  return list;
}

Json to_json(const std::vector<Tuned>& tuned) {
  Json list = Json::array();
  for (const Tuned& one : tuned) {
    Json object, tried = Json::array();
    object["version"] = kTuningVersion;
    object["name"] = one.name;
    object["best"] = text_of(one.tried[one.best].values);
    object["points"] = one.tried[one.best].name;
    object["at_border"] = one.at_border();
    const bool has_stages =
        std::ranges::any_of(one.tried, [](const Tuned::Tried& value) { return value.done < 1; });
    for (const Tuned::Tried& value : one.tried) {
      tried.push_back({{"values", text_of(value.values)}, {"mean", value.mean}});  // NaN is null
      if (has_stages) tried.back()["done"] = value.done;
    }
    object["tried"] = tried;
    list.push_back(object);
  }
  return list;
}

}  // namespace

std::string text_of(const std::vector<description::Change>& values) {
  std::string text;
  for (const description::Change& change : values)
    text += fmt::format("{}{} = {}", text.empty() ? "" : ", ", change.key,
                        description::print_value(change.value));
  return text;
}

std::vector<std::string> Tuned::at_border() const {
  std::vector<std::string> keys;
  for (std::size_t k = 0; k < tried[best].values.size(); ++k) {
    std::vector<double> numbers;
    for (const Tried& one : tried)
      if (const auto number = as_number(one.values[k].value)) numbers.push_back(*number);
    const auto chosen = as_number(tried[best].values[k].value);
    if (!chosen || numbers.size() != tried.size()) continue;
    const auto [least, greatest] = std::ranges::minmax(numbers);
    if (least < greatest && (*chosen == least || *chosen == greatest))
      keys.push_back(tried[best].values[k].key);
  }
  return keys;
}

void require_number(const scenarios::Trials& trials) {
  if (trials.points.empty() || (runs_script(trials) && !trials.halving.has_stages())) return;
  try {
    const analysis::Quantity quantity = analysis::parse_quantity(trials.value);
    if (trials.halving.has_stages() && !is_known_during_run(quantity))
      throw base::InputError(
          base::Problem{.what = "isn't known before the end of a run",
                        .allowed = "halving compares unfinished runs, so use a column of "
                                   "evaluations or steps, without a goal"});
  } catch (const base::InputError& error) {
    std::vector<base::Problem> problems = error.problems();
    for (base::Problem& problem : problems) {
      problem.file = trials.place.file;
      problem.key = trials.highest ? "tune.highest" : "tune.lowest";
      problem.what = fmt::format("\"{}\": {}", trials.value, problem.what);
    }
    throw base::InputError(std::move(problems));
  }
  if (measure_of(analysis::parse_quantity(trials.value)).samples == results::Samples::kOther)
    return;
  for (const SweepPoint& point : trials.points) {
    const auto* workload = std::get_if<scenarios::NetworkWorkload>(&point.scenario.workload);
    if (point.scenario.script || (workload != nullptr && workload->validation_samples > 0))
      continue;
    base::Problem problem = trials.place;
    problem.what = workload != nullptr ? "trial runs would be compared on the test samples"
                                       : "a quadratic objective has no " + trials.value;
    problem.allowed = workload != nullptr
                          ? "add set = { workload.validation_samples = 1000 } to [tune]"
                          : "add lowest = \"train_loss\" to [tune]";
    throw base::InputError(problem);
  }
}

std::vector<Tuned> best_values(const std::vector<PointReport>& points,
                               const scenarios::Trials& trials) {
  const analysis::Quantity quantity = ranked_quantity(points, trials);
  std::vector<Tuned> all;
  for (std::size_t i = 0; i < points.size();) {
    const SweepPoint& first = trials.points[i];
    const std::size_t begin = i;
    double done = 1;
    for (; i < points.size() && trials.points[i].name_without_seed == first.name_without_seed; ++i)
      done = std::min(done, part_done(points[i], trials.points[i]));
    double sum = 0;
    for (std::size_t run = begin; run < i; ++run) sum += outcome(points[run], done, quantity);
    if (all.empty() || all.back().name != first.tunes)
      all.push_back({.name = first.tunes, .tried = {}});
    all.back().tried.push_back(
        {first.name_without_seed, first.tuned, sum / static_cast<double>(i - begin), done});
  }
  for (Tuned& one : all) choose(one, trials.highest);
  return all;
}

scenarios::Choices choices(const std::vector<Tuned>& tuned) {
  scenarios::Choices chosen;
  for (const Tuned& one : tuned) chosen.insert(one.tried[one.best].name);
  return chosen;
}

std::string tuning_json(const std::vector<Tuned>& tuned) { return to_json(tuned).dump(); }

void require_own_tuning(const fs::path& folder) {
  if (!fs::exists(folder / kFile)) return;
  try {
    read_tuning(folder / kFile);
  } catch (const base::InputError& error) {
    base::Problem problem = error.problems().front();
    problem.allowed = "move it away, or choose another " + base::spelled(base::kOutputDirOption);
    throw base::InputError(std::move(problem));
  }
}

void write_tuning(const std::vector<Tuned>& tuned, const fs::path& folder, bool is_part) {
  Json list = to_json(tuned);
  if (is_part && fs::exists(folder / kFile))
    for (const Json& other : read_tuning(folder / kFile))
      if (std::ranges::find(tuned, other["name"].get<std::string>(), &Tuned::name) == tuned.end())
        list.push_back(other);
  replace_file(folder / kFile, list.dump(2) + '\n');
}

std::vector<std::string> tuned_at_border(const fs::path& folder) {
  std::vector<std::string> names;
  if (!fs::exists(folder / kFile)) return names;
  for (const Json& one : read_tuning(folder / kFile))
    if (!one["at_border"].empty()) names.push_back(one["points"].get<std::string>());
  return names;
}

}  // namespace consim::run
