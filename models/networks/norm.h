// The normalization layer after each convolution.
//
//   batch      over the mini-batch, with running statistics for evaluation (momentum 0.1,
//              ε = 1e-5). Source: ioffe2015batch
//   group      over gcd(channels, 4) groups of channels of one image. Source: wu2018group
//   evonorm    EvoNorm-S0, x·σ(v·x) / sqrt(variance + ε)·γ + β with the variance over
//              gcd(channels, 8) groups of channels of one image. It replaces both the normalization
//              and the ReLU. Source: liu2020evolving
//   none       convolutions have a bias instead
#pragma once

#include <cstdint>

#include "base/description/tagged.h"

namespace consim::models {

enum class Norm : std::uint8_t { kBatch, kGroup, kEvonorm, kNone };

inline description::Format<Norm> norm_format() {
  return description::choice<Norm>({{"batch", Norm::kBatch},
                                    {"group", Norm::kGroup},
                                    {"evonorm", Norm::kEvonorm},
                                    {"none", Norm::kNone}});
}

}  // namespace consim::models
