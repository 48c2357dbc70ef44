// Max pooling over windows of size × size pixels.
//
//   MaxPool pool(3, /*step=*/2);
//   const at::Tensor y = pool.forward(x);     // x: N × C × 15 × 15, y: N × C × 7 × 7
//
// Outputs and gradients are bitwise equal to those of LibTorch's MaxPool2d without padding. Faster
// custom loops are used for channels-last inputs whose number of channels is a multiple of 8.
#pragma once

#include <torch/nn/module.h>

namespace consim::models {

struct MaxPool : torch::nn::Module {
  MaxPool(std::int64_t window, std::int64_t step) : size(window), stride(step) {}
  at::Tensor forward(const at::Tensor& x);

  std::int64_t size, stride;
};

}  // namespace consim::models
