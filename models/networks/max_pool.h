// The largest number of each window of size × size pixels, for each channel.
//
//   MaxPool pool(3, /*step=*/2);
//   const at::Tensor y = pool.forward(x);     // x: N × C × 15 × 15, y: N × C × 7 × 7
//
// Results and slopes are those of LibTorch's module without padding, to the last bit. Its own loops
// are faster; they take pictures whose channels lie side by side and are a multiple of 8.
#pragma once

#include <torch/nn/module.h>

namespace consim::models {

struct MaxPool : torch::nn::Module {
  MaxPool(std::int64_t window, std::int64_t step) : size(window), stride(step) {}
  at::Tensor forward(const at::Tensor& x);

  std::int64_t size, stride;
};

}  // namespace consim::models
