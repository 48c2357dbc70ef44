// Assembles mini-batches from in-memory data: selection, normalization and augmentation.
//
//   out[k, c, y, x] = (byte − mean_c) / deviation_c      for sample indices[k]; floats are copied
//
// Augmentation (training only) is the standard CIFAR recipe: pad the image with `padding` black
// pixels, take a random crop of the original size, and flip horizontally with probability ½. The
// draws depend only on (seed, node, step). Source: he2016deep.
//
// Guarantees: stateless, so every thread gets the same values. Complexity: linear in the batch's
// elements, about 0.3 ns each without augmentation.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "models/samples.h"
#include "sim/learning/learner/learner.h"

namespace consim::models {

struct Augmentation {
  int padding = 4;     ///< padding of the random crop; 0: no crop
  bool mirror = true;  ///< horizontal flips
};

/// A batch of images with shape N × C × H × W.
struct ImageBatch {
  std::span<float> pixels;
  ImageShape shape;
  std::vector<float> black;  ///< the padding value of each channel
};

/// Crops and flips the images of a training step in place.
void augment(const Augmentation& augmentation, std::uint64_t seed, sim::BatchPlace place,
             const ImageBatch& images);

/// A mini-batch of text.
struct TextBatch {
  std::int64_t length = 0;            ///< T
  std::vector<std::int64_t> inputs;   ///< N × T tokens, or N × 2 × T
  std::vector<std::int64_t> targets;  ///< one per non-padding position
};

class BatchAssembler {
 public:
  /// `samples` must outlive the assembler. Byte inputs require channel statistics.
  BatchAssembler(const Samples& samples, std::span<const ChannelStatistics> statistics);

  /// Writes the normalized inputs. `out` must have exactly their total number of elements.
  void inputs(std::span<const std::int64_t> indices, std::span<float> out) const;
  /// Writes the class labels. Requires classification targets.
  void targets(std::span<const std::int64_t> indices, std::span<std::int64_t> out) const;
  /// Writes the regression targets. Class labels become one-hot vectors.
  void targets(std::span<const std::int64_t> indices, std::span<float> out) const;
  /// Assembles a text batch. For a sequence t_0 … t_n, the inputs are t_0 … t_{n−1} and the targets
  /// are t_1 … t_n. For translation, the source tokens s_1 … s_n precede the inputs. All inputs are
  /// padded to the longest sequence in the batch.
  TextBatch texts(std::span<const std::int64_t> indices) const;
  /// Augments the output of `inputs` in place. Requires images.
  void augment(const Augmentation& augmentation, std::uint64_t seed, sim::BatchPlace place,
               std::span<float> pixels) const;

 private:
  struct Scale {
    float factor;
    float offset;
  };

  const Samples& samples_;
  std::vector<Scale> scales_;  // one per channel; empty for floats
};

}  // namespace consim::models
