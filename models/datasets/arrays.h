// Custom datasets from NumPy arrays. See docs/own-data.md for examples.
//
//   numpy.savez("mine.npz", x_train=x, y_train=y, x_test=u, y_test=v)      in Python
//   dataset = "arrays", file = "mine.npz"                                  in a scenario
//
// `file` is such an archive, compressed or not, or a folder with x_train.npy, y_train.npy,
// x_test.npy and y_test.npy. The first dimension of each array indexes the samples.
//
//   inputs    uint8: images of shape N × channels × height × width or N × height × width, which
//             are normalized per channel. Other dtypes, in any shape, are converted to float and
//             not normalized.
//   targets   integers: class labels 0, 1, 2, …, where the largest determines the number of
//             classes, or one-hot rows of shape N × classes. Floats: regression targets of shape
//             N × outputs or N.
//
// Errors: InputError if the numbers of inputs and targets differ, training and test shapes differ,
// values aren't finite, or labels are negative.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/description/forward.h"
#include "models/samples.h"

namespace consim::models {

struct Arrays {
  std::string file;
  std::optional<std::int64_t> train_samples = {};  ///< use only the first n; default: all
  bool operator==(const Arrays&) const = default;

  static description::Part<Arrays> part();
  std::string place() const { return file; }
  Dataset all_samples(std::uint64_t seed) const;
};

/// Returns advice on saving the targets as integers if they are floats that look like class labels,
/// and "" otherwise. That is the case for one-hot rows, and if the values are exactly 0, 1, …, k
/// with k < 100.
std::string floats_like_classes(const Samples& samples);

}  // namespace consim::models
