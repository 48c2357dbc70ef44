// Connects `cluster.client_state` (sim/learning/operations/private_state.h) to a run: its columns,
// the algorithms that can honor it, and notes on state that a sampled client inherits from another.
#pragma once

#include <string>
#include <vector>

#include "run/assembly/assembly.h"
#include "sim/learning/operations/private_state.h"

namespace consim::run {

/// Returns the private columns; without a learner, there are none. Throws InputError if a pattern
/// matches no tensor, if an algorithm would send or mix a private parameter, or if a sampled client
/// would inherit a buffer.
sim::PrivateColumns checked_private_columns(const scenarios::Scenario& scenario,
                                            const Assembly& parts);

std::vector<std::string> private_state_notes(const scenarios::Scenario& scenario,
                                             const Assembly& parts);

}  // namespace consim::run
