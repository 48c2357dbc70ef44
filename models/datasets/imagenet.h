// Downsampled ImageNet: 1,281,167 training and 50,000 test images, 32 × 32 or 64 × 64 RGB, in 1000
// classes. Source: chrabaszcz2017downsampled.
//
// Files train_data_batch_1.npz … train_data_batch_10.npz and val_data.npz, each with the arrays
//
//   data      N × 3·side² bytes: each image's red plane, row by row, then green, then blue
//   labels    N integers from 1 to 1000 (converted to 0 … 999)
//
// `data_dir` is their folder. They may also be inside the archives Imagenet32_train_npz.zip and
// Imagenet32_val_npz.zip, or Imagenet64_train_part1_npz.zip, Imagenet64_train_part2_npz.zip and
// Imagenet64_val_npz.zip, or in folders with these names. The default is the folder "imagenet32" or
// "imagenet64" in the search paths of models/files/data_files.h.
//
// With `train_samples`, only the files that hold these samples are read and need to exist, and the
// normalization statistics come from these files. Errors: InputError with the first problem in the
// training files and the first in the test file. Memory: 4.1 GB for 32 × 32, plus the largest file
// while reading an archive.
#pragma once

#include <cstdint>
#include <string>

#include "base/description/forward.h"
#include "models/files/data_files.h"
#include "models/samples.h"

namespace consim::models {

struct Imagenet {
  int side = 32;  ///< or 64
  DataFiles files = {};
  bool operator==(const Imagenet&) const = default;

  static constexpr std::int64_t kTrainSamples = 1'281'167;
  static description::Part<Imagenet> part();
  std::string place() const;
  Published published() const;
  Dataset all_samples(std::uint64_t seed) const;
};

}  // namespace consim::models
