#include "run/compare/design.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <utility>
#include <variant>

#include "base/c_locale.h"
#include "base/description/document.h"
#include "base/errors.h"
#include "base/joined.h"
#include "run/answers/answer_files.h"
#include "run/assembly/phases.h"
#include "scenarios/loading/examples.h"
#include "scenarios/loading/load.h"
#include "scenarios/schema/scenario_schema.h"
#include "scenarios/schema/sweep_schema.h"

namespace consim::run {
namespace {

using description::Affects;
using description::Table;
using scenarios::AlgorithmConfig;
using scenarios::Scenario;

constexpr std::int64_t kMaxSearchSeeds = 250;
constexpr std::uint64_t kFirstFreshSeed = 1000;  // above the scenario's, as in a study
constexpr int kRateDoublings = 6;

Scenario without_output(Scenario scenario) {
  scenario.output.path.reset();
  return scenario;
}

const auto& kept_cluster_format() {
  static const auto kFormat = scenarios::cluster_format();
  return kFormat;
}

Table cluster_keys(const scenarios::ClusterConfig& cluster) {
  return std::get<Table>(kept_cluster_format().write(cluster).data);
}

bool changes_entry(const Table& table, const Table& defaults, Affects affects) {
  return std::ranges::any_of(table.entries, [&](const description::Entry& own) {
    const description::Entry* usual = defaults.find(own.key);
    if (usual == nullptr) return own.affects == affects;
    const Table *inner = own.value.get<Table>(), *usual_inner = usual->value.get<Table>();
    if (own.affects == Affects::kTrainingAndTime && inner != nullptr && usual_inner != nullptr)
      return changes_entry(*inner, *usual_inner, affects);
    return own.affects == affects && print_value(own.value) != print_value(usual->value);
  });
}

Coupling coupling_of(const Scenario& scenario) {
  bool depends_on_time = changes_key(scenario.cluster, Affects::kTrainingAndTime);
  for (std::size_t i = 0; i < phases_run(scenario); ++i) {
    const AlgorithmConfig& algorithm = algorithm_of(scenario, i);
    sim::Variables variables;
    const auto rule = scenarios::make_rule(algorithm, variables);
    if (!algorithm.control.none() || variables.conditional().size() > 0 ||
        std::holds_alternative<sim::ByEvents>(rule->mixing()))
      return Coupling::kBoth;
    depends_on_time |= sim::is_asynchronous(rule->mixing()) || algorithm.quorum < 1;
  }
  return depends_on_time ? Coupling::kLearningOnTime : Coupling::kNone;
}

void check_method(const Method& method, const Scenario& base) {
  const Scenario& scenario = method.scenario;
  const auto require = [&](bool holds, const char* key, const char* what, const char* allowed) {
    if (!holds)
      throw base::InputError(
          {.key = key, .what = fmt::format("{} (in {})", what, method.name), .allowed = allowed});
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

// The first phase of `after_ddp` is the scenario's own, or else ends at its first decay.
Method built_in(const Scenario& base, std::string name, const AlgorithmConfig& algorithm,
                bool after_ddp = false) {
  Scenario scenario = base;
  scenario.algorithm = algorithm;
  for (scenarios::Phase& phase : scenario.phase) phase.algorithm.reset();
  scenario.optimizer.clip_after_average.reset();
  if (!after_ddp) return {.name = std::move(name), .scenario = scenario, .is_built_in = true};
  const std::vector<double>& decays = base.optimizer.learning_rate.decay_at;
  if (scenario.phase.size() < 2) {
    scenario.phase.resize(1);
    scenario.phase.push_back(scenario.phase.front());
    scenario.phase[0].until = decays.empty() ? 0.5 : decays.front();
    scenario.phase[1].until = 1.0;
    for (scenarios::Phase& phase : scenario.phase) phase.until_epoch.reset();
  }
  scenario.phase[0].algorithm = AlgorithmConfig{.rule = sim::Centralized::Config{}};
  return {.name = "ddp-then-" + name, .scenario = scenario, .is_built_in = true};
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

bool has_method(const std::vector<Method>& methods, const std::string& name) {
  return std::ranges::count(methods, name, &Method::name) > 0;
}

}  // namespace

bool changes_key(const scenarios::ClusterConfig& cluster, Affects affects) {
  return changes_entry(cluster_keys(cluster), cluster_keys({}), affects);
}

scenarios::ClusterConfig any_cluster(const scenarios::ClusterConfig& real) {
  Table keys = cluster_keys(real);
  std::erase_if(keys.entries, [](const auto& key) { return key.affects != Affects::kTraining; });
  description::Report report({"cluster"});
  description::Reading reading{report, {}};
  scenarios::ClusterConfig cluster;
  kept_cluster_format().read(as_given({std::move(keys), {}}), {reading, ""}, cluster);
  report.throw_if_any();
  return cluster;
}

GivenMethods load_methods(scenarios::SweepRequest sweep) {
  sweep.directory = ".";  // for the points' results, which aren't used
  if (!sweep.document) read_sweep_or_scenario(sweep);
  const std::string file = sweep.document->sources[0];
  const scenarios::SweepText parsed = scenarios::parse_sweep(*sweep.document);
  if (parsed.tuning)
    base::refuse_file(file, "has a table [tune], but a comparison tunes the learning rate itself",
                      "remove it; to try other hyperparameters, give an arm axes");
  const std::string base_file = (sweep.file.parent_path() / parsed.base).string();
  GivenMethods given{sweep.base ? sweep.base->sources[0] : base_file, {}, {}};
  for (const scenarios::SweepPoint& point : scenarios::load_sweep(sweep, &given.notes)) {
    if (point.name != point.name_without_seed && !point.name_without_seed.empty())
      base::refuse_file(file, "varies the seed, but a comparison chooses its own seeds",
                        "remove that axis, and use the option seeds");
    if (!point.name_without_seed.empty())
      given.methods.push_back(
          {.name = point.name, .scenario = without_output(point.scenario), .arm = point.arm});
  }
  std::erase_if(sweep.document->root.get<Table>()->entries,
                [](const auto& one) { return one.key == "arms" || one.key == "axes"; });
  given.base = without_output(scenarios::load_sweep(sweep).front().scenario);
  return given;
}

std::vector<std::uint64_t> ComparisonDesign::search_seeds() const {
  return seeds_from(base.seed, options.seeds);
}

std::vector<std::uint64_t> ComparisonDesign::fresh_seeds() const {
  return seeds_from(base.seed + kFirstFreshSeed, 2 * options.seeds);
}

std::vector<double> ComparisonDesign::rates_of(const Method& method) const {
  if (!options.rates.empty()) return options.rates;
  std::vector<double> rates;
  for (int k = -kRateDoublings; k <= kRateDoublings; ++k)
    rates.push_back(base::rounded(std::ldexp(method.scenario.optimizer.learning_rate.peak, k), 4));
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
    methods.push_back(built_in(design.base, kDdpName, {sim::Centralized::Config{}}));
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
    check_method(method, design.base);
    method.coupling = coupling_of(method.scenario);
  }
  return design;
}

namespace {

std::vector<Method> default_methods(const ComparisonDesign& design, const GivenLength& length,
                                    double ratio, std::vector<std::string>& notes) {
  // The period is the first power of 4 at which averaging adds at most a tenth to the time.
  int period = 4;
  while (ratio > 0.1 * period && 8 * period <= length.steps) period *= 4;
  Scenario base = design.base;
  std::vector<Method> all;
  if (!std::holds_alternative<sim::Centralized::Config>(base.algorithm.rule) || !base.phase.empty())
    all.push_back({base.phase.empty() ? sim::rule_name(base.algorithm.rule) : "scenario", base});
  const auto add = [&](const std::string& name, const sim::RuleConfig& rule) {
    for (const bool after_ddp : {false, true})
      all.push_back(built_in(base, name, {rule}, after_ddp));
  };
  for (const int steps : {period / 4, period})
    if (steps > 1)
      add(fmt::format("local-{}", steps), sim::LocalSgd::Config{.period = steps, .exact = true});
  add(fmt::format("diloco-{}", period), sim::DiLoCo::Config{.period = period});
  base.topology = topologies::parse_topology_spec(
      fmt::format("one_peer_exponential:n={}", nodes(base.topology)));
  for (scenarios::Phase& phase : base.phase) phase.topology.reset();
  add("gossip", sim::Dsgd::Config{sim::Order::kCombineThenAdapt});
  std::erase_if(all, [&](Method& method) {
    if (has_method(design.methods, method.name)) return true;
    try {
      check_method(method, design.base);
      check_gossip(read_keys(all_keys(method.scenario)));
      method.coupling = coupling_of(method.scenario);
      return false;
    } catch (const base::InputError& error) {
      const base::Problem& problem = error.problems().front();
      notes.push_back(
          fmt::format("{} wasn't tried ({}: {})", method.name, problem.key, problem.what));
      return true;
    }
  });
  return all;
}

void note_other_problem(const Method& method, const Method& baseline,
                        std::vector<std::string>& notes) {
  std::vector<std::string> keys;
  for (const scenarios::Difference& one : differences(baseline.scenario, method.scenario))
    if (one.key.starts_with("workload.") || one.key.starts_with("cluster.") ||
        one.key == "topology.nodes")
      keys.push_back(one.key);
  if (!keys.empty())
    notes.push_back(
        fmt::format("{} has another workload or cluster than the baseline: it differs in {}",
                    method.name, listed(keys)));
}

}  // namespace

ComparisonDesign with_all_methods(ComparisonDesign design, const GivenLength& length,
                                  double ratio) {
  if (design.options.defaults)
    design.methods.append_range(default_methods(design, length, ratio, design.notes));
  for (const Method& method : design.methods)
    note_other_problem(method, design.methods.front(), design.notes);
  return design;
}

Scenario stretched(const Method& method, const GivenLength& length, std::int64_t steps,
                   double rate) {
  const double factor = static_cast<double>(steps) / static_cast<double>(length.steps);
  Scenario scenario = method.scenario;
  scenario.name = method.name;
  scenario.run.steps = steps;
  scenario.run.epochs = scenario.run.rounds = scenario.run.evaluate_every_rounds = std::nullopt;
  sim::LearningRate& schedule = scenario.optimizer.learning_rate;
  // The start and the end of the schedule keep their ratios to its peak.
  for (double* level : {&schedule.warmup_from, &schedule.end})
    if (rate != schedule.peak) *level = base::rounded(*level * rate / schedule.peak, 6);
  schedule.peak = rate;
  schedule.warmup_epochs *= factor;
  if (schedule.warmup_steps)
    schedule.warmup_steps = std::llround(factor * static_cast<double>(*schedule.warmup_steps));
  const auto stretch = [&](AlgorithmConfig& algorithm) {
    if (auto* targets = std::get_if<sim::TargetSchedule>(&algorithm.control.by))
      for (double& epoch : targets->epochs) epoch *= factor;
    if (algorithm.mixing_scale.from_epoch) *algorithm.mixing_scale.from_epoch *= factor;
  };
  stretch(scenario.algorithm);
  for (scenarios::Phase& phase : scenario.phase) {
    if (phase.algorithm) stretch(*phase.algorithm);
    if (const auto epoch = std::exchange(phase.until_epoch, std::nullopt))
      phase.until = std::min(1.0, static_cast<double>(*epoch) * length.steps_per_epoch /
                                      static_cast<double>(length.steps));
  }
  return scenario;
}

}  // namespace consim::run
