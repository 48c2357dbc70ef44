// Replacements for LibTorch's matrix products that use kernels/product.h for small matrices.
//
//   y = fast_linear(layer, x);                             // as layer(x)
//   scores = fast_matmul(queries, keys.transpose(2, 3));   // as at::matmul
//
// Outputs and gradients equal LibTorch's up to rounding. Views, such as attention heads, are read
// without copying. Operands that need broadcasting fall back to LibTorch.
#pragma once

#include <ATen/core/Tensor.h>
#include <torch/nn/modules/linear.h>

namespace consim::models {

at::Tensor fast_linear(const at::Tensor& x, const at::Tensor& weight, const at::Tensor& bias = {});
inline at::Tensor fast_linear(const torch::nn::Linear& layer, const at::Tensor& x) {
  return fast_linear(x, layer->weight, layer->bias);
}
at::Tensor fast_matmul(const at::Tensor& a, const at::Tensor& b);

}  // namespace consim::models
