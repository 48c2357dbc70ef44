// Checks an explanation by simulation: it times the run again without each of its largest causes.
//
//   analysis::Explanation explanation = analysis::explain(file);
//   add_what_if(explanation, file);
//   explanation.what_if.front().saved_seconds;
//
// It tries the kWhatIfParts nodes and links that contribute most to the critical path, and then
// each kind of Remedy on the whole cluster, since a cause can matter without being on the path.
// Every trial is one timing-only run (run/timing/retiming.h, also for errors).
#pragma once

#include <cstddef>

#include "analysis/explanation.h"
#include "sim/results/reader.h"

namespace consim::run {

inline constexpr std::size_t kWhatIfParts = 5;

void add_what_if(analysis::Explanation& explanation, const results::ResultFile& file);

}  // namespace consim::run
