// Kernels on blocks of columns of parameter rows: weighted sums, means and running moments.
//
// All are elementwise, so one block of columns of all rows stays in cache through a chain of
// kernels. Reductions over columns are split into "summation pieces" of kPiece columns. The order
// of additions within a piece is fixed, and callers add the pieces in order, so no result depends
// on how columns are divided among threads.
//
//   combine(out, {{w_0, x_0}, {w_1, x_1}});     // out = w_0·x_0 + w_1·x_1, in this order
//   double part = fold(x, mean, 1.0 / k);       // adds the k-th row; its share of Σ (x − mean)²
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>

namespace consim::sim {

/// Columns begin, …, end − 1 of a row.
struct ColumnRange {
  std::int64_t begin = 0;
  std::int64_t end = 0;
  std::size_t size() const { return static_cast<std::size_t>(end - begin); }
};

/// Returns the intersection of two ranges, which may be empty.
constexpr ColumnRange common(ColumnRange a, ColumnRange b) {
  const std::int64_t begin = a.begin > b.begin ? a.begin : b.begin;
  const std::int64_t end = a.end < b.end ? a.end : b.end;
  return {begin, end > begin ? end : begin};
}

/// Number of columns in a summation piece. Blocks passed to the kernels start at multiples of it.
inline constexpr std::int64_t kPiece = 1024;

constexpr std::int64_t pieces(std::int64_t columns) { return (columns + kPiece - 1) / kPiece; }

template <class T>
struct WeightedRow {
  T weight;
  const T* row;
};

/// out[c] = Σ_k weight_k·row_k[c], in the order of k, in T. `out` must not overlap a row.
template <class T>
void combine(std::span<T> out, std::span<const WeightedRow<T>> terms);

/// out[c] = (1/m) Σ_k row_k[c] over m rows, summed in double in the order of k.
template <class T>
void average(std::span<T> out, std::span<const T* const> rows);

/// Welford's step (welford1962note) for at most kPiece columns: mean += (x − mean)·reciprocal,
/// where reciprocal = 1/k for the k-th row. Returns this row's share of Σ_rows (x − final mean)².
template <class T>
double fold(std::span<const T> x, std::span<double> mean, double reciprocal);

/// Returns Σ_c x[c]², summed sequentially in double.
template <class T>
double squared_norm(std::span<const T> x) {
  double square = 0;
  for (const T value : x) square += static_cast<double>(value) * static_cast<double>(value);
  return square;
}

/// Like squared_norm, but faster, for the gradient norms that every step measures. Floats are
/// summed in vector lanes, which rounds differently. Doubles are summed sequentially, so that
/// existing checkpoints resume bitwise identically.
double measured_square(std::span<const float> x);
inline double measured_square(std::span<const double> x) { return squared_norm(x); }

/// Σ_c (a[c] − b[c])² for at most kPiece columns, in double.
template <class T>
double squared_distance(std::span<const T> a, std::span<const T> b);

/// Like squared_distance, between a row and a mean that is stored in double.
template <class T>
double squared_distance_to_mean(std::span<const T> x, std::span<const double> mean);

}  // namespace consim::sim
