// SIMD vector types, and a matrix multiplication microkernel that accumulates in registers.
//
// The sources in this folder are compiled once for AVX2 and once for AVX-512, into separate
// namespaces. They must not call inline functions from elsewhere, not even std::min: the linker
// might use their AVX copy in code that has to run on any CPU.
#pragma once

#include "models/kernels/convolution.h"

#ifdef __AVX512F__
#define CONSIM_INSTRUCTIONS avx512
#define CONSIM_VECTOR_BYTES 64
#else
#define CONSIM_INSTRUCTIONS avx2
#define CONSIM_VECTOR_BYTES 32
#endif

namespace consim::models::kernels::CONSIM_INSTRUCTIONS {

/// The widest SIMD vector of floats. It may be unaligned.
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

/// A panel of kGroup columns whose rows are `step` elements apart. The next panel starts `across`
/// elements later.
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

/// Returns the index of (row, column) in a matrix that is stored as panels of kGroup columns.
inline std::int64_t in_panels(std::int64_t row, std::int64_t column, std::int64_t rows) {
  return (column / kGroup * rows + row) * kGroup + column % kGroup;
}

/// A left factor that consists of `count` column blocks, `step` elements apart.
struct Blocks {
  Factor first;
  std::int64_t count = 1, step = 0;
};

/// Operands of out = left · right + added. `added` is optional, may alias `out`, and may have
/// overlapping rows.
struct Product {
  Blocks left;
  Panel<const float> right;
  Panel<float> out;
  Panel<const float> added = {};

  Product from_column(std::int64_t column) const {
    return {left, right.from_column(column), out.from_column(column), added.from_column(column)};
  }
};

/// Accumulators take three quarters of the registers. With AVX2 that is enough for only one panel.
inline constexpr int kSums = kVectors == 1 ? 24 : 12, kMaxPanels = kVectors == 1 ? 4 : 1;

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

/// Computes the first `Width` vectors of each row, `Rows` rows at a time, with smaller blocks for
/// the remainder.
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

/// Computes `columns` columns, a multiple of kGroup. Processing more panels at once reduces the
/// loads per multiplication. Each row needs an address register unless the compiler knows the left
/// factor's `row_step`, so only then should `MaxRows` exceed 8.
template <int MaxRows, int Panels>
[[gnu::always_inline]] inline void multiply(Product p, std::int64_t columns) {
  constexpr int kPanels = Panels < kMaxPanels ? Panels : kMaxPanels, kWidth = kPanels * kVectors;
  for (; columns >= kPanels * kGroup; columns -= kPanels * kGroup) {
    multiply_rows<(MaxRows < kSums / kWidth ? MaxRows : kSums / kWidth), kWidth>(p);
    p = p.from_column(kPanels * kGroup);
  }
  if constexpr (kPanels > 1) multiply<MaxRows, kPanels / 2>(p, columns);
}

/// The top-left corner of a square tile, which may extend beyond the image.
struct Place {
  std::int64_t image = 0, top = 0, left = 0;

  /// Advances to the next tile of this size, row by row and then image by image.
  void advance(const BatchShape& images, std::int64_t size) {
    left += size;
    if (left >= images.width) *this = {image, top + size, 0};
    if (top >= images.height) *this = {image + 1, 0, 0};
  }
  /// Returns the index of the tile's first element.
  std::int64_t index(const BatchShape& images) const {
    return ((image * images.height + top) * images.width + left) * images.channels;
  }
};

}  // namespace consim::models::kernels::CONSIM_INSTRUCTIONS
