// Overflow checks for values that are valid individually but would make a run exceed its integer
// ranges: durations beyond base::kMaxModeledDuration, or 2^63 bytes of total traffic.
//
// Each function throws InputError with the key that is responsible.
#pragma once

#include "run/assembly/assembly.h"

namespace consim::run {

/// Checks that an all-reduce of one message satisfies require_short() (run/assembly/machine.h).
void check_all_reduce(const sim::Cluster& cluster);

/// Checks that a message, and an all-reduce if used, satisfies require_short()
/// (run/assembly/machine.h).
void check_durations(const scenarios::Scenario& scenario, const Assembly& parts);

/// Checks that the run sends fewer than 2^63 bytes, based on the mean number of messages per round.
/// For an aperiodic topology, the first round is taken as representative.
void check_traffic(const scenarios::Scenario& scenario, const Assembly& parts);

}  // namespace consim::run
