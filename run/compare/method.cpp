#include "run/compare/method.h"

#include <algorithm>
#include <cmath>
#include <utility>
#include <variant>

#include "base/c_locale.h"
#include "base/joined.h"
#include "run/answers/answer_files.h"
#include "run/assembly/attack.h"
#include "scenarios/schema/scenario_schema.h"

namespace consim::run {
namespace {

using description::Affects;
using description::Table;
using scenarios::AlgorithmConfig;
using scenarios::Scenario;

constexpr std::int64_t kEvaluations = 20;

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

std::size_t stride_of(const Method& method, std::size_t hyperparameter) {
  std::size_t stride = 1;
  for (std::size_t later = hyperparameter + 1; later < method.tuned.size(); ++later)
    stride *= method.tuned[later].candidates.size();
  return stride;
}

}  // namespace

Coupling coupling_of(const Scenario& scenario) {
  bool depends_on_time = changes_key(scenario.cluster, Affects::kTrainingAndTime) ||
                         (is_omniscient(scenario) && !attacks_in_lock_step(scenario));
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

std::size_t Method::candidate(std::size_t variant, std::size_t hyperparameter) const {
  return variant / stride_of(*this, hyperparameter) % tuned[hyperparameter].candidates.size();
}

std::size_t Method::with(std::size_t variant, std::size_t hyperparameter, std::size_t other) const {
  const std::size_t stride = stride_of(*this, hyperparameter);
  return variant - stride * candidate(variant, hyperparameter) + stride * other;
}

std::size_t Method::first_variant() const {
  std::size_t variant = 0;
  for (std::size_t h = 0; h < tuned.size(); ++h) variant = with(variant, h, tuned[h].first);
  return variant;
}

void examine(Method& method) {
  const Coupling usual = coupling_of(method.scenario());
  for (Variant& variant : method.variants) {
    const Scenario& scenario = variant.scenario;
    variant.period = rule_of(algorithm_of(scenario, phases_run(scenario) - 1))->period();
    variant.coupling = method.is_built_in ? usual : coupling_of(scenario);
  }
}

std::int64_t Setting::steps() const {
  const std::int64_t accumulation = variant().accumulation;
  return std::max<std::int64_t>(1, (length + accumulation / 2) / accumulation);
}

std::string tuned_text(const Setting& setting) {
  std::vector<std::string> parts;
  for (const Hyperparameter& one : setting.method->tuned) {
    std::string name = one.name;
    std::ranges::replace(name, '_', ' ');
    parts.push_back(name + " " +
                    one.candidates[setting.method->candidate(setting.index, parts.size())]);
  }
  return base::joined(parts, ", ");
}

Setting timed_as(Setting setting) {
  const Method& method = *setting.method;
  for (std::size_t h = 0; h < method.tuned.size(); ++h)
    if (!method.tuned[h].affects_time)
      setting.index = method.with(setting.index, h, method.tuned[h].first);
  const Scenario& scenario = setting.variant().scenario;
  bool follows_rate = setting.variant().coupling == Coupling::kBoth;
  for (std::size_t i = 0; i < phases_run(scenario); ++i)
    follows_rate |= sim::is_users_own(algorithm_of(scenario, i).rule);
  return follows_rate ? setting : setting.with_rate(scenario.optimizer.learning_rate.peak);
}

std::vector<std::int64_t> evaluation_steps(const Setting& setting) {
  const std::int64_t last = setting.steps(), period = setting.variant().period;
  std::int64_t interval = (last + kEvaluations - 1) / kEvaluations;
  if (period > 1 && period <= 2 * interval) interval = (interval + period - 1) / period * period;
  std::vector<std::int64_t> steps;
  for (std::int64_t step = interval; step < last; step += interval) steps.push_back(step);
  steps.push_back(last);
  return steps;
}

Scenario stretched(const Setting& setting, const GivenLength& given) {
  const double factor = static_cast<double>(setting.length) / static_cast<double>(given.steps);
  const double rate = setting.rate;
  Scenario scenario = setting.variant().scenario;
  scenario.run.steps = setting.steps();
  scenario.run.epochs = scenario.run.rounds = scenario.run.evaluate_every_rounds = std::nullopt;
  sim::LearningRate& schedule = scenario.optimizer.learning_rate;
  // The start and the end of the schedule keep their ratios to its peak.
  for (double* level : {&schedule.warmup_from, &schedule.end})
    if (rate != schedule.peak) *level = base::rounded(*level * rate / schedule.peak, 6);
  schedule.peak = rate;
  schedule.warmup_epochs *= factor;
  if (schedule.warmup_steps)
    schedule.warmup_steps = std::llround(factor * static_cast<double>(*schedule.warmup_steps) /
                                         static_cast<double>(setting.variant().accumulation));
  const auto stretch = [&](AlgorithmConfig& algorithm) {
    if (auto* targets = std::get_if<sim::TargetSchedule>(&algorithm.control.by))
      for (double& epoch : targets->epochs) epoch *= factor;
    if (algorithm.mixing_scale.from_epoch) *algorithm.mixing_scale.from_epoch *= factor;
  };
  stretch(scenario.algorithm);
  for (scenarios::Phase& phase : scenario.phase) {
    if (phase.algorithm) stretch(*phase.algorithm);
    if (const auto epoch = std::exchange(phase.until_epoch, std::nullopt))
      phase.until = std::min(1.0, static_cast<double>(*epoch) * given.steps_per_epoch /
                                      static_cast<double>(given.steps));
  }
  return scenario;
}

}  // namespace consim::run
