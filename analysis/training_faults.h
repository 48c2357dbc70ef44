// Recognizes a run that is complete but hasn't trained well, and so is a poor baseline.
//
//   if (const auto spike = loss_spike(read_result("all-reduce.h5"))) print(spike->step);
//
// Complexity: O(rows).
#pragma once

#include <cstdint>
#include <optional>

#include "sim/results/reader.h"

namespace consim::analysis {

struct LossSpike {
  std::int64_t step = 0;    ///< the end of the window with the peak
  double from = 0, to = 0;  ///< the lowest loss before it, and the peak
};

/// Returns the largest spike of the mini-batch loss, which is averaged over windows of 1 % of the
/// run and at least 5 rows. In a spike, the loss at least doubles from its lowest value so far, and
/// rises by more than half of what it falls in the whole run.
std::optional<LossSpike> loss_spike(const results::ResultFile& file);

/// Returns whether the final accuracy, on the training samples if it was measured there, is at most
/// p + min(0.02, p/2, (1 − p)/10), where p is the share of the largest class. False without
/// classes.
bool stays_at_chance(const results::ResultFile& file);

/// Returns whether the training loss of the last evaluation is less than 0.1 % below that of the
/// initial model. False if either wasn't measured.
bool makes_no_progress(const results::ResultFile& file);

}  // namespace consim::analysis
