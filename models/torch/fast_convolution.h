// Routes LibTorch's convolutions to the kernels of kernels/convolution.h where they apply.
//
//   use_fast_convolutions();
//   y = conv(x);                     // any torch::nn::Conv2d, also in custom models
//
// LibTorch's own implementation is used if the output channels aren't a multiple of 16, there are
// few pixels, the convolution is grouped or dilated, the dtype isn't float32, the CPU lacks AVX2,
// or the tensors are on a GPU. It also handles large layers to which Winograd's method doesn't
// apply.
#pragma once

namespace consim::models {

/// Enables the kernels for all threads and for the rest of the process's lifetime.
void use_fast_convolutions();

}  // namespace consim::models
