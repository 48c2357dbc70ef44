// From the data in memory to the numbers a network sees: selection, augmentation, normalisation.
//
//   out[k, c, y, x] = (byte − mean_c) / deviation_c      of sample indices[k]; floats as they are
//
// Augmentation (training only) is He's for CIFAR: the picture is framed by `padding` black pixels,
// a window of its own size is cut out at random, and it is mirrored with probability ½; draws are a
// function of (seed, node, step). Source: he2016deep.
//
// Guarantees: no state; the same numbers for any thread. Complexity: O(batch · numbers), about 0.3
// ns a number without augmentation.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "models/samples.h"
#include "sim/learning/learner.h"

namespace consim::models {

struct Augmentation {
  int padding = 4;     ///< of the random crop; 0: none
  bool mirror = true;  ///< horizontal flips
};

/// Images of N × C × H × W numbers.
struct ImageBatch {
  std::span<float> pixels;
  ImageShape shape;
  std::vector<float> black;  ///< the padding value of each channel
};

/// Crops and mirrors the images of a training step in place.
void augment(const Augmentation& augmentation, std::uint64_t seed, sim::BatchPlace place,
             const ImageBatch& images);

/// A mini-batch of text.
struct TextBatch {
  std::int64_t length = 0;            ///< T
  std::vector<std::int64_t> inputs;   ///< N × T tokens, or N × 2 × T
  std::vector<std::int64_t> targets;  ///< one for each token of the texts that isn't padding
};

class BatchAssembler {
 public:
  /// `samples` must live longer. Bytes need the statistics of their channels.
  BatchAssembler(const Samples& samples, std::span<const ChannelStatistics> statistics);

  /// Requires as many numbers in `out` as the inputs have.
  void inputs(std::span<const std::int64_t> indices, std::span<float> out) const;
  /// Requires samples with classes.
  void targets(std::span<const std::int64_t> indices, std::span<std::int64_t> out) const;
  /// The samples' numbers. A class becomes a one-hot vector.
  void targets(std::span<const std::int64_t> indices, std::span<float> out) const;
  /// Of texts with the tokens t_0 … t_n: the inputs are t_0 … t_{n−1} and then padding, the
  /// targets t_1 … t_n. A source comes before its text, as s_1 … s_n. Each has the length of the
  /// longest.
  TextBatch texts(std::span<const std::int64_t> indices) const;
  /// In place: changes the inputs of a training batch assembled before. Requires pictures.
  void augment(const Augmentation& augmentation, std::uint64_t seed, sim::BatchPlace place,
               std::span<float> pixels) const;

 private:
  struct Scale {
    float factor;
    float offset;
  };

  const Samples& samples_;
  std::vector<Scale> scales_;  // of each channel; none for floats
};

}  // namespace consim::models
