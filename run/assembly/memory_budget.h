// The memory that a run may use, and the checks that come before its parts are allocated.
// run/memory.h checks the assembled run.
#pragma once

#include <cstdint>
#include <string>

#include "scenarios/config/scenario.h"

namespace consim::run {

/// A run is rejected if it needs more than this multiple of its budget.
inline constexpr double kRejectedShare = 1.25;

/// Returns run.memory, or else what the machine, the cgroup and the Slurm job allow.
std::int64_t memory_budget(const scenarios::Scenario& scenario);

/// Throws InputError if generated data of this size can't fit in the budget. Call it before
/// generating them, since check_memory() needs the finished workload.
void check_workload_memory(const scenarios::Scenario& scenario, std::int64_t bytes);

/// Throws InputError if the nodes and their graphs can't fit in the budget, whatever the size of
/// the model is. It uses a lower bound, and builds nothing.
void check_node_memory(const scenarios::Scenario& scenario);

}  // namespace consim::run
