#include "sim/learning/operations/cosine_blocks.h"

#include <algorithm>
#include <cmath>
#include <functional>
#include <numbers>
#include <numeric>

#include "base/check.h"

namespace consim::sim {

namespace {

std::int64_t largest_divisor(std::int64_t number, std::int64_t most) {
  std::int64_t divisor = std::min(number, most);
  while (number % divisor != 0) --divisor;
  return divisor;
}

/// A row-major matrix.
struct Matrix {
  std::int64_t rows = 0, columns = 0;
  std::vector<double> values = std::vector<double>(static_cast<std::size_t>(rows * columns));
  double* row(std::int64_t i) { return values.data() + i * columns; }
  const double* row(std::int64_t i) const { return values.data() + i * columns; }
};

Matrix cosines(std::int64_t n) {
  Matrix result{n, n};
  const auto size = static_cast<double>(n);
  for (std::int64_t k = 0; k < n; ++k)
    for (std::int64_t j = 0; j < n; ++j)
      result.row(k)[j] = std::sqrt((k == 0 ? 1 : 2) / size) *
                         std::cos(std::numbers::pi * (static_cast<double>(j) + 0.5) *
                                  static_cast<double>(k) / size);
  return result;
}

Matrix transposed(const Matrix& a) {
  Matrix result{a.columns, a.rows};
  for (std::int64_t i = 0; i < a.rows; ++i)
    for (std::int64_t j = 0; j < a.columns; ++j) result.row(j)[i] = a.row(i)[j];
  return result;
}

Matrix product(const Matrix& a, const Matrix& b) {
  Matrix result{a.rows, b.columns};
  for (std::int64_t i = 0; i < a.rows; ++i)
    for (std::int64_t k = 0; k < a.columns; ++k)
      for (std::int64_t j = 0; j < b.columns; ++j) result.row(i)[j] += a.row(i)[k] * b.row(k)[j];
  return result;
}

struct BlockDct {
  Matrix a, d;
  Matrix at = transposed(a), dt = transposed(d);
  Matrix largest(std::int64_t kept, const Matrix& block) const {
    Matrix coefficients = product(product(a, block), dt);
    keep_largest<double>(kept, coefficients.values);
    return coefficients;
  }
  Matrix inverse(const Matrix& coefficients) const { return product(product(at, coefficients), d); }
};

}  // namespace

CosineBlocks::CosineBlocks(const std::vector<std::int64_t>& shape, int side) {
  if (shape.size() > 1) rows_ = shape.front();
  columns_ = std::accumulate(shape.begin(), shape.end(), std::int64_t{1}, std::multiplies<>()) /
             std::max<std::int64_t>(1, rows_);
  CONSIM_ASSERT(side >= 1 && rows_ >= 1 && columns_ >= 1, side, rows_, columns_);
  block_rows_ = largest_divisor(rows_, side);
  block_columns_ = largest_divisor(columns_, side);
}

template <class T, class Change>
void CosineBlocks::change_blocks(std::span<T> tensor, const Change& change) const {
  CONSIM_ASSERT(std::ssize(tensor) == rows_ * columns_, tensor.size(), rows_, columns_);
  const BlockDct dct{cosines(block_rows_), cosines(block_columns_)};
  Matrix block{block_rows_, block_columns_};
  for (std::int64_t top = 0; top < rows_; top += block_rows_)
    for (std::int64_t left = 0; left < columns_; left += block_columns_) {
      T* const first = tensor.data() + top * columns_ + left;
      for (std::int64_t i = 0; i < block_rows_; ++i)
        std::copy_n(first + i * columns_, block_columns_, block.row(i));
      const Matrix result = change(dct, block);
      for (std::int64_t i = 0; i < block_rows_; ++i)
        std::transform(result.row(i), result.row(i) + block_columns_, first + i * columns_,
                       [](double value) { return static_cast<T>(value); });
    }
}

template <class T>
void CosineBlocks::keep_largest(std::int64_t kept, std::span<T> tensor) const {
  if (kept >= size()) return;
  change_blocks(tensor, [&](const BlockDct& dct, const Matrix& block) {
    return dct.inverse(dct.largest(kept, block));
  });
}

void CosineBlocks::to_largest_coefficients(std::int64_t kept, std::span<double> tensor) const {
  change_blocks(tensor,
                [&](const BlockDct& dct, const Matrix& block) { return dct.largest(kept, block); });
}

void CosineBlocks::from_coefficients(std::span<double> tensor) const {
  change_blocks(tensor,
                [](const BlockDct& dct, const Matrix& block) { return dct.inverse(block); });
}

template void CosineBlocks::keep_largest(std::int64_t, std::span<float>) const;
template void CosineBlocks::keep_largest(std::int64_t, std::span<double>) const;

}  // namespace consim::sim
