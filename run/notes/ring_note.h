// The notes on a run whose time depends on how its all-reduces are modeled.
//
//   if (const std::string note = ring_note(assemble(scenario)); !note.empty()) …
#pragma once

#include <string>

#include "run/assembly/assemble.h"

namespace consim::sim {
class Replay;
}

namespace consim::run {

/// Returns a note that names the fastest all-reduce if it would save, instead of the ring, at least
/// a tenth of the time of the local steps and all-reduces, and "" otherwise. It counts the exact
/// averages of all nodes as far as computation doesn't hide them, but none of a quorum or subgroup.
/// It times each size of message once for each algorithm, whatever the number of steps.
std::string ring_note(const Assembly& parts);
/// Overload for a script that has ended, and a tenth of its whole time.
std::string ring_note(const sim::Cluster& cluster, const sim::Replay& script);

/// Returns a note if the run uses a store, or if an all-reduce takes a tenth of a round, and its
/// model wasn't checked on such a cluster. Returns "" otherwise.
std::string range_note(const Assembly& parts);

}  // namespace consim::run
