// The notes on an asynchronous run whose network can't keep up with its nodes.
//
// Such a run looks fast, since no node waits, but it approaches independent training. Its first
// steps are therefore timed on its own network and on one that takes no time. It is starved if it
// completes less than 80 % of the latter's exchanges, and its models are stale if they are at least
// two steps older on arrival.
//
// Complexity: two timing-only runs of 50,000 local steps, or of 50 periods if that is more.
#pragma once

#include <cstdint>
#include <vector>

#include "base/note.h"
#include "run/assembly/assembly.h"

namespace consim::run {

/// The keys of the two notes.
inline constexpr const char *kStarvedKey = "starved", *kStaleKey = "stale";

/// Returns the notes on a run of `steps` steps. There are none for a synchronous algorithm or a
/// custom one, whose code must not see further runs. The arguments and errors are those of
/// run_watched() (run/assembly/dry_run.h).
std::vector<base::Note> starvation_notes(const Assembly& parts,
                                         const std::vector<std::int64_t>& variable_bytes,
                                         std::int64_t steps);

}  // namespace consim::run
