// EvoNorm-S0, a combined normalization and activation layer. Source: liu2020evolving
//
//   y = γ x σ(v x) / sqrt(s² + ε) + β,   ε = 1e-5
//
// s² is the biased variance over a group of channels of one image. γ, β and v are per-channel
// parameters, initialized to 1, 0 and 1.
//
//   const auto norm = std::make_shared<EvonormS0>(16);
//   const at::Tensor y = norm->forward(x);       // x, y: N × 16 × H × W
//
// The fused implementation reads each image from memory once forward and once backward, if it fits
// into the CPU cache; separate LibTorch operators would each make another pass. Those operators are
// still used for FLOP counting, for export, and for second derivatives.
#pragma once

#include <torch/nn/module.h>

namespace consim::models {

struct EvonormS0 : torch::nn::Module {
  /// Uses gcd(channels, 8) groups.
  explicit EvonormS0(std::int64_t channels);
  at::Tensor forward(const at::Tensor& x);

  std::int64_t groups;
  at::Tensor weight, bias, v;  ///< γ, β, v
};

}  // namespace consim::models
