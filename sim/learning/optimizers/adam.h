// Adam and AdamW, in PyTorch's convention:
//
//   g <- ∇ + weight_decay·x_point                                  (Adam)
//   m <- β₁·m + (1 − β₁)·g;   v <- β₂·v + (1 − β₂)·g²
//   x_out <- (1 − η·weight_decay)·x − η·m̂ / (√v̂ + ε)              (AdamW; Adam: x − …)
//
// with m̂ = m / (1 − β₁ᵗ), v̂ = v / (1 − β₂ᵗ) at the t-th update; m and v start at 0.
// Source: kingma2015adam, loshchilov2019decoupled.
//
//   update<float>(AdamW{.beta1 = 0.95}, {eta, t}, {point, x, gradient, {m, v}, out});
//
// Complexity: one pass over d elements. All arithmetic is in the element type, float or double.
#pragma once

#include <limits>
#include <string>
#include <vector>

#include "sim/learning/optimizers/optimizer_part.h"

namespace consim::sim {

/// With `decoupled` (AdamW), weight decay is applied directly to x instead of added to the
/// gradient.
template <bool decoupled>
struct AdamWith {
  double beta1 = 0.9;
  double beta2 = 0.999;
  double epsilon = 1e-8;
  double weight_decay = decoupled ? 0.01 : 0;
  bool operator==(const AdamWith&) const = default;

  static constexpr bool kDecaysGradient = !decoupled;
  static description::Part<AdamWith> part();
  std::vector<std::string> states() const { return {"first_moment", "second_moment"}; }
  std::vector<Elementwise> work() const;
  double reach(double) const { return std::numeric_limits<double>::quiet_NaN(); }
};
using Adam = AdamWith<false>;
using AdamW = AdamWith<true>;

template <class T, bool decoupled>
void update(const AdamWith<decoupled>& adam, StepSize size, const StepRows<T>& rows);

}  // namespace consim::sim
