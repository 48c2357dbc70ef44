// Inner loops of max pooling, for channels-last images.
//
// They are compiled without LibTorch's headers and with full optimization.
//
//   const Pool pool{.x = {32, 15, 15, 64}, .size = 3, .stride = 2};   // y: 32 × 7 × 7 × 64
//   max_pool_forward(pool, x, y, places);
//   max_pool_backward(pool, dy, places, dx);
#pragma once

#include <cstdint>

#include "models/kernels/convolution.h"

namespace consim::models {

inline constexpr int kPoolLanes = 8;  ///< channels that are compared at once

/// A pooling problem. The window must fit into x, and the channels must be a multiple of
/// kPoolLanes.
struct Pool {
  kernels::BatchShape x;
  std::int64_t size, stride;  ///< window size and stride

  std::int64_t after(std::int64_t length) const { return (length - size) / stride + 1; }
};

/// Computes y, and stores in `places` the offset of each maximum within its window.
void max_pool_forward(const Pool& pool, const float* x, float* y, std::int32_t* places);
/// Computes the input gradient, overwriting all of dx.
void max_pool_backward(const Pool& pool, const float* dy, const std::int32_t* places, float* dx);

}  // namespace consim::models
