#include "run/results/pytorch_method.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <ranges>
#include <utility>
#include <variant>

#include "base/joined.h"
#include "run/assembly/assemble.h"
#include "scenarios/loading/load.h"
#include "sim/algorithms/round_averages.h"

namespace consim::run {
namespace {

using scenarios::AlgorithmConfig;
using scenarios::Scenario;

constexpr double kRateTolerance = 1e-7;          // of the largest rate, which is float32's rounding
constexpr std::int64_t kLargestChunk = 1 << 16;  // the file pads each tensor to whole chunks

/// The rounds of local SGD and of DiLoCo's family, in the terms of Streaming DiLoCo.
struct OuterSteps {
  sim::StreamingDiLoCo::Config of;
  bool is_nesterov = true;
  bool has_momentum = true;  ///< even one of 0 leaves a state for later phases
};

std::optional<OuterSteps> outer_steps_of(const AlgorithmConfig& algorithm) {
  if (const auto* rule = std::get_if<sim::StreamingDiLoCo::Config>(&algorithm.rule))
    return OuterSteps{*rule};
  if (const auto* rule = std::get_if<sim::DiLoCo::Config>(&algorithm.rule))
    return OuterSteps{{rule->period, rule->outer_learning_rate, rule->outer_momentum, 1, 0},
                      rule->outer_nesterov};
  if (const auto* rule = std::get_if<sim::SparseLoCo::Config>(&algorithm.rule))
    return OuterSteps{{rule->period, rule->outer_learning_rate, 0, 1, 0}, false, false};
  if (const auto* rule = std::get_if<sim::LocalSgd::Config>(&algorithm.rule); rule && rule->exact)
    return OuterSteps{{rule->period, 1, 0, 1, 0}, false, false};
  if (std::holds_alternative<sim::Centralized::Config>(algorithm.rule) &&
      !averages_gradients(algorithm))
    return OuterSteps{{1, 1, 0, 1, 0}, false, false};
  return std::nullopt;
}

// Returns the algorithm with the defaults of all keys that the file doesn't implement.
AlgorithmConfig covered_part(const AlgorithmConfig& given) {
  AlgorithmConfig covered{given.rule, given.gossip_rounds};
  const sim::RoundConfig& round = given.round;
  if (round.optimizer_state == sim::OptimizerState::kNode)
    covered.round.optimizer_state = round.optimizer_state;
  if (round.average_buffers == false) covered.round.average_buffers = false;
  if (const auto& by = round.averaging.compression;
      by && std::holds_alternative<sim::Int8>(*by) && outer_steps_of(given))
    covered.round.averaging.compression = by;
  if (auto* rule = std::get_if<sim::SparseLoCo::Config>(&covered.rule)) {
    if (!std::holds_alternative<sim::ChunkedTopK>(rule->compression))
      rule->compression = sim::ChunkedTopK{};
    auto& top = std::get<sim::ChunkedTopK>(rule->compression);
    if (top.chunk > kLargestChunk) top.chunk = sim::ChunkedTopK{}.chunk;
    top.two_bits = true;
    rule->average_over = sim::AverageOver::kSenders;
  }
  return covered;
}

Scenario covered_part(const Scenario& given) {
  Scenario covered = given;
  covered.algorithm = covered_part(given.algorithm);
  for (scenarios::Phase& phase : covered.phase) {
    if (phase.algorithm) phase.algorithm = covered_part(*phase.algorithm);
    if (phase.optimizer)
      phase.optimizer = {
          {}, {}, {}, phase.optimizer->learning_rate_factor, phase.optimizer->learning_rate};
  }
  covered.run.stop_when = {.steps = given.run.stop_when.steps};
  const scenarios::ClusterConfig usual;
  scenarios::ClusterConfig& cluster = covered.cluster;
  cluster.members = usual.members;
  cluster.attackers = usual.attackers;
  if (clients(given) != nodes(given.topology)) cluster.clients.reset();
  cluster.participants.clear();
  cluster.client_state.tensors.clear();
  cluster.network.server_bandwidth.reset();
  if (cluster.network.loss.is_final()) cluster.network.loss.kind = usual.network.loss.kind;
  return covered;
}

void add_obstacles_of_phase(const Scenario& scenario, std::size_t phase,
                            const topologies::Topology& topology, base::AllProblems& problems) {
  const AlgorithmConfig& algorithm = algorithm_of(scenario, phase);
  const std::string key = algorithm_key(scenario, phase);
  const bool gossips = std::holds_alternative<sim::Dsgd::Config>(algorithm.rule);
  if (std::holds_alternative<sim::LocalSgd::Config>(algorithm.rule) && !outer_steps_of(algorithm))
    problems.add({.key = key + ".exact",
                  .what = "local_sgd with gossip can't be exported",
                  .allowed = "expected true"});
  else if (!gossips && !averages_gradients(algorithm) && !outer_steps_of(algorithm))
    problems.add({.key = key + ".kind",
                  .what = fmt::format("{} can't be exported", sim::rule_name(algorithm.rule)),
                  .allowed = "expected allreduce, dsgd, local_sgd, diloco, streaming_diloco or "
                             "sparseloco"});
  if (gossips && topology.mixing.period() == 0)
    problems.add({.key = "topology",
                  .what = "a graph that is resampled in each round can't be exported",
                  .allowed = "expected a static or periodic one"});
  if (averages_gradients(algorithm) && scenario.optimizer.clip_norm > 0 &&
      scenario.optimizer.clip_after_average == false)
    problems.add({.key = "optimizer.clip_after_average",
                  .what = "DistributedDataParallel can't clip before it averages",
                  .allowed = "expected true"});
}

// Resolves the run without its model, on a cluster whose speed doesn't matter.
Assembly resolved(Scenario scenario, std::optional<double> steps_per_epoch) {
  const auto has_epochs = [](const scenarios::Phase& phase) {
    return phase.until_epoch || (phase.optimizer && phase.optimizer->learning_rate &&
                                 phase.optimizer->learning_rate->warmup_epochs > 0);
  };
  const bool counts_epochs = !scenario.run.steps ||
                             scenario.optimizer.learning_rate.warmup_epochs > 0 ||
                             std::ranges::any_of(scenario.phase, has_epochs);
  if (!steps_per_epoch) steps_per_epoch = scenarios::steps_per_epoch(scenario);
  if (!steps_per_epoch && counts_epochs)
    steps_per_epoch = make_task(scenario).learner->steps_per_epoch();
  scenario.run.timing_only = true;
  scenario.cluster = {};
  scenario.cluster.step_time = {{base::Duration(1)}};
  scenario.cluster.message_size = {4};
  Machine machine{.steps_per_epoch = std::llround(steps_per_epoch.value_or(1)),
                  .cluster = make_cluster(scenario, {}, {})};
  return assemble_on(scenario, std::move(machine));
}

const char* python_bool(bool value) { return value ? "True" : "False"; }

// A segment grows while its chord is within the tolerance of all its rates: `low` and `high` bound
// the slopes that are.
std::string rates_text(const Assembly& parts, std::int64_t steps) {
  const auto rate = [&](std::int64_t step) {
    const sim::OptimizerChange* change = sim::in_force(parts.optimizer_changes, step);
    return change != nullptr ? change->rate(step) : parts.learning_rate.at(step);
  };
  const double tolerance =
      kRateTolerance *
      std::ranges::max(std::views::iota(std::int64_t{0}, steps) | std::views::transform(rate));
  std::string text;
  for (std::int64_t knot = 0, end = 0; end < steps; knot = end) {
    text += fmt::format("        ({}, {}),\n", knot, rate(knot));
    if (knot + 1 == steps) break;
    for (double low = -INFINITY, high = INFINITY; end + 1 < steps; ++end) {
      const auto run = static_cast<double>(end + 1 - knot);
      const double slope = (rate(end + 1) - rate(knot)) / run;
      if (slope < low || slope > high) break;
      low = std::max(low, slope - tolerance / run);
      high = std::min(high, slope + tolerance / run);
    }
  }
  return text;
}

std::string optimizer_text(const sim::Optimizer& optimizer) {
  return std::visit(
      []<class Kind>(const Kind& one) -> std::string {
        if constexpr (std::is_same_v<Kind, sim::Sgd>)
          return fmt::format(
              R"(("SGD", {{"momentum": {}, "dampening": {}, "nesterov": {}, "weight_decay": {}}}))",
              one.momentum, one.dampening, python_bool(one.nesterov), one.weight_decay);
        else if constexpr (std::is_same_v<Kind, sim::Adam> || std::is_same_v<Kind, sim::AdamW>)
          return fmt::format(R"(("{}", {{"betas": ({:#}, {:#}), "eps": {}, "weight_decay": {}}}))",
                             Kind::kDecaysGradient ? "Adam" : "AdamW", one.beta1, one.beta2,
                             one.epsilon, one.weight_decay);
        else
          return "None";
      },
      optimizer);
}

std::string gossip_text(const PhaseParts& phase, sim::Order order) {
  std::string text = fmt::format(R"("gossip": {{"order": "{}", "rounds": {}, "weights": [)"
                                 "\n",
                                 order == sim::Order::kAdaptThenCombine   ? "adapt_then_combine"
                                 : order == sim::Order::kCombineThenAdapt ? "combine_then_adapt"
                                                                          : "combine_then_compute",
                                 phase.algorithm.gossip_rounds);
  for (const topologies::MixingMatrix& w : phase.topology->mixing.rounds()) {
    text += "                [\n";
    for (base::NodeId node = 0; node < w.nodes(); ++node) {
      std::vector<std::string> entries;
      for (const auto& [column, weight] : w.row(node))
        entries.push_back(fmt::format("{}: {}", column, weight));
      text += fmt::format("                    {{{}}},\n", base::joined(entries, ", "));
    }
    text += "                ],\n";
  }
  return text + "            ]}";
}

std::string sparse_text(const sim::RuleConfig& config) {
  const auto* rule = std::get_if<sim::SparseLoCo::Config>(&config);
  if (rule == nullptr) return "None";
  const auto& top = std::get<sim::ChunkedTopK>(rule->compression);
  return fmt::format(R"({{"decay": {}, "fraction": {}, "chunk": {}}})", rule->decay, top.fraction,
                     top.chunk);
}

// A short last round begins only when all averages are applied (sim/algorithms/exact_averages.h).
std::string rounds_text(const PhaseParts& phase, std::int64_t end) {
  const auto [rule, is_nesterov, has_momentum] = *outer_steps_of(phase.algorithm);
  const auto& by = phase.algorithm.round.averaging.compression;
  return fmt::format(
      R"("rounds": {{
                "period": {}, "fragments": {}, "delay": {}, "all_due_from": {}, "int8_block": {},
                "rate": {}, "momentum": {}, "nesterov": {}, "local_weight": {},
                "sparse": {},
            }})",
      rule.period, rule.parts, rule.delay, end - ((end - phase.start) % rule.period == 0 ? 1 : 2),
      by ? std::to_string(std::get<sim::Int8>(*by).block) : "None", rule.outer_learning_rate,
      has_momentum ? fmt::format("{}", rule.outer_momentum) : "None", python_bool(is_nesterov),
      rule.delay == 0 ? 0 : rule.kept, sparse_text(phase.algorithm.rule));
}

