// Handwritten digits: 1797 grayscale images of 8 × 8 pixels in 10 classes. They are embedded in the
// binary, so they need no files and no download.
//
//   dataset = "digits"
//
// Each pixel counts the dark points in a 4 × 4 block of the scan, from 0 to 16. The first 1437
// images are the training set and the other 360 the test set; both are roughly class-balanced. A
// nearest-centroid classifier reaches 85 % test accuracy, and a small neural network more than 95
// %.
//
// These are the test images of "Optical Recognition of Handwritten Digits" by E. Alpaydin and
// C. Kaynak, from the UCI Machine Learning Repository, under the license CC BY 4.0
// (https://creativecommons.org/licenses/by/4.0/). Source: alpaydin1998optical.
//
// digits.gz stores each image as one label byte followed by 64 pixel bytes, row by row.
#pragma once

#include <cstdint>
#include <span>

#include "base/description/forward.h"
#include "base/embedded_text.h"
#include "models/files/data_files.h"
#include "models/samples.h"

namespace consim::models {

struct Digits {
  static constexpr std::int64_t kTrainSamples = 1437;

  std::int64_t train_samples = kTrainSamples;  ///< use only the first n
  bool operator==(const Digits&) const = default;

  static description::Part<Digits> part();
  Published published() const;
  Dataset all_samples(std::uint64_t seed) const;
};

/// Returns the embedded file digits.gz.
std::span<const base::EmbeddedText> embedded_digits();

}  // namespace consim::models
