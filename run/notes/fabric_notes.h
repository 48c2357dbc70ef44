// Notes on how the description of a network fabric was read.
//
//   for (const std::string& note : fabric_notes(scenario.cluster.network)) print(note);
#pragma once

#include <string>
#include <vector>

#include "scenarios/config/scenario.h"

namespace consim::run {

/// Lists the parts of a fabric's files and matrices that were ignored, completed or overridden.
std::vector<std::string> fabric_notes(const scenarios::NetworkConfig& network);

}  // namespace consim::run
