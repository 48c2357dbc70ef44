#include "run/study/design.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <functional>
#include <utility>

#include "base/errors.h"
#include "run/answers/answer_files.h"
#include "run/assembly/phases.h"
#include "scenarios/loading/load.h"
#include "scenarios/schema/secrets.h"

namespace consim::run {
namespace {

using scenarios::AlgorithmConfig;
using scenarios::Scenario;

void require_fractions(const StudyOptions& options, const char* name,
                       const std::vector<double>& values) {
  for (const double value : values) {
    if (!(0 < value && value < 1))
      options.reject(name, fmt::format("found {}", value),
                     "expected numbers above 0 and below 1, such as 0.25");
    if (std::ranges::count(values, value) > 1)
      options.reject(name, fmt::format("{} appears twice", value), "expected distinct numbers");
  }
}

[[noreturn]] void reject_scenario(std::string key, std::string what, std::string allowed) {
  throw base::InputError(
      {.key = std::move(key), .what = std::move(what), .allowed = std::move(allowed)});
}

void require_whole_training(const Scenario& scenario) {
  if (scenario.script)
    reject_scenario("script", "a script has its own communication, which a study can't control",
                    "expected a scenario with a workload and a gossip algorithm");
  if (scenario.run.timing_only)
    reject_scenario("run.timing_only",
                    "a run that doesn't train has no consensus distance to study",
                    "set it to false");
  if (scenario.run.stop_when != sim::StopWhen{} || scenario.run.end_after_phase)
    reject_scenario(scenario.run.end_after_phase ? "run.end_after_phase" : "run.stop_when",
                    "a study compares runs of the same, full length", "remove this key");
  if (nodes(scenario.topology) == 1)
    reject_scenario("topology.nodes", "a single node has no consensus distance to study",
                    "expected at least 2 nodes");
}

bool averages_in_one_round(const topologies::MixingSequence& mixing) {
  if (!mixing.fixed()) return false;
  const topologies::MixingMatrix& w = mixing.at(0);
  const auto is_uniform = [&](const topologies::MixingWeight& entry) {
    return std::abs(entry.weight * w.nodes() - 1) < 1e-6;
  };
  for (int i = 0; i < w.nodes(); ++i)
    if (std::ssize(w.row(i)) != w.nodes() || !std::ranges::all_of(w.row(i), is_uniform))
      return false;
  return true;
}

// Returns why the consensus distance of a phase can't be varied, if that is so.
std::optional<base::Problem> obstacle_in(const Scenario& scenario, std::size_t phase,
                                         const topologies::Topology& topology) {
  const AlgorithmConfig& algorithm = algorithm_of(scenario, phase);
  const auto of_algorithm = [&](const char* cause) {
    return base::Problem{
        .key = algorithm_key(scenario, phase) + ".kind",
        .what = fmt::format("\"{}\" {}, so a study can't vary its consensus distance",
                            sim::rule_name(algorithm.rule), cause),
        .allowed = "expected a synchronous gossip algorithm, such as \"dsgd\""};
  };
  if (sim::is_asynchronous(sim::rule_of(algorithm.rule)->mixing()))
    return of_algorithm("is asynchronous");
  if (!sim::last_gossip(algorithm.rule)) return of_algorithm("takes only exact averages");
  if (sim::has_fixed_exchanges(algorithm.rule))
    return of_algorithm("has a fixed communication pattern");
  const bool is_own = phase < scenario.phase.size() && scenario.phase[phase].topology;
  const std::string key = is_own ? fmt::format("phase.{}.topology", phase) : "topology";
  if (algorithm.mixing_scale == sim::MixingScale{} && averages_in_one_round(topology.mixing))
    return base::Problem{
        .key = key,
        .what = "one gossip round averages exactly, so there is no consensus distance to vary",
        .allowed = "expected a sparser graph, such as a ring"};
  if (topology.mixing.period() > 0 && !topologies::check_mixing(topology).rooted)
    return base::Problem{.key = key,
                         .what = "isn't connected, so more gossip can't bring the nodes together",
                         .allowed = "expected a connected graph"};
  return std::nullopt;
}

// Returns the scenario's phases, or else new ones.
std::vector<scenarios::Phase> phases_of(const Scenario& scenario, const StudyOptions& options) {
  if (!scenario.phase.empty() && !options.boundaries.empty())
    options.reject("boundaries", "the scenario has its own [[phase]] tables",
                   "remove these tables, or omit the boundaries");
  if (!scenario.phase.empty()) return scenario.phase;
  std::vector<double> ends =
      options.boundaries.empty() ? scenario.optimizer.learning_rate.decay_at : options.boundaries;
  std::ranges::sort(ends);
  ends.push_back(1);
  std::optional<std::int64_t> steps = scenario.run.steps;
  if (const auto epoch = steps_per_epoch(scenario); epoch && !steps)
    steps = *epoch * scenario.run.epochs.value_or(1);
  std::vector<scenarios::Phase> phases(ends.size());
  for (std::size_t i = 0; i < ends.size(); ++i) {
    phases[i].until = ends[i];
    const sim::RunLength length{.steps = steps.value_or(1)};
    if (steps && i > 0 && length.step_at(ends[i]) == length.step_at(ends[i - 1]))
      options.reject("boundaries",
                     fmt::format("the phase from {} to {} has none of the run's {} steps",
                                 ends[i - 1], ends[i], *steps),
                     "expected boundaries that are further apart");
  }
  return phases;
}

// Returns the algorithm of the baseline, for a phase with this one.
AlgorithmConfig exact_version(AlgorithmConfig algorithm) {
  if (std::holds_alternative<sim::Dsgd::Config>(algorithm.rule) ||
      !sim::last_gossip(algorithm.rule) || sim::has_fixed_exchanges(algorithm.rule)) {
    if (round_of(algorithm).local_epochs)
      throw base::InputError({.key = "algorithm.local_epochs",
                              .what = "the study's baseline is an all-reduce in every step",
                              .allowed = "expected a period instead"});
    return {.rule = sim::Centralized::Config{sim::Centralized::Average::kParameters}};
  }
  algorithm.control = {.by = sim::TargetDistance{0}};
  algorithm.gossip_rounds = 1;
  algorithm.mixing_scale = {};
  return algorithm;
}

// Selects the requested phases, or by default all that can be varied.
void select_phases(const Scenario& scenario, StudyDesign& design) {
  const std::vector<std::int64_t>& wanted = design.options.phases;
  const std::size_t count = design.baseline.phase.size();
  for (const std::int64_t phase : wanted)
    if (phase < 0 || std::cmp_greater_equal(phase, count))
      design.options.reject(
          "phases", fmt::format("there is no phase {}", phase),
          count == 1
              ? fmt::format(
                    "expected 0, since the run has one phase; to divide it, pass {}boundaries",
                    design.options.prefix)
              : fmt::format("expected 0 to {}", count - 1));
  const std::vector<SharedTopology> topologies = make_topologies(scenario);
  base::AllProblems obstacles;
  for (std::size_t i = 0; i < count; ++i) {
    if (!wanted.empty() && std::ranges::count(wanted, static_cast<std::int64_t>(i)) == 0) continue;
    const std::size_t own = scenario.phase.empty() ? 0 : i;
    if (const auto obstacle = obstacle_in(scenario, own, *topologies[own])) {
      obstacles.add(*obstacle);
      design.notes.push_back(
          fmt::format("phase {} uses all-reduce in all runs: {}", i, obstacle->what));
      continue;
    }
    StudiedPhase& phase = design.phases.emplace_back(
        StudiedPhase{i, algorithm_of(scenario, own), control_of(scenario, own)});
    phase.gossip.control = {};
  }
  if (design.phases.empty() || !wanted.empty()) obstacles.throw_if_any();
}

Scenario with_gossip(Scenario scenario, const StudiedPhase& phase,
                     const decltype(sim::Control::by)& target) {
  AlgorithmConfig& algorithm = scenario.phase[phase.index].algorithm.emplace(phase.gossip);
  if (std::holds_alternative<sim::NoControl>(target)) return scenario;
  algorithm.control = phase.control;
  algorithm.control.by = target;
  return scenario;
}

// Runs the checks of a controlled arm, so that no run starts if one would be rejected.
void check_arms(const StudyDesign& design) {
  Scenario all = design.baseline;
  for (const StudiedPhase& phase : design.phases)
    all = with_gossip(std::move(all), phase, sim::TargetDistance{1});
  try {
    read_keys(all_keys(all));
    check_gossip(all);
  } catch (const base::InputError& error) {
    std::vector<base::Problem> problems;
    for (const base::Problem& one : error.problems()) {
      const std::size_t table = one.key.starts_with("phase.") ? one.key.find("algorithm") : 0;
      const base::Problem problem{.key = one.key.substr(table == std::string::npos ? 0 : table),
                                  .what = "the study's runs would have " + one.what,
                                  .allowed = one.allowed};
      if (std::ranges::count(problems, problem) == 0) problems.push_back(problem);
    }
    throw base::InputError(std::move(problems));
  }
}

void add_notes(const StudySubject& subject, StudyDesign& design) {
  design.notes.insert(design.notes.end(), subject.notes.begin(), subject.notes.end());
  const auto is_controlled = [](const StudiedPhase& phase) { return !phase.control.none(); };
  if (std::ranges::any_of(design.phases, is_controlled))
    design.notes.emplace_back(
        "the study replaces the scenario's consensus control, and keeps its estimator and "
        "max_rounds");
  if (design.baseline.phase.size() == 1 && subject.scenario.phase.empty())
    design.notes.push_back(
        fmt::format("the study has one phase, since it finds decays only in "
                    "optimizer.learning_rate.decay_at; to divide it, pass {}boundaries",
                    design.options.prefix));
}

// Returns the baseline as a user would run it.
Scenario without_restarts(Scenario baseline) {
  for (scenarios::Phase& phase : baseline.phase) phase.algorithm = exact_version(*phase.algorithm);
  return baseline;
}

// Returns an arm that has the algorithms of this scenario, and any `values` of the key `axis`.
description::Value arm_of(const StudyDesign& design, const std::string& name,
                          const Scenario& scenario, const std::string& axis = {},
                          const std::vector<double>& values = {}) {
  const description::Value keys{all_keys(without_secrets(scenario)), {}};
  description::Table set, axes;
  for (std::size_t i = 0; i < scenario.phase.size(); ++i)
    if (const std::string key = fmt::format("phase.{}.algorithm", i);
        scenario.phase[i] != design.baseline.phase[i])
      set.set(key, *find_value(keys, key));
  description::Array list;
  for (const double value : values) list.emplace_back().data = value;
  if (!list.empty()) axes.set(axis, {std::move(list), {}});
  return arm_table(name, std::move(set), std::move(axes));
}

// The learning rate is an axis, so that each one has its own result files.
description::Value ddp_table(const StudyDesign& design) {
  const std::optional<double> rate = design.options.ddp_learning_rate;
  return arm_of(design, design.ddp_arm, scheduled(design, without_gossip(design, true)),
                "optimizer.learning_rate.peak", rate ? std::vector{*rate} : std::vector<double>());
}

void check_ddp_learning_rate(const Scenario& scenario, const StudyOptions& options) {
  if (!options.ddp_learning_rate) return;
  const char* name = options.prefix.empty() ? "ddp_learning_rate" : "ddp-learning-rate";
  if (const double rate = *options.ddp_learning_rate; !(rate > 0 && std::isfinite(rate)))
    options.reject(name, fmt::format("found {}", rate), "expected a positive number");
  for (const scenarios::Phase& phase : scenario.phase)
    if (phase.optimizer && phase.optimizer->learning_rate)
      options.reject(name, "wouldn't apply to the phases that have their own learning rate",
                     "give these phases a learning_rate_factor instead");
}

std::vector<std::string> ddp_differences(const StudyDesign& design) {
  const scenarios::OptimizerConfig& optimizer = design.baseline.optimizer;
  std::vector<std::string> causes;
  if (std::ranges::any_of(design.baseline.phase,
                          [](const auto& one) { return !one.algorithm->control.none(); }))
    causes.emplace_back("the algorithm's own update rule");
  if (design.options.has_own_optimizer || !std::holds_alternative<sim::Sgd>(optimizer.rule))
    causes.emplace_back("the nodes' separate optimizers");
  if (optimizer.clip_norm > 0) causes.emplace_back("the clipping of each node's own gradient");
  if (const auto rate = design.options.ddp_learning_rate)
    causes.push_back(fmt::format("DDP's own learning rate of {}", *rate));
  return causes;
}

}  // namespace

StudySubject load_study_subject(const scenarios::NamedText& source,
                                const std::vector<std::string>& overrides) {
  const std::string file = source.file.string();
  const description::Value written = description::parse_document(source.text, file);
  if (find_value(written, "base") != nullptr && find_value(written, "topology") == nullptr)
    base::refuse_file(file, "is a sweep, not a scenario",
                      "a study derives its own sweep, so pass the base scenario of this one");
  std::vector<std::string> notes;
  return {
      file,
      scenarios::parse_scenario(source.text, {file, source.file.parent_path()}, overrides, &notes),
      notes};
}

std::vector<std::uint64_t> StudyDesign::seeds(std::uint64_t offset) const {
  return seeds_from(baseline.seed + offset, options.seeds);
}

bool StudyDesign::has_ddp_phases() const {
  return baseline.optimizer.clip_norm == 0 && !options.ddp_learning_rate;
}

bool add_ddp_arm(StudyDesign& design, base::Bytes message) {
  const scenarios::NetworkConfig& network = design.baseline.cluster.network;
  const bool has_buckets = network.bucket ? network.bucket->count > 0
                                          : !network.server_bandwidth && message > sim::kDdpBucket;
  if (!design.ddp_arm.empty() || (design.ddp_differences.empty() && !has_buckets)) return false;
  design.ddp_arm = "all-reduce-gradients";
  return true;
}

StudyDesign design_study(const StudySubject& subject, StudyOptions options) {
  const Scenario& scenario = subject.scenario;
  require_whole_training(scenario);
  require_fractions(options, "boundaries", options.boundaries);
  require_fractions(options, "fractions", options.fractions);
  std::ranges::sort(options.fractions, std::greater());
  if (options.seeds < 1 || options.seeds > kMaxStudySeeds)
    options.reject("seeds", fmt::format("found {}", options.seeds),
                   fmt::format("expected a number of seeds from 1 to {}", kMaxStudySeeds));
  check_ddp_learning_rate(scenario, options);
  StudyDesign design{options, check_criterion(options, scenario), scenario, {}};
  Scenario& baseline = design.baseline;
  baseline.phase = phases_of(scenario, options);
  for (scenarios::Phase& phase : baseline.phase)
    phase.algorithm = exact_version(phase.algorithm.value_or(scenario.algorithm));
  // An algorithm's state restarts where its table changes, as it does around the gossip of an arm.
  // A key without effect makes it restart at every boundary, and so at the same steps in all arms.
  for (std::size_t i = 1; i < baseline.phase.size(); i += 2)
    if (sim::Control& control = baseline.phase[i].algorithm->control; !control.none())
      ++control.max_rounds;
  baseline.algorithm = {};  // runs share a phase only if they differ in [[phase]] alone
  baseline.output.path.reset();
  baseline.optimizer.clip_after_average.reset();
  baseline.run.rounds = baseline.run.evaluate_every_rounds = std::nullopt;  // their steps remain
  select_phases(scenario, design);
  design.ddp_differences = ddp_differences(design);
  add_ddp_arm(design, baseline.cluster.message_size.value_or(base::Bytes{}));
  check_arms(design);
  add_notes(subject, design);
  return design;
}

description::Table study_sweep(const StudyDesign& design, const std::string& base) {
  const std::vector<double>& fractions = design.options.fractions;
  description::Array arms = {arm_of(design, "all-reduce", design.baseline)};
  for (const StudiedPhase& phase : design.phases) {
    const std::string name = fmt::format("phase-{}", phase.index), free = name + "-uncontrolled";
    arms.push_back(arm_of(design, free, with_gossip(design.baseline, phase, sim::NoControl{})));
    if (fractions.empty()) continue;
    const sim::FractionOfMax target{fractions.front(),
                                    std::string(sim::FractionOfMax::kArm) + free};
    arms.push_back(arm_of(design, name, with_gossip(design.baseline, phase, target),
                          fmt::format("phase.{}.algorithm.control.fraction", phase.index),
                          fractions));
  }
  if (!design.ddp_arm.empty()) arms.push_back(ddp_table(design));
  return sweep_table(base, design.seeds(), std::move(arms));
}

PhaseSchedule without_gossip(const StudyDesign& design, bool is_ddp) {
  PhaseSchedule schedule;
  for (std::size_t i = 0; i < design.baseline.phase.size(); ++i)
    schedule.push_back({.index = i, .is_ddp = is_ddp});
  return schedule;
}

bool gossips(const PhaseSchedule& schedule) {
  return std::ranges::any_of(schedule, &ScheduledPhase::gossips);
}

Scenario scheduled(const StudyDesign& design, const PhaseSchedule& schedule) {
  Scenario scenario = gossips(schedule) ? without_restarts(design.baseline) : design.baseline;
  scenario.name = "recommended";
  if (gossips(schedule)) scenario.seed += kFreshSeedOffset;
  for (const ScheduledPhase& choice : schedule)
    if (choice.is_ddp)
      scenario.phase[choice.index].algorithm = AlgorithmConfig{.rule = sim::Centralized::Config{}};
  for (const StudiedPhase& phase : design.phases)
    if (const ScheduledPhase& choice = schedule.at(phase.index); choice.distance)
      scenario = with_gossip(std::move(scenario), phase, sim::TargetDistance{*choice.distance});
    else if (choice.gossips)
      scenario = with_gossip(std::move(scenario), phase, sim::NoControl{});
  if (!std::ranges::all_of(schedule, &ScheduledPhase::is_ddp)) return scenario;
  if (const auto rate = design.options.ddp_learning_rate)
    scenario.optimizer.learning_rate.peak = *rate;
  return scenario;
}

description::Table confirmation_sweep(const StudyDesign& design, const PhaseSchedule& schedule,
                                      bool against_ddp, const std::string& base) {
  std::uint32_t hash = 2166136261U;  // FNV-1a
  for (const ScheduledPhase& phase : schedule)
    for (const char c : fmt::format("{} {}{};", phase.gossips, phase.distance.value_or(0),
                                    phase.is_ddp ? " ddp" : ""))
      hash = (hash ^ static_cast<unsigned char>(c)) * 16777619U;
  return sweep_table(
      base, design.seeds(kFreshSeedOffset),
      {against_ddp ? ddp_table(design)
                   : arm_of(design, "all-reduce", without_restarts(design.baseline)),
       arm_of(design, fmt::format("recommended-{:08x}", hash), scheduled(design, schedule))});
}

}  // namespace consim::run
