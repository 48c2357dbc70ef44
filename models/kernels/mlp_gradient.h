// Backpropagation for an MLP with cross-entropy loss, without autograd. For a small MLP, LibTorch
// spends more time on recording and dispatching operators than on arithmetic.
//
//   forward    h₀ = inputs,  zₗ = hₗ Wₗᵀ + bₗ,  hₗ₊₁ = max(zₗ, 0)
//   backward   d = (softmax(z) − targets) / N  for the last layer, then
//              ∇Wₗ = dᵀ hₗ,  ∇bₗ = the sum of d's rows,  d ← d Wₗ where hₗ > 0, and 0 elsewhere
//
//   MlpGradient gradient({784, 64, 10}, kernels::avx2::product);
//   const double loss = gradient({inputs, classes}, x, g);
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "models/kernels/product.h"
#include "models/loss.h"

namespace consim::models {

struct LabelledBatch {
  std::span<const float> inputs;          ///< N rows
  std::span<const std::int64_t> classes;  ///< N ≥ 1
  CrossEntropy loss = {};
};

class MlpGradient {
 public:
  /// `widths` lists the sizes of the input, the hidden layers and the output.
  MlpGradient(const std::vector<std::int64_t>& widths, kernels::Multiply multiply);

  /// Returns the mean loss. Parameters and gradient are in the order W₀, b₀, W₁, b₁, …
  double operator()(const LabelledBatch& batch, const float* parameters, float* gradient);

 private:
  struct Layer {
    std::int64_t inputs, outputs;
    std::int64_t weight, bias;          ///< offsets into the parameters
    std::vector<float> y = {}, d = {};  ///< activations, and the gradient of z
  };

  kernels::Factor inputs_of(std::size_t layer, const LabelledBatch& batch) const;
  void forward(const LabelledBatch& batch, const float* parameters);
  void backward(const LabelledBatch& batch, const float* parameters, float* gradient);

  std::vector<Layer> layers_;
  kernels::Multiply multiply_;
};

}  // namespace consim::models
