// Checks the keys that make a method follow its authors' code, and notes where a run differs from
// it.
//
//   require_valid_methods(scenario, parts);
//   for (const std::string& note : method_notes(scenario, parts)) …
#pragma once

#include <string>
#include <vector>

#include "run/assemble.h"

namespace consim::run {

/// Throws InputError if `z = "auto"`, `adamw_for`, `clip_after_average` or
/// `group_all_reduce` can't apply to this run.
void require_valid_methods(const scenarios::Scenario& scenario, const Assembly& parts);

std::vector<std::string> method_notes(const scenarios::Scenario& scenario, const Assembly& parts);

/// Returns the scenario's attack, with a number in place of `z = "auto"`.
sim::Attack resolved_attack(const scenarios::Scenario& scenario);

/// Whether the run has an omniscient attack that sees the honest nodes' values of the same round
/// (sim/learning/lock_step.h). It can't if the algorithm is asynchronous, or if values are needed
/// before a step is over: to store messages, to test a threshold, or to save a checkpoint while
/// calls of functions are pending. It then sees the values that the nodes hold when it sends.
bool attacks_in_lock_step(const scenarios::Scenario& scenario);

}  // namespace consim::run
