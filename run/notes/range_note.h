// The note on a run whose all-reduces matter, on a cluster unlike those that were measured.
#pragma once

#include <string>

#include "run/assembly/assemble.h"

namespace consim::run {

/// Returns a note if the run uses a store, or if an all-reduce takes a tenth of a round, and its
/// model wasn't checked on such a cluster. Returns "" otherwise.
std::string range_note(const Assembly& parts);

}  // namespace consim::run
