// Batch norm and group norm of channels-last images, with an optional shortcut and ReLU:
//
//   y = max(γ (x − x̄) / sqrt(variance + ε) + β + shortcut, minimum)
//
// The statistics are taken over a set of images: the whole batch for batch norm, and each image for
// group norm. `moments` has a row of means and a row of variances per set, with a column per
// channel.
//
//   normalize(layer, {x, nullptr, y}, moments);
//   differentiate(layer, {x, y, dy, layer.minimum, dx, dx}, moments, of_parameters);
#pragma once

#include "models/kernels/norm_loops.h"

namespace consim::models {

struct NormLayer {
  std::int64_t images, channels, pixels;
  std::int64_t groups;  ///< 0: batch norm
  const float *weight, *bias;
  double epsilon;
  float minimum;  ///< 0 with a ReLU, and −∞ without

  std::int64_t size() const { return images * channels * pixels; }
};

/// Writes y and the moments.
void normalize(const NormLayer& layer, const NormForward& numbers, float* moments);
/// Applies batch norm with given statistics, as in evaluation mode.
void normalize(const NormLayer& layer, const NormForward& numbers, const float* mean,
               const float* variance);
/// Writes d and dx, and adds the gradients of γ and β to the two rows of `of_parameters`.
void differentiate(const NormLayer& layer, const NormBackward& numbers, const float* moments,
                   float* of_parameters);

}  // namespace consim::models
