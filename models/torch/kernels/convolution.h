// Two ways to compute a convolution and its gradients on a processor.
//
//   y[k] = Σ_c x[c] * g[k][c],     K × C filters g of r × r, `padding` zeros around x
//
// Pictures have the channels of each pixel side by side (N × H × W × C). K is a multiple of 16.
//
//   std::vector<float> memory(avx2::kWinograd.memory(layer));
//   avx2::kWinograd.forward(layer, x, y, memory.data());
//
// kPatches multiplies the r × r × C numbers that a result depends on with the filters, for a line
// of y at a time. It takes any r, C and stride.
//
// kWinograd needs fewer multiplications (lavin2016fast). It requires r = 3 or 5, stride 1,
// and that C is a multiple of 16. Directly, a tile of m × m results takes m²r²
// multiplications for each pair of channels. Seen as polynomials whose values at α = m + r − 1
// points are multiplied, it takes α²:
//
//   Y = Aᵀ [(G g Gᵀ) ⊙ (Bᵀ d B)] A,     d: the α × α pixels of x that Y depends on
//
// α is 6 here, which takes a quarter of the multiplications for r = 3, and 0.36 of them for r = 5.
// Results differ from exact ones by 10⁻⁶ of their norm, two to three times the error of a direct
// sum.
#pragma once

#include <cstdint>

#include "models/torch/kernels/product.h"

namespace consim::models::kernels {

struct Pictures {
  std::int64_t count, height, width, channels;
};

struct Layer {
  Pictures x, y;
  std::int64_t size, stride, padding;  ///< size: r; the padding is below r
  const float* filters;                ///< K × C × r × r
};

/// That of y is given. The others are written, unless they are null.
struct Gradients {
  const float* y;
  float *x, *filters;
};

struct Convolution {
  /// How many numbers the other two need as `memory`.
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
