// DeMo's compressor: a blockwise discrete cosine transform (DCT) of a tensor, followed by top-k
// sparsification.
//
//   C = A B Dᵀ      B an r × c block, A and D the orthonormal DCT-II matrices of sizes r and c:
//                   a_kj = √(2/r) cos(π (j + ½) k / r),  1/√r for k = 0
//   B <- Aᵀ top(C) D
//
// A tensor of shape (a, b, …) is viewed as a matrix with a rows, and a 1-D tensor as a single row.
// Each side of a block is the largest divisor of the matrix's side that is at most `side`.
//
//   const CosineBlocks blocks({64, 32, 3, 3}, 64);      // 64 × 288, in blocks of 64 × 48
//   blocks.keep_largest<float>(32, tensor);             // 32 coefficients per block
//
// Complexity: O(d·side). Source: peng2024decoupled.
#pragma once

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <span>
#include <vector>

namespace consim::sim {

// Top-k sparsification.
//
//   keep_largest<float>(2, v);      // {3, −5, 1, 4} -> {0, −5, 0, 4}

/// Zeroes all but the `kept` entries of largest magnitude. NaN counts as the largest, and ties
/// favor lower indices. Requires kept >= 1. Takes O(d) on average.
template <class T>
void keep_largest(std::int64_t kept, std::span<T> values) {
  if (kept >= std::ssize(values)) return;
  std::vector<T> sizes(values.size());
  std::ranges::transform(values, sizes.begin(), [](T value) { return std::abs(value); });
  const auto limit = sizes.begin() + kept - 1;
  std::ranges::nth_element(sizes, limit,
                           [](T a, T b) { return a > b || (std::isnan(a) && !std::isnan(b)); });
  const T least = *limit;
  auto ties = std::count(sizes.begin(), sizes.begin() + kept, least);
  for (T& value : values) {
    const T size = std::abs(value);
    const bool is_tie = size == least && ties > 0;
    if (is_tie) --ties;
    if (size <= least && !is_tie) value = 0;
  }
}

class CosineBlocks {
 public:
  CosineBlocks(const std::vector<std::int64_t>& shape, int side);

  std::int64_t count() const { return rows_ * columns_ / (block_rows_ * block_columns_); }
  /// Returns the number of elements per block.
  std::int64_t size() const { return block_rows_ * block_columns_; }
  /// Keeps the `kept` largest DCT coefficients of each block. `tensor` must have the constructor's
  /// shape.
  template <class T>
  void keep_largest(std::int64_t kept, std::span<T> tensor) const;
  /// Replaces each block by its DCT coefficients, of which all but the `kept` largest are 0.
  void to_largest_coefficients(std::int64_t kept, std::span<double> tensor) const;
  /// Applies the inverse DCT to each block.
  void from_coefficients(std::span<double> tensor) const;

 private:
  template <class T, class Change>
  void change_blocks(std::span<T> tensor, const Change& change) const;

  std::int64_t rows_ = 1, columns_ = 1;
  std::int64_t block_rows_ = 1, block_columns_ = 1;
};

}  // namespace consim::sim
