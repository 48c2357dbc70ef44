// Checks the keys that change an update against the run's model, algorithms and nodes.
//
//   require_valid_update_keys(scenario, parts);
#pragma once

#include "run/assembly/assembly.h"
#include "scenarios/config/scenario.h"

namespace consim::run {

/// Throws InputError if `z = "auto"`, `adamw_for`, `clip_after_average` or
/// `group_all_reduce` can't apply to this run.
void require_valid_update_keys(const scenarios::Scenario& scenario, const Assembly& parts);

}  // namespace consim::run
