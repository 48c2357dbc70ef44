#include "run/assembly/assemble.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <functional>
#include <utility>

#include "base/errors.h"
#include "base/memory.h"
#include "run/assembly/attack.h"
#include "run/assembly/client_owners.h"
#include "run/assembly/client_results.h"
#include "run/assembly/client_rounds.h"
#include "run/assembly/federated.h"
#include "run/assembly/limits.h"
#include "run/assembly/membership.h"
#include "run/assembly/outer_layers.h"
#include "run/assembly/overlap.h"
#include "run/assembly/private_state.h"
#include "run/assembly/update_keys.h"
#include "scenarios/config/scenario.h"
#include "sim/algorithms/any_rule.h"
#include "sim/algorithms/async_gossip.h"
#include "sim/algorithms/gossip.h"
#include "sim/kernel/phases.h"
#include "sim/learning/learner/custom_optimizer.h"

namespace consim::run {

using namespace scenarios;
namespace {

// Returns an empty list if no phase changes the optimizer.
std::vector<sim::OptimizerChange> optimizer_changes(const Scenario& scenario,
                                                    const std::vector<PhaseParts>& phases,
                                                    const sim::RunLength& length) {
  std::vector<sim::OptimizerChange> changes;
  for (std::size_t i = 0; i < phases.size(); ++i) {
    const Phase phase = scenario.phase.empty() ? Phase() : scenario.phase[i];
    const bool decays = rule_of(phases[i].algorithm)->decays_parameters();
    const bool clips_mean = scenario.optimizer.clip_norm > 0 &&
                            scenario.optimizer.clip_after_average != false &&
                            averages_gradients(phases[i].algorithm);
    if (changes.empty() && !phase.optimizer && !decays && !clips_mean) continue;
    const OptimizerConfig own = optimizer_of(phase, scenario.optimizer);
    changes.push_back({.start = phases[i].start,
                       .optimizer = own.rule,
                       .learning_rate = own.learning_rate,
                       .factor = phase.optimizer ? phase.optimizer->learning_rate_factor : 1,
                       .decays_parameters = decays,
                       .clips_direction = clips_mean});
    changes.back().learning_rate.run = length;
  }
  return changes;
}

// Returns the learning rates from the caller's scheduler, or null if there is none.
std::shared_ptr<const std::vector<double>> scheduled_rates(const Machine& machine,
                                                           std::int64_t steps) {
  if (!machine.learner || machine.learner->custom_optimizer() == nullptr) return nullptr;
  std::vector<double> rates = machine.learner->custom_optimizer()->learning_rates(steps);
  return rates.empty() ? nullptr : std::make_shared<std::vector<double>>(std::move(rates));
}

std::int64_t planned_steps(const RunConfig& run, std::int64_t steps_per_epoch) {
  const std::int64_t steps = run.steps ? *run.steps : *run.epochs * steps_per_epoch;
  if (steps > kMaxSteps)
    throw base::InputError(
        base::Problem{.key = length_key(run),
                      .what = fmt::format("{} steps are too many", steps),
                      .allowed = fmt::format("expected at most {} steps", kMaxSteps)});
  return steps;
}

sim::Plan plan_of(const RunConfig& run, std::int64_t steps_per_epoch) {
  return {.steps = planned_steps(run, steps_per_epoch),
          .record_every = run.record_every_steps,
          .evaluate_every =
              run.evaluate_every_steps.value_or(run.evaluate_every_epochs * steps_per_epoch),
          .local_models = run.evaluate_local_models,
          .before_mixing = run.evaluate_before_mixing,
          .sharpness = run.sharpness,
          .may_stop = run.stop_when != sim::StopWhen{},
          .measures_all_steps = run.measures_all_steps};
}

// The scenario's validation can do this only if the steps per epoch are known without the data.
void check_warmup(const Scenario& scenario, const sim::RunLength& length) {
  const std::int64_t warmup = scenario.optimizer.learning_rate.warmup_steps.value_or(0);
  for (std::size_t i = 0; i < phases_run(scenario); ++i)
    if (const auto& epoch = algorithm_of(scenario, i).mixing_scale.from_epoch;
        epoch && length.step_of_epoch(*epoch) < warmup)
      throw base::InputError(
          base::Problem{.key = algorithm_key(scenario, i) + ".mixing_scale.from_epoch",
                        .what = fmt::format("{} is within the warm-up of {} steps", *epoch, warmup),
                        .allowed = "expected an epoch after the warm-up"});
}

/// Consecutive phases that one algorithm instance executes.
struct Stretch {
  std::size_t first = 0, last = 0;
};

std::vector<Stretch> stretches(const Assembly& parts, bool joined) {
  std::vector<Stretch> all;
  for (std::size_t i = 0; i < parts.phases.size(); ++i)
    if (i > 0 && joined && continues(parts, i))
      all.back().last = i;
    else
      all.push_back({i, i});
  return all;
}

void resolve_schedules(const Scenario& scenario, Assembly& parts);

// Resolves and checks what concerns clients, and puts their learner on the nodes.
void add_clients(const Scenario& scenario, Assembly& parts) {
  const sim::PrivateState state = client_state_of(scenario);
  parts.clients = clients(scenario);
  parts.clients_take_turns = parts.clients > nodes(scenario.topology);
  parts.has_private_state = !state.tensors.empty() || state.has_attributes();
  resolve_local_epochs(scenario, parts);
  parts.rounds = std::make_shared<sim::Rounds>(rounds_of(scenario, parts));
  parts.machine.cluster.client = parts.rounds->config().client;
  resolve_schedules(scenario, parts);
  parts.private_columns = checked_private_columns(scenario, parts);
  check_federated(scenario, parts);
  if (scenario.run.timing_only) return;
  parts.shard_sizes = unequal_shard_sizes(parts);
  if (!parts.machine.learner) return;
  parts.machine.learner->use_rounds(parts.rounds);
  parts.plan.evaluated_clients = evaluated_clients(scenario, parts);
  if (parts.machine.cluster.servers > 0)
    parts.machine.learner =
        models::with_servers(std::move(parts.machine.learner), servers(scenario));
  if (!parts.clients_take_turns) return;
  parts.machine.learner = models::on_nodes(std::move(parts.machine.learner),
                                           nodes(scenario.topology), sampler_of(scenario, parts));
}

Assembly assemble(const Scenario& scenario, const std::vector<SharedTopology>& topologies,
                  const std::optional<std::filesystem::path>& output, Machine machine) {
  sim::Plan plan = plan_of(scenario.run, machine.steps_per_epoch);
  const sim::RunLength length{static_cast<double>(machine.steps_per_epoch), plan.steps};
  check_warmup(scenario, length);
  machine.cluster.stays = checked_stays(scenario, plan.steps);
  std::vector<PhaseParts> phases =
      make_phases(scenario, topologies, {machine.cluster, length, output});
  std::vector<sim::OptimizerChange> changes = optimizer_changes(scenario, phases, length);
  // With run.end_after_phase, the run ends before the last phase.
  const std::size_t run = phases_run(scenario);
  if (run < phases.size()) plan.steps = phases[run].start;
  phases.resize(run);
  const std::int64_t checkpoint_every = scenario.run.checkpoint_every_steps.value_or(
      scenario.run.checkpoint_every_epochs * machine.steps_per_epoch);
  sim::LearningRate rate = scenario.optimizer.learning_rate;
  rate.run = length;
  rate.given = scheduled_rates(machine, length.steps);
  const sim::Learner* learner = machine.learner.get();
  for (sim::OptimizerChange& change : changes) {
    change.learning_rate.given = rate.given;
    change.optimizer = with_outer_layers(change.optimizer, learner);
  }
  for (PhaseParts& phase : phases)
    phase.algorithm.rule = with_embeddings(phase.algorithm.rule, learner);
  Assembly parts{.machine = std::move(machine),
                 .plan = plan,
                 .phases = std::move(phases),
                 .checkpoint_every = checkpoint_every,
                 .optimizer = with_outer_layers(scenario.optimizer.rule, learner),
                 .learning_rate = std::move(rate),
                 .optimizer_changes = std::move(changes),
                 .clips_gradients = scenario.optimizer.clip_norm > 0};
  add_clients(scenario, parts);
  check_durations(scenario, parts);
  check_traffic(scenario, parts);
  require_valid_update_keys(scenario, parts);
  return parts;
}

// A node with a threshold waits for its own gradient, so a fast one can't share a call. It also
// runs ahead, by a number of steps that depends on the checkpoints.
sim::BackendOptions backend_options(const Assembly& parts, const sim::Variables& variables) {
  sim::BackendOptions options;
  for (const PhaseParts& phase : parts.phases) {
    options.is_synchronous &= !sim::is_asynchronous(rule_of(phase.algorithm)->mixing());
    options.folds_in_order |=
        std::holds_alternative<sim::GivenRule::Config>(phase.algorithm.rule) ||
        std::holds_alternative<sim::FromLibrary::Config>(phase.algorithm.rule);
  }
  for (std::size_t i = 0; i < variables.size(); ++i)
    if (std::get_if<sim::Threshold>(variables.compression(static_cast<sim::Variable>(i)))) {
      options.is_synchronous = false;
      options.folds_in_order = true;
    }
  return options;
}

}  // namespace

sim::Roles roles_of(const Scenario& scenario, sim::Variables variables) {
  const sim::Mixing mixing = make_rule(algorithm_of(scenario, 0), variables)->mixing();
  const auto* events = std::get_if<sim::ByEvents>(&mixing);
  return events != nullptr && events->roles ? events->roles(nodes(scenario.topology))
                                            : sim::Roles{};
}

Assembly assemble_on(const Scenario& scenario, Machine machine) {
  return assemble(scenario, make_topologies(scenario), std::nullopt, std::move(machine));
}

Assembly assemble(const Scenario& scenario, const std::optional<std::filesystem::path>& output,
                  Task task) {
  const std::vector<SharedTopology> topologies = make_topologies(scenario);
  return assemble(scenario, topologies, output, make_machine(scenario, std::move(task)));
}

Assembly assemble(const Scenario& scenario, const std::optional<std::filesystem::path>& output,
                  const std::string& device) {
  const std::vector<SharedTopology> topologies = make_topologies(scenario);  // before the data
  return assemble(scenario, topologies, output,
                  make_machine(scenario, make_task(scenario, device)));
}

bool continues(const Assembly& parts, std::size_t phase) {
  const PhaseParts &before = parts.phases[phase - 1], &now = parts.phases[phase];
  return now.algorithm == before.algorithm && now.target == before.target &&
         now.rounds == before.rounds && now.smallest_move == before.smallest_move &&
         now.topology->spec == before.topology->spec;
}

namespace {

/// A range of steps with constant membership.
struct Interval {
  sim::StepRange steps;
  bool begins_with_others = false;  ///< membership changes at its first step
};

std::vector<Interval> intervals(const Assembly& parts, const Stretch& phases,
                                const sim::Members& members) {
  const auto step = [](std::int64_t one) { return static_cast<std::uint32_t>(one); };
  const std::int64_t begin = parts.phases[phases.first].start, end = parts.end_of(phases.last);
  std::vector<Interval> all = {{{step(begin), step(end)}}};
  for (const std::int64_t change : members.changes()) {
    if (change == begin) all.back().begins_with_others = true;
    if (change <= begin || change >= end) continue;
    all.back().steps.end = step(change);
    all.push_back({{step(change), step(end)}, true});
  }
  return all;
}

sim::Gossip::Config gossip_config(const Assembly& parts, const Stretch& phases) {
  const PhaseParts& phase = parts.phases[phases.first];
  const auto end = static_cast<std::uint32_t>(parts.end_of(phases.last));
  const sim::OptimizerChange* change = sim::in_force(parts.optimizer_changes, phase.start);
  sim::Gossip::Config config{
      .steps = {static_cast<std::uint32_t>(phase.start), end},
      .agreement = agreement(phase, parts.learning_rate, parts.machine.cluster.seed),
      .optimizer = change != nullptr ? *change
                                     : sim::OptimizerChange{.optimizer = parts.optimizer,
                                                            .learning_rate = parts.learning_rate},
      .seed = parts.machine.cluster.seed,
      .clients_take_turns = parts.clients_take_turns,
      .quorum = {phase.algorithm.quorum, phase.algorithm.grace},
      .rounds = parts.rounds,
      .calls_round_hooks =
          parts.machine.learner && parts.machine.learner->layout().has_round_hooks};
  if (!parts.machine.client_batches.empty())
    config.skips = std::bind_front(&sim::Rounds::skips, parts.rounds);
  if (weights_by_samples(phase) && !parts.shard_sizes.empty())
    config.weight = std::bind_front(&sim::Rounds::weight, parts.rounds);
  std::ranges::copy_if(
      parts.optimizer_changes, std::back_inserter(config.changes),
      [&](const sim::OptimizerChange& one) { return phase.start < one.start && one.start < end; });
  return config;
}

// Asks each rule whose exchanges differ from step to step about all its steps, once for the run.
void resolve_schedules(const Scenario& scenario, Assembly& parts) {
  const sim::Cluster& cluster = parts.machine.cluster;
  for (const Stretch& phases : stretches(parts, true)) {
    const AlgorithmConfig& algorithm = parts.phases[phases.first].algorithm;
    const auto* given = std::get_if<sim::GivenRule::Config>(&algorithm.rule);
    if (given == nullptr || !given->code) continue;
    sim::Gossip::Config config = gossip_config(parts, phases);
    const sim::StepRange all = *(config.schedule = config.steps);
    const auto spans = intervals(parts, phases, sim::Members(cluster.nodes, cluster.stays));
    const std::uint32_t period = rule_of(algorithm)->period();
    const auto code = given->code->scheduled(all.begin, all.end, [&](std::uint32_t step) {
      const auto end = [](const Interval& one) { return one.steps.end; };
      config.steps = std::ranges::upper_bound(spans, step, {}, end)->steps;
      return sim::Gossip::step_of(config, sim::Gossip::kind_of(config.steps, period, step), 0,
                                  step);
    });
    for (std::size_t i = phases.first; code && i <= phases.last; ++i) {
      std::get<sim::GivenRule::Config>(parts.phases[i].algorithm.rule).code = code;
      check_schedule(scenario, i, cluster, parts.phases[i]);
    }
  }
}

// Adds one algorithm for the phases, or with churn, one per interval of constant membership.
void add_algorithms(const Assembly& parts, const Stretch& phases, sim::Variables& variables,
                    sim::Phases::Algorithms& all) {
  const PhaseParts& phase = parts.phases[phases.first];
  sim::Gossip::Config config = gossip_config(parts, phases);
  auto rule = make_rule(phase.algorithm, variables);
  const topologies::MixingSequence mixing = sim::matrices_of(*rule, *phase.topology);
  config.early = early_for_gossip(parts, *rule, variables);
  // An average that ends each round already orders the updates of a client's optimizer.
  const bool moves_optimizers =
      round_of(phase.algorithm).optimizer() == sim::OptimizerState::kClient &&
      !rule->averages_for_next_clients();
  config.has_client_variables =
      variables.of_clients().size() > 0 || parts.has_private_state || moves_optimizers;
  if (sim::is_asynchronous(rule->mixing())) {
    const sim::AsyncConfig run{config.steps.end, config.optimizer, config.seed,
                               parts.machine.cluster.loss, parts.rounds->config().samples};
    if (const sim::Mixing own = rule->mixing(); std::holds_alternative<sim::ByEvents>(own))
      all.push_back(std::get<sim::ByEvents>(own).make(mixing.at(0), run));
    else
      all.push_back(std::make_unique<sim::AsyncGossip>(std::move(rule), mixing, run));
    return;
  }
  const sim::Members members(parts.machine.cluster.nodes, parts.machine.cluster.stays);
  if (members.is_static()) {
    all.push_back(std::make_unique<sim::Gossip>(std::move(rule), mixing, config));
    return;
  }
  for (const Interval& one : intervals(parts, phases, members)) {
    sim::Gossip::Config own = config;
    own.steps = one.steps;
    own.schedule = config.steps;
    own.members = members.at(one.steps.begin);
    own.begins_with_others = one.begins_with_others;
    if (one.begins_with_others) own.newcomers = newcomers(members, one.steps.begin);
    const auto some = sim::matrices_of(*rule, topology_among(*phase.topology, own.members));
    all.push_back(std::make_unique<sim::Gossip>(make_rule(phase.algorithm, variables),
                                                on_places(some, own.members, mixing.nodes()), own));
  }
}

}  // namespace

std::unique_ptr<sim::Algorithm> make_algorithm(const Assembly& parts, sim::Variables& variables) {
  // Declare these first, so that runs that differ only in later phases have the same variables.
  declare_states(variables, parts.optimizer, parts.optimizer_changes);
  const auto algorithms = [&parts, &variables](bool joined) {
    sim::Phases::Algorithms all;
    for (const Stretch& phases : stretches(parts, joined))
      add_algorithms(parts, phases, variables, all);
    return all;
  };
  return std::make_unique<sim::Phases>(algorithms(true), [=] { return algorithms(false); });
}

sim::MessageSizes message_sizes(const Assembly& parts, const sim::Variables& variables) {
  sim::ParameterLayout flat;
  flat.dimension = std::max<std::int64_t>(1, parts.machine.cluster.message_size.count / 4);
  flat.blocks = {{"all", {flat.dimension}, 0, flat.dimension}};
  const sim::ParameterLayout& layout =
      parts.machine.learner ? parts.machine.learner->layout() : flat;
  const double scale = static_cast<double>(parts.machine.cluster.message_size.count) /
                       static_cast<double>(layout.dimension) /
                       static_cast<double>(sim::size_of(layout.scalar));
  sim::MessageSizes sizes{.conditional = variables.conditional(),
                          .early = variables.early() | variables.buffers(),
                          .gathered = variables.gathered(),
                          .buffers = variables.buffers(),
                          .markers = variables.markers(),
                          .averages = variables.averages()};
  const sim::PrivateColumns& own = parts.private_columns;
  sim::ParameterLayout shared = layout;
  std::erase_if(shared.blocks, [&](const sim::ParameterBlock& block) {
    return std::ranges::any_of(own.parameters, [&](sim::ColumnRange columns) {
      return columns.begin <= block.offset && block.offset < columns.end;
    });
  });
  for (std::size_t i = 0; i < variables.size(); ++i) {
    const auto variable = static_cast<sim::Variable>(i);
    if (const std::int64_t count = variables.count(variable); count > 0)
      sizes.compressed.push_back({variable, {count * std::int64_t(sim::size_of(layout.scalar))}});
    const sim::Compression* by = variables.compression(variable);
    if (by == nullptr) continue;
    // A small model that stands for a large one would exaggerate the cost of each block's scales.
    const bool is_flat =
        scale != 1 && own.parameters.empty() &&
        (std::holds_alternative<sim::Int8>(*by) || std::holds_alternative<sim::ChunkedTopK>(*by));
    const base::Bytes bytes = sim::bytes_on_wire(*by, is_flat                       ? flat
                                                      : sizes.markers.has(variable) ? shared
                                                                                    : layout);
    sizes.compressed.push_back(
        {variable, {std::llround(static_cast<double>(bytes.count) * (is_flat ? 1 : scale))}});
  }
  const auto send_all_but = [&](sim::Variable variable, std::int64_t width, const auto& kept) {
    const double bytes = static_cast<double>(width - sim::width_of(kept)) *
                         static_cast<double>(sim::size_of(layout.scalar));
    sizes.compressed.push_back({variable, {std::llround(bytes * scale)}});
  };
  if (!own.parameters.empty()) send_all_but(sim::kModel, layout.dimension, own.parameters);
  variables.buffers().for_each(
      [&](sim::Variable variable) { send_all_but(variable, layout.buffers, own.unsent_buffers); });
  return sizes;
}

std::unique_ptr<sim::Swarm> make_swarm(const Scenario& scenario, const Assembly& parts,
                                       const sim::Variables& variables,
                                       const sim::Threads& threads) {
  if (scenario.run.timing_only) return nullptr;
  const sim::Learner& learner = *parts.machine.learner;
  if (sim::is_large(learner.layout(), learner.nodes()))
    base::release_free_memory();  // of trial steps
  sim::Threads workers = threads;
  workers.own = learner.workers_for(threads.own);
  std::vector<sim::WatchedGradients> watched;
  for (const PhaseParts& phase : parts.phases) watched.push_back({phase.start, phase.gradients});
  auto client = parts.rounds->config().client;
  sim::ClientStates::Config states = client_states(parts);
  states.client = client;
  if (client) states.variables = variables.of_clients();
  return std::make_unique<sim::Swarm>(
      learner,
      sim::Swarm::Config{.threads = std::move(workers),
                         .optimizer = parts.optimizer,
                         .learning_rate = parts.learning_rate,
                         .changes = parts.optimizer_changes,
                         .plan = parts.plan,
                         .gradients = std::move(watched),
                         .variables = variables,
                         .clip_norm = scenario.optimizer.clip_norm,
                         .decay_norms_and_biases = scenario.optimizer.decay_norms_and_biases,
                         .seed = scenario.seed,
                         .stays = parts.machine.cluster.stays,
                         .attack = resolved_attack(scenario),
                         .attackers = byzantine_nodes(scenario),
                         .client = std::move(client),
                         .storage = scenario.run.scratch ? sim::Storage{*scenario.run.scratch, true}
                                                         : sim::Storage{},
                         .clients = std::move(states),
                         .in_lock_step = attacks_in_lock_step(scenario),
                         .backend = backend_options(parts, variables),
                         .private_columns = parts.private_columns,
                         .roles = roles_of(scenario, variables)});
}

}  // namespace consim::run
