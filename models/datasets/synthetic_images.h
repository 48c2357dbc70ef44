// Synthetic images generated from the seed, for tests, demos and benchmarks. They need no files.
//
// Each class has three smooth patterns (for each channel, a 5 × 5 grid of random values, upsampled
// bilinearly). A sample is contrast · (a pattern of its class, shifted cyclically by up to an
// eighth of the side) + a fainter pattern of a random class + pixel noise, rounded to a byte.
// Sample i has label i mod classes. With ten classes the task is learnable but not trivial: a
// nearest-centroid classifier reaches about 60 % accuracy, and a small neural network more than 90
// %.
//
// Requires at least one training and one test sample, 1 ≤ channels ≤ 16, 4 ≤ height, width ≤ 512,
// and at most 2^31 bytes in total. Guarantees: bitwise reproducible unless the compiler fuses
// multiply-adds (only sums and products of IEEE doubles are used), and independent of other random
// draws. Sample i doesn't depend on the dataset size. Complexity: about 10 ns per pixel.
#pragma once

#include <cstdint>
#include <vector>

#include "base/description/forward.h"
#include "base/errors.h"
#include "models/samples.h"

namespace consim::models {

/// Maximum total size of all images.
inline constexpr std::int64_t kMaxSyntheticBytes = std::int64_t{1} << 31;

struct SyntheticImages {
  std::int64_t train_samples = 6000;
  std::int64_t test_samples = 1000;
  int channels = 1;
  int height = 28;
  int width = 28;
  int classes = 10;
  bool operator==(const SyntheticImages&) const = default;

  static description::Part<SyntheticImages> part();
  Dataset all_samples(std::uint64_t seed) const;

  /// Returns the number of bytes per image.
  std::int64_t pixels() const { return std::int64_t{channels} * height * width; }
};

/// Returns all problems of the configuration.
std::vector<base::Problem> check(const SyntheticImages& config);

}  // namespace consim::models
