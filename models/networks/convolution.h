// Convolution, normalization and activation blocks shared by the models in this folder.
#pragma once

#include <torch/nn/modules/container/any.h>
#include <torch/nn/modules/conv.h>

#include "models/networks/norm.h"

namespace consim::models {

struct ConvolutionSize {
  std::int64_t inputs = 0, outputs = 0;  ///< channels
  int kernel = 3;
  int stride = 1;
};

/// Returns a convolution with "same" padding and weights drawn from N(0, 2/fan_in). It has a bias,
/// initialized to 0, only if no normalization follows.
torch::nn::Conv2d convolution(const ConvolutionSize& size, Norm followed_by);

/// Returns the normalization layer, followed by a ReLU if `has_relu`. EvoNorm has its own
/// activation.
torch::nn::AnyModule make_norm(Norm norm, std::int64_t channels, bool has_relu);

at::Tensor relu_unless_evonorm(at::Tensor x, Norm norm);

/// Converts images to the channels-last memory format (N × H × W × C) that the fast convolutions
/// and norms expect. Other operators preserve this format.
at::Tensor to_channels_last(const at::Tensor& images);

/// Returns x in a memory format that is safe for a strided 1 × 1 convolution. On CPUs with AVX2 but
/// no AVX-512, its backward pass in LibTorch 1.13 writes out of bounds if the input is
/// channels-last and the number of channels isn't a multiple of 8.
at::Tensor format_for_projection(const at::Tensor& x);

}  // namespace consim::models
