// Notes on where a run differs from the code of its method's authors.
//
//   for (const std::string& note : algorithm_notes(scenario, parts)) …
#pragma once

#include <string>
#include <vector>

#include "run/assembly/assemble.h"

namespace consim::run {

std::vector<std::string> algorithm_notes(const scenarios::Scenario& scenario,
                                         const Assembly& parts);

}  // namespace consim::run
