#include "run/assembly/federated.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>

#include "base/errors.h"
#include "base/joined.h"
#include "run/assembly/membership.h"
#include "sim/algorithms/list.h"
#include "sim/algorithms/round_averages.h"
#include "sim/learning/learner/custom_optimizer.h"

namespace consim::run {

using namespace scenarios;
namespace {

using sim::OptimizerState;

sim::VariableSet client_variables(const PhaseParts& phase) {
  sim::Variables variables;
  make_rule(phase.algorithm, variables);
  return variables.of_clients();
}

std::vector<std::string> client_variable_names(const PhaseParts& phase) {
  sim::Variables variables;
  make_rule(phase.algorithm, variables);
  std::vector<std::string> names;
  variables.of_clients().for_each([&](sim::Variable one) { names.push_back(variables.name(one)); });
  return names;
}

void check_client_variables(const Scenario& scenario, const Assembly& parts, std::size_t i) {
  const PhaseParts& phase = parts.phases[i];
  const auto reject = [&](const std::string& what, const std::string& allowed) {
    throw base::InputError({.key = algorithm_key(scenario, i), .what = what, .allowed = allowed});
  };
  if (client_variable_names(phase) != client_variable_names(parts.phases.front()))
    reject("its client variables differ from those of the first phase",
           "expected the same client variables in all phases");
  const sim::VariableSet own = client_variables(phase);
  if (own.size() == 0 && !parts.has_private_state) return;
  const std::string state = phase.algorithm.round.averaging.error_feedback
                                ? "has error feedback for sampled clients"
                            : own.size() > 0 ? "has client variables"
                                             : "has cluster.client_state";
  if (phase.algorithm.quorum < 1)
    reject(state + " and a quorum", "remove the quorum, since the two can't be combined");
  for (const sim::Exchange& one : all_exchanges(*rule_of(phase.algorithm))) {
    if ((one.variables & own).size() > 0)
      reject("exchanges a variable that belongs to the client", "exchange a copy of it");
    if (one.delay > 0)
      reject(state + " and a delayed average",
             "use an average without delay, since the two can't be combined");
  }
}

void check_averaging(const std::string& table, const AlgorithmConfig& algorithm) {
  const sim::Averaging& how = algorithm.round.averaging;
  const auto* given = std::get_if<sim::GivenRule::Config>(&algorithm.rule);
  if (!how.any() || (given != nullptr && !given->code)) return;
  sim::Variables variables;
  const auto rule = sim::make_rule(algorithm.rule, variables);
  if (const auto refusal = sim::refused_averaging(*rule, how, variables))
    throw base::InputError(
        {.key = table + (how.compression ? ".compression" : ".aggregation"),
         .what = fmt::format("\"{}\" {}", sim::rule_name(algorithm.rule), refusal->what),
         .allowed = "expected " + refusal->expected});
}

// Throws InputError unless the optimizer's state is where the rule or the round expects it.
void check_optimizer_state(const std::string& table, const Assembly& parts,
                           const PhaseParts& phase) {
  const OptimizerState owner = round_of(phase.algorithm).optimizer();
  const auto reject = [&](const std::string& what, const std::string& allowed) {
    const bool is_by_key =
        round_of(phase.algorithm).optimizer_state || owner != OptimizerState::kNode;
    throw base::InputError({.key = is_by_key ? table + ".optimizer_state" : "variables",
                            .what = what,
                            .allowed = allowed});
  };
  sim::Variables of_rule, all;
  make_rule(phase.algorithm, of_rule);
  if (owner != OptimizerState::kAverage && of_rule.of_optimizer().size() == 0) return;
  if (std::holds_alternative<sim::GivenOptimizer>(parts.optimizer))
    reject("the state of a custom optimizer can't be read or averaged",
           "expected a built-in optimizer in [optimizer], such as kind = \"adamw\"");
  if (owner == OptimizerState::kAverage && !parts.private_columns.parameters.empty())
    reject("\"average\" would also send the state of the private parameters",
           "expected \"client\" or \"fresh\"");
  std::vector<std::string> names;
  for (const sim::Variable one : declare_states(all, parts.optimizer, parts.optimizer_changes))
    names.push_back(all.name(one));
  of_rule.of_optimizer().for_each([&](sim::Variable one) {
    if (!std::ranges::contains(names, of_rule.name(one)))
      throw base::InputError(
          {.key = "variables",
           .what = fmt::format("the optimizer has no state \"{}\"", of_rule.name(one)),
           .allowed = names.empty() ? "expected momentum with optimizer.momentum above 0, or "
                                      "first_moment or second_moment with Adam"
                                    : "expected " + base::joined(names, " or ")});
  });
  if (owner == OptimizerState::kFresh ||
      (owner == OptimizerState::kClient && parts.clients_take_turns))
    reject("a round begins with another state than the node's, which the rule has as variables",
           "expected \"average\", or \"node\" if the rule exchanges the state itself");
}

void check_server(const NetworkConfig& network) {
  const auto reject = [](const std::string& what, const std::string& allowed) {
    throw base::InputError(
        {.key = "cluster.network.server_bandwidth", .what = what, .allowed = allowed});
  };
  if (network.sharing == sim::Sharing::kFlows)
    reject("sharing = \"flows\" can't simulate a parameter server",
           "expected sharing = \"nic\" or \"none\"");
  if (network.bucket > base::Bytes{})
    reject("a parameter server replaces the all-reduce, which gradient buckets need",
           "remove this key or cluster.network.bucket");
}

// A node runs another client in each round, so no client would have the node's own speed.
void require_equal_nodes(const ClusterConfig& cluster) {
  const auto check = [&](const char* key, const auto& list, const std::string& instead) {
    if (std::ranges::count(list, list.front()) < std::ssize(list))
      throw base::InputError(
          {.key = key,
           .what = "differs between nodes, but each round samples other clients for them",
           .allowed =
               "expected a single value; for clients that differ, use cluster.client_speeds." +
               instead});
  };
  if (cluster.step_time && !cluster.has_client_steps())
    check("cluster.step_time", cluster.step_time->nominal, "step_time");
  if (!cluster.step_time && !cluster.has_client_steps())
    check("cluster.device", cluster.device, "step_time");
  if (const auto& port = cluster.network.port)
    check("cluster.network.port", *port, "download and upload");
  if (const auto& upload = cluster.network.upload)
    check("cluster.network.upload", *upload, "upload");
}

void check_client_speeds(const Scenario& scenario, const PhaseParts& phase) {
  const auto reject = [&](const std::string& what, const std::string& allowed) {
    throw base::InputError({.key = scenario.cluster.client_speeds    ? "cluster.client_speeds"
                                   : scenario.cluster.network.upload ? "cluster.network.upload"
                                                                     : "cluster.network.port",
                            .what = what,
                            .allowed = allowed});
  };
  const NetworkConfig& network = scenario.cluster.network;
  const bool has_links = scenario.cluster.has_client_links();
  if (const auto* budget = phase.algorithm.control.get<sim::RoundBudget>();
      budget != nullptr && budget->time && has_links)
    reject("gossip rounds differ in their times, but the control has a time budget",
           "expected a budget in bytes, or gossip_rounds");
  if (!may_all_reduce(phase)) return;
  const int count = nodes(scenario.topology);
  const int most =
      network.collective == sim::AllReduce::kButterfly ? sim::kMaxButterflyNodes : kMaxFlowNodes;
  if (!network.server_bandwidth && has_links && count > most)
    reject(fmt::format("this all-reduce can't be simulated on the links of {} clients", count),
           fmt::format("expected at most {} nodes, or cluster.network.server_bandwidth", most));
  if (!network.server_bandwidth) return;
  if (network.loss.probability > 0)
    reject("with a server, it can't be combined with cluster.network.loss",
           "remove the loss, and lower the clients' bandwidths instead");
  const auto rule = rule_of(phase.algorithm);
  if (sim::is_asynchronous(rule->mixing()) ||
      std::ranges::any_of(all_exchanges(*rule), &sim::Exchange::delay))
    reject("with a server, clients wait for each average, but the algorithm trains meanwhile",
           "expected synchronous averages without a delay, or no server");
}

}  // namespace

std::vector<std::int64_t> unequal_shard_sizes(const Assembly& parts) {
  const std::vector<std::int64_t>& sizes = parts.rounds->config().samples;
  if (sizes.empty() || std::ranges::min(sizes) == std::ranges::max(sizes)) return {};
  return sizes;
}

std::vector<sim::Exchange> all_exchanges(const sim::Rule& rule) {
  std::vector<sim::Exchange> all = rule.exchanges({true, rule.period() == 1});
  for (const sim::StepKind& kind : sim::step_kinds(rule))
    for (const sim::Exchange& one : rule.exchanges(kind)) all.push_back(one);
  return all;
}

bool weights_by_samples(const PhaseParts& phase) {
  return round_of(phase.algorithm).weights == sim::ClientWeights::kSamples;
}

std::int64_t optimizer_rows(const Assembly& parts) {
  sim::Variables variables;
  return std::ssize(sim::declare_states(variables, parts.optimizer, parts.optimizer_changes));
}

std::set<std::int64_t> ddp_restarts(const Assembly& parts) {
  const sim::Members members(parts.machine.cluster.nodes, parts.machine.cluster.stays);
  std::set<std::int64_t> steps;
  for (std::size_t i = 0; i < parts.phases.size(); ++i) {
    const PhaseParts& phase = parts.phases[i];
    if (!averages_gradients(phase.algorithm)) continue;
    if (i > 0 && !averages_gradients(parts.phases[i - 1].algorithm)) steps.insert(phase.start);
    for (const std::int64_t step : members.changes())
      if (phase.start <= step && step < parts.end_of(i) && !newcomers(members, step).empty())
        steps.insert(step);
  }
  return steps;
}

sim::ClientStates::Config client_states(const Assembly& parts) {
  sim::ClientStates::Config config;
  std::map<std::int64_t, OptimizerState> states;  // by the first step of each phase
  for (const PhaseParts& phase : parts.phases) {
    OptimizerState& state = states[phase.start] = round_of(phase.algorithm).optimizer();
    if (state == OptimizerState::kAverage ||
        (state == OptimizerState::kClient && !parts.clients_take_turns))
      state = OptimizerState::kNode;
    if (state == OptimizerState::kClient && !config.first_client_optimizer)
      config.first_client_optimizer = phase.start;
  }
  const auto is_default = [](const auto& one) { return one.second == OptimizerState::kNode; };
  const std::set<std::int64_t> restarts = ddp_restarts(parts);
  if (std::ranges::all_of(states, is_default) && restarts.empty()) return config;
  config.optimizer = [states, restarts, rounds = parts.rounds](std::int64_t step) {
    if (restarts.contains(step)) return OptimizerState::kFresh;
    const OptimizerState state = std::prev(states.upper_bound(step))->second;
    const bool is_in_round = rounds->at(step).begin != step;
    return state == OptimizerState::kFresh && is_in_round ? OptimizerState::kNode : state;
  };
  return config;
}

std::int64_t client_state_bytes(const Scenario& scenario, const Assembly& parts) {
  if (!parts.clients_take_turns) return 0;
  const sim::Learner& learner = *parts.machine.learner;
  const sim::ParameterLayout& layout = learner.layout();
  const auto row = layout.dimension * static_cast<std::int64_t>(sim::size_of(layout.scalar));
  sim::Variables variables;
  make_rule(parts.phases.front().algorithm, variables);
  std::int64_t bytes = 0;
  variables.of_clients().for_each([&](sim::Variable one) {
    bytes += variables.count(one) > 0 ? variables.count(one) * (row / layout.dimension) : row;
  });
  const sim::PrivateColumns& own = parts.private_columns;
  bytes += (sim::width_of(own.parameters) + sim::width_of(own.buffers)) *
           static_cast<std::int64_t>(sim::size_of(layout.scalar));
  if (client_states(parts).first_client_optimizer)
    bytes += learner.custom_optimizer() ? learner.custom_optimizer()->state_bytes()
                                        : optimizer_rows(parts) * row;
  std::int64_t turns = 0;
  for (std::size_t i = 0; i < parts.phases.size(); ++i) {
    const std::int64_t period = rule_of(parts.phases[i].algorithm)->period();
    turns += ((parts.end_of(i) - parts.phases[i].start) / period + 1) * learner.nodes();
  }
  return bytes * std::min<std::int64_t>(turns, clients(scenario));
}

void require_no_inherited_variables(const std::string& table, const AlgorithmConfig& algorithm) {
  sim::Variables all;
  const auto rule = make_rule(algorithm, all);
  sim::VariableSet left =
      rule->variables().without(all.of_clients() | all.of_nodes() | rule->common_variables());
  for (const sim::Exchange& one : all_exchanges(*rule))
    if (one.exact) left = left.without(one.variables);
  std::vector<std::string> names;
  left.for_each([&](sim::Variable one) { names.push_back(all.name(one)); });
  if (names.empty()) return;
  throw base::InputError(
      {.key = table,
       .what = fmt::format("a sampled client would inherit the variables {} from another client",
                           base::joined(names, ", ")),
       .allowed = sim::is_users_own(algorithm.rule)
                      ? "declare each as a \"client\" or a \"node\" variable"
                      : "if that is intended, set cluster.client_state.owner = \"node\""});
}

void check_federated(const Scenario& scenario, const Assembly& parts) {
  if (separates_clients(scenario)) require_equal_nodes(scenario.cluster);
  if (scenario.cluster.network.server_bandwidth) check_server(scenario.cluster.network);
  for (const PhaseParts& phase : parts.phases)
    if (parts.machine.cluster.speeds) check_client_speeds(scenario, phase);
  for (std::size_t i = 0; i < parts.phases.size(); ++i) {
    check_averaging(algorithm_key(scenario, i), parts.phases[i].algorithm);
    check_optimizer_state(algorithm_key(scenario, i), parts, parts.phases[i]);
  }
  for (std::size_t i = 0; parts.clients_take_turns && i < parts.phases.size(); ++i)
    check_client_variables(scenario, parts, i);
  if (separates_clients(scenario) && !scenario.run.timing_only)
    for (std::size_t i = 0; i < parts.phases.size(); ++i)
      require_no_inherited_variables(algorithm_key(scenario, i), parts.phases[i].algorithm);
  if (!parts.machine.learner || !parts.machine.learner->layout().has_round_hooks) return;
  for (std::size_t i = 0; i < parts.phases.size(); ++i)
    if (sim::is_asynchronous(rule_of(parts.phases[i].algorithm)->mixing()))
      throw base::InputError({.key = algorithm_key(scenario, i),
                              .what = "is asynchronous, so it has no rounds for the model's "
                                      "on_round_start and on_round_end",
                              .allowed = "expected a synchronous algorithm"});
}

}  // namespace consim::run
