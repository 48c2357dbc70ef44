// Detects a test set whose first samples, which evaluations use, don't represent it.
#pragma once

#include <cstdint>
#include <span>
#include <string>

#include "scenarios/config/scenario.h"

namespace consim::run {

/// Warns if evaluations take the first samples of a test set that is ordered by class: these then
/// miss far more of its classes than a random sample would. `labels` are those of the whole set.
std::string ordered_tests_note(const scenarios::RunConfig& run,
                               std::span<const std::int32_t> labels);

}  // namespace consim::run