std::string phases_text(const Assembly& parts) {
  std::string text;
  for (std::size_t first = 0, last = 0; first < parts.phases.size(); first = ++last) {
    while (last + 1 < parts.phases.size() && continues(parts, last + 1)) ++last;
    const PhaseParts& phase = parts.phases[first];
    const auto* dsgd = std::get_if<sim::Dsgd::Config>(&phase.algorithm.rule);
    const std::vector<sim::Exchange> opening = rule_of(phase.algorithm)->exchanges({.first = true});
    text += fmt::format(
        R"(        {{  # {}
            "begin": {}, "end": {}, "begins_with_average": {},
            {},
        }},
)",
        sim::rule_name(phase.algorithm.rule), phase.start, parts.end_of(last),
        python_bool(std::ranges::any_of(opening, sim::is_opening_average)),
        dsgd != nullptr                       ? gossip_text(phase, dsgd->order)
        : averages_gradients(phase.algorithm) ? R"("ddp": True)"
                                              : rounds_text(phase, parts.end_of(last)));
  }
  return text;
}

}  // namespace

std::vector<base::Problem> obstacles_to_export(const Scenario& scenario) {
  const auto* workload = std::get_if<scenarios::NetworkWorkload>(&scenario.workload);
  if (scenario.script || workload == nullptr)
    return {{.key = scenario.script ? "script" : "workload.dataset",
             .what = scenario.script ? "a script already has its own method"
                                     : "a quadratic objective has no batches to train on",
             .allowed = "expected a scenario with a model and a dataset"}};
  base::AllProblems problems;
  const std::vector<SharedTopology> topologies = make_topologies(scenario);
  for (std::size_t phase = 0; phase < phases_run(scenario); ++phase)
    add_obstacles_of_phase(scenario, phase, *topologies[phase], problems);
  if (std::holds_alternative<sim::Muon>(scenario.optimizer.rule))
    problems.add({.key = "optimizer.kind",
                  .what = "muon can't be exported",
                  .allowed = "expected sgd, adam, adamw, or optimizer= in Python"});
  if (workload->precision == models::Precision::kFloat16)
    problems.add({.key = "workload.precision",
                  .what = "float16 can't be exported, since it needs a GradScaler",
                  .allowed = "expected bfloat16"});
  if (const auto micro = workload->micro_batch_size;
      micro && *micro < workload->batch_size && workload->batch_size % *micro != 0)
    problems.add({.key = "workload.micro_batch_size",
                  .what = "micro-batches of different sizes can't be exported",
                  .allowed = "expected a divisor of batch_size"});
  for (const scenarios::Difference& one : differences(scenario, covered_part(scenario)))
    if (one.first != scenarios::kNotGiven)
      problems.add({.key = one.key,
                    .what = fmt::format("{} can't be exported", one.first),
                    .allowed = "remove this key"});
  return problems.all();
}

