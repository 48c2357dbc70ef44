#include "scenarios/config/lock_step_obstacle.h"

#include <variant>

#include "sim/algorithms/list.h"

namespace consim::scenarios {
namespace {

template <class Config>
bool averages_over_senders(const sim::RuleConfig& rule) {
  const auto* config = std::get_if<Config>(&rule);
  return config != nullptr && config->average_over == sim::AverageOver::kSenders;
}

}  // namespace

std::string obstacle_to_lock_step(const Scenario& scenario) {
  if (!scenario.output.messages.empty()) return "output.messages";
  for (std::size_t i = 0; i < phases_run(scenario); ++i) {
    const sim::RuleConfig& config = algorithm_of(scenario, i).rule;
    if (sim::is_users_own(config)) return "a custom algorithm";
    sim::Variables variables;
    const auto rule = sim::make_rule(config, variables);
    if (sim::is_asynchronous(rule->mixing())) return "an asynchronous algorithm";
    if (variables.conditional().size() > 0) return "messages that depend on a threshold";
    if (averages_over_senders<sim::Demo::Config>(config) ||
        averages_over_senders<sim::SparseLoCo::Config>(config))
      return "average_over = \"senders\"";
  }
  return "";
}

}  // namespace consim::scenarios
