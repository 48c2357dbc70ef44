// Warns when a table of times to a target flatters runs whose nodes don't agree.
//
// The averaged model is evaluated for free, although the nodes would need an all-reduce to get it,
// and their own models may be far worse. The order of two runs with the same seed is therefore
// checked with simulated_time_with_average, and with the mean accuracy of the local models.
#pragma once

#include <string>
#include <vector>

#include "run/results/compared_runs.h"

namespace consim::run {

/// Returns no notes unless the value is a time until the averaged model reaches a target, or needs
/// the time of an average that some result lacks. O(runs² + rows).
std::vector<std::string> time_to_target_notes(const std::vector<ComparedRun>& runs,
                                              const analysis::Quantity& value);

}  // namespace consim::run
