// Matrix multiplication for the layer sizes of small models.
//
//   avx2::product({x, 32, 784, 784}, Factor{w, 64, 784, 784}.transposed(), bias, y);
//
// OpenBLAS clears the result and packs both factors before multiplying, which takes a fifth of its
// time at these sizes. This kernel reads the left factor in place, unless it is transposed.
#pragma once

#include <cstdint>

namespace consim::models::kernels {

inline constexpr std::int64_t kGroup = 16;  ///< columns or channels that are computed at once

/// A strided matrix whose element (i, k) is first[i · row_step + k · step]. One of the steps is 1.
struct Factor {
  const float* first;
  std::int64_t rows, columns, row_step, step = 1;
  [[gnu::always_inline]] Factor transposed() const {
    return {first, columns, rows, step, row_step};
  }
};

/// Computes out = left · right in row-major order, and adds `bias` to each row unless it is null.
/// Requires nonempty factors. Uses 230 KiB of stack.
using Multiply = void (*)(const Factor& left, const Factor& right, const float* bias, float* out);

namespace avx2 {
void product(const Factor& left, const Factor& right, const float* bias, float* out);
}
namespace avx512 {
void product(const Factor& left, const Factor& right, const float* bias, float* out);
}

/// Maximum number of elements in the right factor. Beyond this size, OpenBLAS is equally fast.
inline constexpr std::int64_t kLargestFactor = 1 << 18;

}  // namespace consim::models::kernels
