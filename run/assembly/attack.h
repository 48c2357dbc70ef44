// The attack of a scenario's Byzantine nodes, and what they get to see.
//
//   const sim::Attack attack = resolved_attack(scenario);
#pragma once

#include "scenarios/config/scenario.h"

namespace consim::run {

/// Returns the number of Byzantine nodes, or clients if they are sampled.
int byzantine_count(const scenarios::Scenario& scenario);
/// Returns whether the Byzantine nodes use the honest nodes' values.
bool is_omniscient(const scenarios::Scenario& scenario);
/// Returns whether the attack has `z = "auto"`.
bool has_auto_z(const scenarios::Scenario& scenario);
/// Returns the number that `z = "auto"` stands for, or NaN if it is undefined.
double auto_z(const scenarios::Scenario& scenario);

/// Returns the scenario's attack, with a number in place of `z = "auto"`.
sim::Attack resolved_attack(const scenarios::Scenario& scenario);

/// Whether the run has an omniscient attack that sees the honest nodes' values of the same round
/// (sim/learning/lock_step.h). It can't if the algorithm is asynchronous, or if values are needed
/// before a step is over: to store messages, to test a threshold, or to save a checkpoint while
/// calls of functions are pending. It then sees the values that the nodes hold when it sends.
bool attacks_in_lock_step(const scenarios::Scenario& scenario);

}  // namespace consim::run
