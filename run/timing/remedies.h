// The changes to a cluster that `consim explain --what-if` tries, as overrides of its scenario.
//
//   for (const auto& trial : trials_for(run, explanation.parts)) run.with(trial.overrides);
//
// They remove the kWhatIfParts nodes and links that contribute most to the critical path, and then
// each cause from the whole cluster, since a cause can matter without being on the path.
//
// Guarantee: the overrides mean the same in the result's scenario and in the file that it came
// from.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "analysis/explanation.h"
#include "run/timing/retiming.h"
#include "run/timing/suggested_keys.h"

namespace consim::run {

inline constexpr std::size_t kWhatIfParts = 5;

struct WhatIfTrial {
  std::string change;  ///< in words, such as "no latency anywhere"
  Overrides overrides;
};

std::vector<WhatIfTrial> trials_for(const Retiming& run,
                                    const std::vector<analysis::PathPart>& parts);

}  // namespace consim::run
