// Identifies what determines a run's numerical results besides its scenario and input files.
//
//   numerics(parts)
//   // "calculations 2, GCC 12, glibc 2.36, AVX2, OpenBLAS for Haswell"
//
// Builds with equal texts give bitwise identical results. Other builds may round differently, and
// builds with another numerics version (base/numerics_version.h) may differ substantially.
#pragma once

#include <cstdint>
#include <filesystem>
#include <string>
#include <string_view>
#include <vector>

#include "base/numerics_version.h"
#include "run/assembly/assemble.h"
#include "run/inputs/build_version.h"
#include "sim/results/reader.h"

namespace consim::run {

/// Returns the numerics text of this build, including the library that computes gradients.
std::string numerics(const Assembly& parts);

/// The builds that computed parts of a run, as recorded in its result file.
struct Programs {
  /// Version of the build that started the run.
  std::int64_t numerics_version = base::kNumericsVersion;
  std::string continued_by = {};  ///< later builds, separated by "; "
};

/// Describes how the build with the numerics text `now` differs from the one with `before`, for
/// example "may round differently".
std::string difference(std::string_view before, std::string_view now);

/// Returns a result's numerics version: "version 2", or "version 1 and 2" if both contributed.
std::string calculations_of(const results::RootAttributes& attributes);

/// Returns whether a result's times include the average with which DDP or DiLoCo starts, as
/// before version 17.
inline bool pays_for_start(const results::RootAttributes& attributes) {
  return attributes.numerics_version < 17;
}

/// Returns a warning that names results from different numerics versions and points to the list of
/// changes, or an empty string if all results are comparable.
std::string mixed_numerics(const std::vector<const results::ResultSummary*>& results);
/// Returns that warning for result files. Skips those that are missing, unreadable or open.
std::string mixed_numerics_in(const std::vector<std::filesystem::path>& files);

}  // namespace consim::run
