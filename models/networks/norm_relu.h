// Batch norm and group norm (norm.h), fused with the following ReLU.
//
//   BatchNormRelu norm(16, /*with_relu=*/true);
//   const at::Tensor y = norm.forward(x);                 // x, y: N × 16 × H × W
//
// Parameters and buffers have the same names as in LibTorch's modules, and results agree up to
// rounding. Forward and backward each make two passes over the data, including the ReLU and a
// residual addition. LibTorch's operators are used instead for FLOP counting, for export, on GPUs,
// and for second derivatives. Batch norm also uses them to recompute its statistics, and for
// gradients in evaluation mode.
#pragma once

#include <torch/nn/module.h>

namespace consim::models {

struct BatchNormRelu : torch::nn::Module {
  BatchNormRelu(std::int64_t channels, bool with_relu);
  at::Tensor forward(const at::Tensor& x) { return forward_with(x, {}); }
  /// With a shortcut, computes the end of a residual block: relu(norm(x) + shortcut).
  at::Tensor forward_with(const at::Tensor& x, const c10::optional<at::Tensor>& shortcut);

  bool has_relu;
  at::Tensor weight, bias, running_mean, running_var, num_batches_tracked;
};

struct GroupNormRelu : torch::nn::Module {
  GroupNormRelu(std::int64_t number, std::int64_t channels, bool with_relu = false);
  at::Tensor forward(const at::Tensor& x);

  std::int64_t groups;
  bool has_relu;
  at::Tensor weight, bias;
};

}  // namespace consim::models
