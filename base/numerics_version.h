// The version of the calculations: programs with the same one give the same numbers for a scenario,
// up to rounding. A run has the last version that changed its own numbers (run/numerics.h).
//
// Raise it when a change gives other numbers, and say in run/numerics.cpp what is different.
// The test `continued` compares today's numbers with those of a released program, and fails if
// somebody forgets it.
#pragma once

#include <cstdint>

namespace consim::base {

inline constexpr std::int64_t kNumericsVersion = 5;

/// Raise it when runs of networks only round differently: one that is resumed then says so.
inline constexpr int kKernelsVersion = 3;

}  // namespace consim::base
