// Batch and group norm (norm.h), with the ReLU that follows them.
//
//   BatchNormRelu norm(16, /*with_relu=*/true);
//   const at::Tensor y = norm.forward(x);                 // x, y: N × 16 × H × W
//
// They have the parameters and buffers of LibTorch's modules, with the same names, and the same
// results up to rounding. They pass over the numbers twice in each direction, the ReLU and a
// shortcut included. LibTorch's operators are used when the work of a step is counted, when the
// network is exported, on GPUs, and for second derivatives. Batch norms also use them to recompute
// their statistics, and for gradients in an evaluation.
#pragma once

#include <torch/nn/module.h>

namespace consim::models {

struct BatchNormRelu : torch::nn::Module {
  BatchNormRelu(std::int64_t channels, bool with_relu);
  at::Tensor forward(const at::Tensor& x) { return forward_with(x, {}); }
  /// With a shortcut, the end of a residual block: relu(norm(x) + shortcut).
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
