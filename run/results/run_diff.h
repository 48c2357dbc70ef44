// Compares two runs: the keys of their scenarios, and the first rows in which their results differ.
//
//   fmt::print("{}", to_text(diff_runs("ring-1.h5", "ring-2.h5", print)));
//
// Between two results, files that have only moved are no difference.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "analysis/first_difference.h"
#include "run/results/compared_runs.h"
#include "scenarios/loading/load.h"

namespace consim::run {

struct RunDiff {
  std::string first, second;  ///< the compared files
  std::vector<scenarios::Difference> keys = {};
  std::vector<analysis::FirstDifference> tables = {};
  /// Whether the trajectory hashes are equal; empty unless both files are results.
  std::optional<bool> same_trajectory = {};
};

/// Each argument is a result, a scenario file or the name of an example. Throws InputError.
RunDiff diff_runs(const std::string& first, const std::string& second, const Notify& note);

/// Returns whole lines of printable text.
std::string to_text(const RunDiff& diff);

}  // namespace consim::run
