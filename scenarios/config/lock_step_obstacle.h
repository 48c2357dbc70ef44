// Decides whether omniscient attacks can run in lock step (sim/learning/lock_step.h). That applies
// to the whole run, so a later phase can change the results of an earlier one.
//
//   if (obstacle_to_lock_step(scenario).empty()) …
#pragma once

#include <string>

#include "scenarios/config/scenario.h"

namespace consim::scenarios {

/// Returns what needs the nodes' values before a step is over, such as "a custom algorithm", or an
/// empty string if nothing does.
std::string obstacle_to_lock_step(const Scenario& scenario);

}  // namespace consim::scenarios
