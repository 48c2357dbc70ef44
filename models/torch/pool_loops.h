// The loops of a max pool over pictures whose channels lie side by side for each pixel.
//
// They are compiled without LibTorch's headers, and with all optimisations.
//
//   const Pool pool{.x = {32, 15, 15, 64}, .size = 3, .stride = 2};   // y: 32 × 7 × 7 × 64
//   take_largest(pool, x, y, places);
//   pass_back(pool, dy, places, dx);
#pragma once

#include <cstdint>

#include "models/torch/kernels/convolution.h"

namespace consim::models {

inline constexpr int kPoolLanes = 8;  ///< channels that are compared at once

/// Requires that windows fit into x, and that its channels are a multiple of kPoolLanes.
struct Pool {
  kernels::Pictures x;
  std::int64_t size, stride;  ///< of the windows

  std::int64_t after(std::int64_t length) const { return (length - size) / stride + 1; }
};

/// `places` has a number for each of y: where in its window it was found.
void take_largest(const Pool& pool, const float* x, float* y, std::int32_t* places);
/// Writes all of dx.
void pass_back(const Pool& pool, const float* dy, const std::int32_t* places, float* dx);

}  // namespace consim::models
