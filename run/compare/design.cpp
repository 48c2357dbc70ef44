#include "run/compare/design.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <utility>

#include "base/c_locale.h"
#include "base/description/document.h"
#include "base/errors.h"
#include "base/joined.h"
#include "run/answers/answer_files.h"
#include "run/compare/built_in.h"
#include "scenarios/loading/examples.h"
#include "scenarios/loading/load.h"
#include "scenarios/schema/sweep_schema.h"

namespace consim::run {
namespace {

using description::Table;
using scenarios::Scenario;

constexpr std::int64_t kMaxSearchSeeds = 250;
constexpr std::uint64_t kFirstFreshSeed = 1000;  // above the scenario's, as in a study
constexpr std::int64_t kUnusedSeed = 2'000'000'011;
constexpr int kRateDoublings = 6;

Scenario without_output(Scenario scenario) {
  scenario.output.path.reset();
  return scenario;
}

void sort_positive(const ComparisonOptions& options, const char* name,
                   std::vector<double>& values) {
  for (const double value : values)
    if (!(value > 0 && std::isfinite(value)))
      options.reject(name, fmt::format("found {}", value), "expected positive numbers");
  std::ranges::sort(values);
  values.erase(std::unique(values.begin(), values.end()), values.end());
}

void read_budget(ComparisonDesign& design) {
  const ComparisonOptions& options = design.options;
  if (!options.time.empty() && !options.traffic.empty())
    options.reject("traffic", "can't be combined with a budget of time", "expected one budget");
  design.time = base::parse_duration(options.time);
  design.traffic = base::parse_bytes(options.traffic);
  if (!options.time.empty() && design.time <= base::Duration{})
    options.reject("time", fmt::format("found \"{}\"", options.time),
                   "expected a positive duration with a unit, such as \"90 s\" or \"2 h\"");
  if (!options.traffic.empty() && design.traffic <= base::Bytes{})
    options.reject("traffic", fmt::format("found \"{}\"", options.traffic),
                   "expected a positive size with a unit, such as \"20 GB\"");
  if (design.has_budget() && (!options.lengths.empty() || options.complete))
    options.reject(options.complete ? "complete" : "lengths",
                   "has no meaning with a budget, which gives every method its length", "omit it");
}

// A scenario becomes the base of a sweep without arms.
void read_sweep_or_scenario(scenarios::SweepRequest& sweep) {
  const scenarios::NamedText source = scenarios::named_text(sweep.file.string());
  sweep.file = source.file;
  sweep.document = {description::parse_document(source.text, source.file.string()),
                    {source.file.string()}};
  if (find_value(sweep.document->root, "base") != nullptr) return;
  sweep.base = sweep.document;
  sweep.document->root.data = Table{{{"base", {source.file.filename().string(), {}}, {}}}};
}

// The arms' `tune` needs a table [tune], whose trials then are the variants.
void allow_tuning(description::Document& document) {
  const description::Value* arms = find_value(document.root, "arms");
  const auto* list = arms == nullptr ? nullptr : arms->get<description::Array>();
  const auto tunes = [](const description::Value& arm) {
    const description::Value* tune = find_value(arm, "tune");
    return tune != nullptr && !(tune->get<Table>() && tune->get<Table>()->entries.empty());
  };
  if (list == nullptr || std::ranges::none_of(*list, tunes)) return;
  Table tuning;
  tuning.set("seeds", {description::Array{{kUnusedSeed, {}}}, {}});
  document.root.get<Table>()->set("tune", {std::move(tuning), {}});
}

std::vector<Hyperparameter> hyperparameters_of(const scenarios::Arm& arm, const std::string& file) {
  std::vector<std::string> keys;
  for (const scenarios::Axis& axis : arm.tuned) keys.push_back(axis.key);
  std::vector<Hyperparameter> all;
  for (const scenarios::Axis& axis : arm.tuned) {
    if (scenarios::is_above(axis.key, "optimizer.learning_rate.peak"))
      base::refuse_file(
          file,
          fmt::format("the arm {} tunes {}, but a comparison tunes the learning rate itself",
                      arm.name, axis.key),
          "remove it; the option rates sets the candidates");
    Hyperparameter one{scenarios::short_keys(keys)[all.size()], {}, (axis.values.size() - 1) / 2};
    std::vector<double> numbers;
    for (const description::Value& value : axis.values) {
      one.candidates.push_back(print_value(value));
      if (const auto* real = value.get<double>()) numbers.push_back(*real);
      if (const auto* whole = value.get<std::int64_t>())
        numbers.push_back(static_cast<double>(*whole));
    }
    one.is_ordered =
        numbers.size() == axis.values.size() &&
        (std::ranges::is_sorted(numbers) || std::ranges::is_sorted(numbers, std::greater()));
    all.push_back(std::move(one));
  }
  return all;
}

// "diloco,outer_momentum=0.5" becomes "diloco, outer momentum 0.5".
std::string title_of_point(const scenarios::SweepPoint& point) {
  std::string title = point.arm;
  for (const char letter : point.tunes.substr(point.arm.size()))
    title += letter == ',' ? ", " : letter == '_' || letter == '=' ? " " : std::string(1, letter);
  return title;
}

Method method_of(const scenarios::SweepPoint& point,
                 const std::vector<scenarios::SweepPoint>& trials) {
  Method method{point.tunes, title_of_point(point), {}};
  method.arm = point.arm;
  for (const scenarios::SweepPoint& trial : trials)
    if (trial.tunes == point.tunes)
      method.variants.push_back({trial.name_without_seed, without_output(trial.scenario)});
  for (Variant& variant : method.variants) variant.scenario.seed = point.scenario.seed;
  if (method.variants.empty()) method.variants = {{point.name, without_output(point.scenario)}};
  return method;
}

bool has_method(const std::vector<Method>& methods, const std::string& name) {
  return std::ranges::count(methods, name, &Method::name) > 0;
}

}  // namespace

void check_method(const std::string& name, const Scenario& scenario, const Scenario& base) {
  const auto require = [&](bool holds, const char* key, const char* what, const char* allowed) {
    if (!holds)
      throw base::InputError(
          {.key = key, .what = fmt::format("{} (in {})", what, name), .allowed = allowed});
  };
  require(!scenario.script, "script", "a script sets its own length and learning rate",
          "expected a scenario with a workload; compare scripts with a sweep");
  require(!scenario.run.timing_only, "run.timing_only", "a comparison needs trained models",
          "set it to false");
  require(scenario.run.stop_when == sim::StopWhen{} && !scenario.run.end_after_phase,
          scenario.run.end_after_phase ? "run.end_after_phase" : "run.stop_when",
          "a comparison gives each run its whole schedule", "remove this key");
  const auto length = [](const scenarios::RunConfig& run) {
    return run.rounds ? std::tuple(run.rounds, run.rounds, run.rounds)
                      : std::tuple(run.rounds, run.steps, run.epochs);
  };
  require(length(scenario.run) == length(base.run), length_key(scenario.run),
          "the comparison chooses each method's length", "remove this key from the method");
  require(scenario.seed == base.seed, "seed", "all methods get the same seeds",
          "remove it from the methods and the axes, and use the option seeds");
  for (std::size_t i = 0; i < phases_run(scenario); ++i)
    require(!round_of(algorithm_of(scenario, i)).local_epochs, "algorithm.local_epochs",
            "a comparison counts lengths in steps", "expected a period instead");
  for (const scenarios::Phase& phase : scenario.phase)
    require(!phase.optimizer || !phase.optimizer->learning_rate, "phase.optimizer.learning_rate",
            "a comparison tunes one learning rate", "expected a learning_rate_factor instead");
}

GivenMethods load_methods(scenarios::SweepRequest sweep) {
  sweep.directory = ".";  // for the points' results, which aren't used
  if (!sweep.document) read_sweep_or_scenario(sweep);
  const std::string file = sweep.document->sources[0];
  if (find_value(sweep.document->root, "tune") != nullptr)
    base::refuse_file(file, "has a table [tune], but a comparison has its own search",
                      "remove it, and list other hyperparameters in each arm's tune");
  allow_tuning(*sweep.document);
  const scenarios::SweepText parsed = scenarios::parse_sweep(*sweep.document);
  const std::string base_file = (sweep.file.parent_path() / parsed.base).string();
  GivenMethods given{sweep.base ? sweep.base->sources[0] : base_file, {}, {}};
  const std::vector<scenarios::SweepPoint> points = scenarios::load_sweep(sweep, &given.notes);
  const std::vector<scenarios::SweepPoint> trials = scenarios::load_trials(sweep).points;
  for (const scenarios::SweepPoint& point : points) {
    if (point.name != point.name_without_seed && !point.name_without_seed.empty())
      base::refuse_file(file, "varies the seed, but a comparison chooses its own seeds",
                        "remove that axis, and use the option seeds");
    if (point.name_without_seed.empty()) continue;
    given.methods.emplace_back(method_of(point, trials)).tuned =
        hyperparameters_of(*std::ranges::find(parsed.arms, point.arm, &scenarios::Arm::name), file);
  }
  std::erase_if(sweep.document->root.get<Table>()->entries, [](const auto& one) {
    return one.key == "arms" || one.key == "axes" || one.key == "tune";
  });
  given.base = without_output(scenarios::load_sweep(sweep).front().scenario);
  return given;
}

std::vector<std::uint64_t> ComparisonDesign::search_seeds() const {
  return seeds_from(base.seed, options.seeds);
}

std::vector<std::uint64_t> ComparisonDesign::fresh_seeds(std::int64_t multiple) const {
  return seeds_from(base.seed + kFirstFreshSeed, multiple * options.seeds);
}

std::vector<std::int64_t> ComparisonDesign::lengths(const GivenLength& given) const {
  std::vector<std::int64_t> all;
  for (const double factor : options.lengths) {
    const std::int64_t length = std::llround(factor * static_cast<double>(given.steps));
    if (length > (all.empty() ? 0 : all.back())) all.push_back(length);
  }
  return all;
}

std::vector<double> ComparisonDesign::rates_of(const Method& method) const {
  if (!options.rates.empty()) return options.rates;
  std::vector<double> rates;
  for (int k = -kRateDoublings; k <= kRateDoublings; ++k)
    rates.push_back(
        base::rounded(std::ldexp(method.scenario().optimizer.learning_rate.peak, k), 4));
  return rates;
}

ComparisonDesign design_comparison(GivenMethods given, ComparisonOptions options) {
  if (options.seeds < 2 || options.seeds > kMaxSearchSeeds)
    options.reject("seeds", fmt::format("found {}", options.seeds),
                   fmt::format("expected a number of seeds from 2 to {}", kMaxSearchSeeds));
  options.defaults |= given.methods.empty();
  ComparisonDesign design{options, check_criterion(options, given.base), given.file, given.base,
                          std::move(given.methods)};
  design.notes = std::move(given.notes);
  read_budget(design);
  std::vector<double>& lengths = design.options.lengths;
  if (lengths.empty()) lengths = {0.6, 0.8, 1.25, 1.6, 2, 2.8, 4};
  lengths.push_back(1);
  sort_positive(options, "lengths", lengths);
  sort_positive(options, "rates", design.options.rates);
  std::vector<Method>& methods = design.methods;
  if (!has_method(methods, kDdpName) && (options.baseline == kDdpName || options.defaults))
    methods.push_back(plain_ddp(design.base));
  const auto baseline = std::ranges::find(methods, options.baseline, &Method::name);
  if (baseline == methods.end()) {
    std::vector<std::string> names;
    for (const Method& method : methods) names.push_back(method.name);
    if (!has_method(methods, kDdpName)) names.emplace_back(kDdpName);
    options.reject(
        "baseline", fmt::format("there is no method \"{}\"", options.baseline),
        "expected " + base::joined(names, " or ") + "; any other baseline must be an arm");
  }
  std::rotate(methods.begin(), baseline, baseline + 1);
  for (Method& method : methods) {
    for (const Variant& variant : method.variants)
      check_method(variant.name, variant.scenario, design.base);
    examine(method);
  }
  return design;
}

}  // namespace consim::run
