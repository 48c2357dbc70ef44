// Runs an algorithm on a cluster without training and without a result, to see how long it takes.
//
//   run_watched(parts, parts.machine.cluster, {}, 100).time;      // the first 100 steps
//
// Errors: InputError if simulated time would exceed its limit.
#pragma once

#include <cstdint>
#include <vector>

#include "run/assembly/assemble.h"

namespace consim::run {

/// The bandwidth that stands for no limit: a gigabyte takes a nanosecond.
inline constexpr base::Bandwidth kUnlimitedBandwidth{1e18};

/// Returns when each logical step ends without training, for at most `steps` steps. If these are
/// all of the algorithm's steps, the last entry is the end of the run instead.
std::vector<base::Time> step_ends(const sim::Cluster& cluster, sim::Algorithm& algorithm,
                                  const sim::MessageSizes& sizes, std::int64_t steps);

/// Returns whether the rule's first step has an all-reduce that later steps don't repeat.
bool has_initial_average(const scenarios::AlgorithmConfig& algorithm);

struct Retimed {
  base::Duration time{};
  base::Duration once{};  ///< the part of `time` in the initial averages of the phases
  /// Models, fragments or averages that reach an asynchronous node per step, without replies.
  double exchanges = 0;
  double staleness = 0;  ///< mean number of steps that their senders have taken in the meantime
  std::vector<base::Time> step_ends = {};  ///< when each logical step has ended
};

/// Runs the first `steps` steps of the parts' algorithm on `cluster`. `variable_bytes` has the size
/// of each variable in a message; if it is empty, the sizes are computed from `parts`.
Retimed run_watched(const Assembly& parts, const sim::Cluster& cluster,
                    const std::vector<std::int64_t>& variable_bytes, std::int64_t steps);

}  // namespace consim::run