std::string pytorch_method(const Scenario& scenario, std::optional<double> steps_per_epoch) {
  if (auto problems = obstacles_to_export(scenario); !problems.empty())
    throw base::InputError(std::move(problems));
  const Assembly parts = resolved(scenario, steps_per_epoch);
  const auto& workload = std::get<scenarios::NetworkWorkload>(scenario.workload);
  const std::int64_t batch =
      std::min(workload.batch_size, workload.micro_batch_size.value_or(workload.batch_size));
  const std::int64_t steps =
      std::min(parts.plan.steps, scenario.run.stop_when.steps.value_or(parts.plan.steps));
  const std::string_view program = embedded_programs().front().text;
  return fmt::format(
      R"({}{{
    "ranks": {},
    "steps": {},
    "schedule_steps": {},
    "batch_size": {},
    "accumulation": {},
    "optimizer": {},
    "decays_norms_and_biases": {},
    "clip_norm": {},
    "recomputes_statistics": {},
    "phases": [
{}    ],
    "rates": [
{}    ],
}}
)",
      program.substr(0, program.rfind("{}")), nodes(scenario.topology), steps,
      parts.learning_rate.run.steps, batch, workload.batch_size / batch,
      optimizer_text(scenario.optimizer.rule),
      python_bool(scenario.optimizer.decay_norms_and_biases), scenario.optimizer.clip_norm,
      python_bool(recomputes_statistics(scenario)), phases_text(parts), rates_text(parts, steps));
}

}  // namespace consim::run
