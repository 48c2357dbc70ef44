// The notes that follow from a scenario and its assembled parts, before the run starts.
//
//   for (const base::Note& note : notes_on(scenario, assemble(scenario))) …
#pragma once

#include <string>
#include <vector>

#include "base/note.h"
#include "run/assembly/assembly.h"
#include "scenarios/config/scenario.h"

namespace consim::run {

/// Returns warnings for the user: why gossip won't converge to the average, keys
/// without effect, and graph or data files that may be misinterpreted.
std::vector<base::Note> notes_on(const scenarios::Scenario& scenario, const Assembly& parts);

}  // namespace consim::run
