// Notes on settings whose values leave nothing to do in a run of this size: a fraction that rounds
// to no node, a factor of 1, or a milestone after the last step. unused_keys.h covers the keys that
// another key disables, whatever their values are.
//
//   idle_values(scenario, assemble(scenario));
//   // {Note("cluster.stragglers has no effect, since 0.1 of 4 nodes rounds to no node")}
//
// Steps are compared with the run's full length, so a pilot gets no notes of its own.
#pragma once

#include <string>
#include <vector>

#include "base/note.h"
#include "base/time.h"
#include "run/assembly/assembly.h"
#include "scenarios/config/scenario.h"

namespace consim::run {

std::vector<base::Note> idle_values(const scenarios::Scenario& scenario, const Assembly& parts);

/// Returns a note on the outages that a complete run has missed because it ended at `end`, or "".
std::string missed_outages_note(const scenarios::Scenario& scenario, base::Time end);

}  // namespace consim::run
