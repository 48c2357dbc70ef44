// Keeps many cores busy with a search that asks for only a few trainings at a time.
//
//   const ComparisonAnswer answer = search_with_lookahead(design, trials, [] { return 32; });
//
// When the search asks for fewer trainings than can run at once, the other cores get those that it
// will most likely ask for later. To find them, the search is repeated in many imagined worlds.
// Each has the scores that are known, and draws the others by a random walk from the nearest known
// one. The trainings that the most worlds ask for, and the soonest, come first.
//
// The real search never sees a guess, so its answer and its effort are those of search_methods().
// Only the folder has more results. A training of the lookahead that fails is an error only if the
// search asks for it.
#pragma once

#include <functional>

#include "run/compare/search.h"
#include "run/compare/stored_trials.h"

namespace consim::run {

/// `jobs` returns the number of trainings with one core each that could now start at once.
ComparisonAnswer search_with_lookahead(const ComparisonDesign& design, ComparisonTrials& trials,
                                       const std::function<int()>& jobs,
                                       const SearchProgress& progress);

}  // namespace consim::run
