// Keys that select tensors by name know a tied tensor only by its first name. These checks find a
// key that lists it by a later one, such as "head.*" for a head that is tied to the embedding.
#pragma once

#include <string>
#include <vector>

#include "run/assembly/assembly.h"
#include "sim/learning/operations/private_state.h"

namespace consim::run {

/// Throws InputError if a tensor is private only by a later name, since it would be averaged.
void require_first_names(const sim::PrivateState& state, const sim::ParameterLayout& layout);

/// Covers `adamw_for`, `plain_average_for`, and the patterns of a rule's declared variables.
std::vector<std::string> tied_name_notes(const scenarios::Scenario& scenario,
                                         const Assembly& parts);

}  // namespace consim::run
