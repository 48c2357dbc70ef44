// Two CPU kernels for a convolution and its gradients.
//
//   y[k] = Σ_c x[c] * g[k][c],     K × C filters g of r × r, `padding` zeros around x
//
// Images are channels-last (N × H × W × C). K must be a multiple of 16.
//
//   std::vector<float> memory(avx2::kWinograd.memory(layer));
//   avx2::kWinograd.forward(layer, x, y, memory.data());
//
// kPatches is an implicit im2col: it multiplies the r × r × C input patch of each output pixel with
// the filters, one row of y at a time. It supports any r, C and stride.
//
// kWinograd needs fewer multiplications (lavin2016fast). It requires r = 3 or 5, stride 1, and C a
// multiple of 16. Computed directly, an m × m output tile takes m²r² multiplications per pair of
// channels. Treating inputs and filters as polynomials and multiplying their values at
// α = m + r − 1 points takes only α²:
//
//   Y = Aᵀ [(G g Gᵀ) ⊙ (Bᵀ d B)] A,     d: the α × α pixels of x that Y depends on
//
// Here α = 6, which needs 25 % of the multiplications for r = 3 and 36 % for r = 5. The relative
// error in norm is 10⁻⁶, two to three times that of a direct sum.
#pragma once

#include <cstdint>

#include "models/kernels/product.h"

namespace consim::models::kernels {

struct BatchShape {
  std::int64_t count, height, width, channels;
};

struct Layer {
  BatchShape x, y;
  std::int64_t size, stride, padding;  ///< size is r; padding must be less than r
  const float* filters;                ///< K × C × r × r
};

/// Gradients with respect to y (input), and to x and the filters (outputs, skipped if null).
struct Gradients {
  const float* y;
  float *x, *filters;
};

struct Convolution {
  /// Returns the number of floats of scratch `memory` that `forward` and `backward` need.
  std::int64_t (*memory)(const Layer& layer);
  void (*forward)(const Layer& layer, const float* x, float* y, float* memory);
  void (*backward)(const Layer& layer, const float* x, const Gradients& d, float* memory);
};

namespace avx2 {
extern const Convolution kWinograd, kPatches;
}
namespace avx512 {
extern const Convolution kWinograd, kPatches;
}

}  // namespace consim::models::kernels
