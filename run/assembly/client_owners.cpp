#include "run/assembly/client_owners.h"

#include <algorithm>
#include <variant>

namespace consim::run {

using namespace scenarios;
namespace {

// State moves to a client's next node only when all nodes have ended their rounds.
bool has_whole_rounds(const AlgorithmConfig& algorithm) {
  const auto rule = rule_of(algorithm);
  return algorithm.quorum == 1 &&
         std::ranges::none_of(sim::step_kinds(*rule), [&](const auto& kind) {
           return std::ranges::any_of(rule->exchanges(kind), &sim::Exchange::delay);
         });
}

bool has_stateful_optimizer(const Scenario& scenario) {
  const sim::Optimizer optimizer = costliest_optimizer(scenario);
  return std::holds_alternative<sim::GivenOptimizer>(optimizer) || !sim::states(optimizer).empty();
}

}  // namespace

AlgorithmConfig with_client_owners(const Scenario& scenario, std::size_t phase) {
  AlgorithmConfig algorithm = algorithm_of(scenario, phase);
  if (!separates_clients(scenario) || std::holds_alternative<sim::FedAvg::Config>(algorithm.rule))
    return algorithm;
  sim::RoundConfig& round = algorithm.round;
  round.implied_server = true;
  if (has_stateful_optimizer(scenario) && !averages_gradients(algorithm))
    round.implied_optimizer_state =
        has_whole_rounds(algorithm) ? sim::OptimizerState::kClient : sim::OptimizerState::kFresh;
  round.implied_buffers =
      std::holds_alternative<NetworkWorkload>(scenario.workload) && algorithm.control.none() &&
      scenario.output.messages.empty() &&
      !sim::refused_round(*sim::rule_of(algorithm.rule), {.average_buffers = true});
  return algorithm;
}

sim::PrivateState client_state_of(const Scenario& scenario) {
  sim::PrivateState state = scenario.cluster.client_state;
  const auto* workload = std::get_if<NetworkWorkload>(&scenario.workload);
  bool moves = !state.attributes && separates_clients(scenario) && workload != nullptr &&
               std::holds_alternative<models::GivenNetwork>(workload->model);
  for (std::size_t i = 0; moves && i < phases_run(scenario); ++i)
    moves = has_whole_rounds(algorithm_of(scenario, i));
  if (moves) state.attributes = sim::PrivateState::Owner::kClient;
  return state;
}

}  // namespace consim::run
