#include "run/assembly/attack.h"

#include <variant>

#include "run/assembly/machine.h"
#include "scenarios/config/lock_step_obstacle.h"

namespace consim::run {

using namespace scenarios;

bool has_auto_z(const Scenario& scenario) {
  const auto* alie = std::get_if<sim::ALittle>(&scenario.cluster.attackers);
  return alie != nullptr && alie->deviations == sim::ALittle::kAuto;
}

int byzantine_count(const Scenario& scenario) {
  return static_cast<int>(byzantine_nodes(scenario).size());
}

double auto_z(const Scenario& scenario) {
  return sim::alie_z(clients(scenario), byzantine_count(scenario));
}

bool is_omniscient(const Scenario& scenario) {
  return sim::needs_others(scenario.cluster.attackers) && byzantine_count(scenario) > 0;
}

sim::Attack resolved_attack(const Scenario& scenario) {
  sim::Attack attack = scenario.cluster.attackers;
  if (has_auto_z(scenario)) std::get<sim::ALittle>(attack).deviations = auto_z(scenario);
  return attack;
}

bool attacks_in_lock_step(const Scenario& scenario) {
  return is_omniscient(scenario) && obstacle_to_lock_step(scenario).empty();
}

}  // namespace consim::run
