// The processor's vectors, and a product of small matrices that keeps its sums in them.
//
// The sources of this folder are compiled once for AVX2 and once for AVX-512, each time into a
// namespace of its own. They call no inline function from elsewhere, not even std::min: the linker
// might give their copy of it to code that runs on any processor.
#pragma once

#include "models/torch/kernels/convolution.h"

#ifdef __AVX512F__
#define CONSIM_INSTRUCTIONS avx512
#define CONSIM_VECTOR_BYTES 64
#else
#define CONSIM_INSTRUCTIONS avx2
#define CONSIM_VECTOR_BYTES 32
#endif

namespace consim::models::kernels::CONSIM_INSTRUCTIONS {

/// The largest vector, anywhere in an array of numbers.
using Vector =
    float __attribute__((vector_size(CONSIM_VECTOR_BYTES), aligned(alignof(float)), may_alias));
inline constexpr int kLanes = sizeof(Vector) / sizeof(float), kVectors = kGroup / kLanes;

inline Vector& at(float* first) { return *reinterpret_cast<Vector*>(first); }
inline const Vector& at(const float* first) { return *reinterpret_cast<const Vector*>(first); }

inline std::int64_t smaller(std::int64_t a, std::int64_t b) { return a < b ? a : b; }
inline void clear(float* first, std::int64_t count) {
  for (std::int64_t i = 0; i < count; ++i) first[i] = 0;
}
inline void copy(const float* from, std::int64_t count, float* to) {
#pragma GCC ivdep
  for (std::int64_t i = 0; i < count; ++i) to[i] = from[i];
}

/// Rows of kGroup numbers that begin `step` numbers apart. The panel with the next kGroup columns
/// begins `across` numbers further on.
template <class Number>
struct Panel {
  Number* first;
  std::int64_t step = kGroup, across = kGroup;
  auto& operator()(std::int64_t row, int vector) const {
    return at(first + row * step + vector / kVectors * across + vector % kVectors * kLanes);
  }
  operator Panel<const float>() const { return {first, step, across}; }
  Panel from_column(std::int64_t column) const {
    return {first == nullptr ? first : first + column / kGroup * across, step, across};
  }
};

/// The index of (row, column) in a matrix that is stored as panels of kGroup columns.
inline std::int64_t in_panels(std::int64_t row, std::int64_t column, std::int64_t rows) {
  return (column / kGroup * rows + row) * kGroup + column % kGroup;
}

/// A left factor in `count` blocks of columns, which begin `step` numbers apart.
struct Blocks {
  Factor first;
  std::int64_t count = 1, step = 0;
};

/// out = left · right, plus `added` if it is given. `added` may be `out`, and its rows may overlap.
struct Product {
  Blocks left;
  Panel<const float> right;
  Panel<float> out;
  Panel<const float> added = {};

  Product from_column(std::int64_t column) const {
    return {left, right.from_column(column), out.from_column(column), added.from_column(column)};
  }
};

/// Three quarters of the registers hold sums. AVX2 has too few for more than one panel.
inline constexpr int kSums = kVectors == 1 ? 24 : 12, kMostPanels = kVectors == 1 ? 4 : 1;

template <int Rows, int Width>
[[gnu::always_inline]] inline void add_terms(const Blocks& left, Panel<const float> right,
                                             Vector (&sums)[Rows][Width]) {
  const Factor& block = left.first;
  for (std::int64_t b = 0; b < left.count; ++b) {
    const float* column = block.first + b * left.step;
#pragma GCC unroll 2
    for (std::int64_t k = 0; k < block.columns;
         ++k, column += block.step, right.first += right.step)
#pragma GCC unroll 24
      for (int i = 0; i < Rows; ++i)
        for (int v = 0; v < Width; ++v) sums[i][v] += column[i * block.row_step] * right(0, v);
  }
}

/// The first `Width` vectors of each row, `Rows` rows at a time; the last ones take fewer.
template <int Rows, int Width>
[[gnu::always_inline]] inline void multiply_rows(Product p) {
  for (Factor& left = p.left.first; left.rows >= Rows; left.rows -= Rows) {
    Vector sums[Rows][Width] = {};
    add_terms(p.left, p.right, sums);
    const auto write = [&](const auto& value) __attribute__((always_inline)) {
#pragma GCC unroll 24
      for (int i = 0; i < Rows; ++i, p.out.first += p.out.step)
#pragma GCC unroll 4
        for (int v = 0; v < Width; ++v) p.out(0, v) = value(i, v);
    };
    if (p.added.first == nullptr) {
      write([&](int i, int v) { return sums[i][v]; });
    } else {
      write([&](int i, int v) { return sums[i][v] + p.added(i, v); });
      p.added.first += Rows * p.added.step;
    }
    left.first += Rows * left.row_step;
  }
  if constexpr (Rows > 1) multiply_rows<(Rows > 12 ? Rows / 2 : Rows - 1), Width>(p);
}

/// Computes `columns` columns, a multiple of kGroup. The more panels it takes at once, the fewer
/// numbers it loads for a multiplication. Each row needs a register for its address, unless the
/// compiler knows the left factor's `row_step`: only then should `MostRows` be above 8.
template <int MostRows, int Panels>
[[gnu::always_inline]] inline void multiply(Product p, std::int64_t columns) {
  constexpr int kPanels = Panels < kMostPanels ? Panels : kMostPanels, kWidth = kPanels * kVectors;
  for (; columns >= kPanels * kGroup; columns -= kPanels * kGroup) {
    multiply_rows<(MostRows < kSums / kWidth ? MostRows : kSums / kWidth), kWidth>(p);
    p = p.from_column(kPanels * kGroup);
  }
  if constexpr (kPanels > 1) multiply<MostRows, kPanels / 2>(p, columns);
}

/// Where a square of pixels begins. It may reach beyond the picture.
struct Place {
  std::int64_t picture = 0, top = 0, left = 0;

  /// To the next of the squares of this size that cover the pictures, row by row.
  void advance(const Pictures& pictures, std::int64_t size) {
    left += size;
    if (left >= pictures.width) *this = {picture, top + size, 0};
    if (top >= pictures.height) *this = {picture + 1, 0, 0};
  }
  /// Of its first number.
  std::int64_t index(const Pictures& pictures) const {
    return ((picture * pictures.height + top) * pictures.width + left) * pictures.channels;
  }
};

}  // namespace consim::models::kernels::CONSIM_INSTRUCTIONS
