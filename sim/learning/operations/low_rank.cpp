#include "sim/learning/operations/low_rank.h"

#include <algorithm>
#include <cmath>

#include "base/check.h"
#include "base/random.h"

namespace consim::sim {
namespace {

struct Sides {
  std::int64_t rows = 1, columns = 1;
};

Sides sides_of(const std::vector<std::int64_t>& shape) {
  Sides sides;
  for (std::size_t i = 0; i < shape.size(); ++i) (i == 0 ? sides.rows : sides.columns) *= shape[i];
  return sides;
}

bool stays_whole(const LowRank& by, Sides sides) {
  return by.rank * (sides.rows + sides.columns) > sides.rows * sides.columns;
}

template <class T>
double dot(std::span<const T> a, std::span<const T> b) {
  double sum = 0;
  for (std::size_t i = 0; i < a.size(); ++i)
    sum += static_cast<double>(a[i]) * static_cast<double>(b[i]);
  return sum;
}

// a += scale·b
template <class T>
void add(std::span<T> a, double scale, std::span<const T> b) {
  const auto factor = static_cast<T>(scale);
  for (std::size_t i = 0; i < a.size(); ++i) a[i] += factor * b[i];
}

// A column-major matrix.
template <class T>
struct Factor {
  std::span<T> numbers;
  std::size_t length;  ///< elements per column

  std::size_t rank() const { return numbers.size() / length; }
  std::span<T> column(std::size_t k) const { return numbers.subspan(k * length, length); }
};

// Gram-Schmidt, applied twice because one pass can leave a component along earlier columns. A
// linearly dependent column is reinitialized with a random direction.
template <class T>
void make_orthonormal(const Factor<T>& factor) {
  constexpr double kLeastPart = 1e-4;
  base::RandomStream random(0, base::Purpose::kCompression, {0, 0});
  for (std::size_t k = 0; k < factor.rank(); ++k) {
    const std::span<T> column = factor.column(k);
    double before = std::sqrt(dot<T>(column, column));
    double left = 0;
    while (true) {
      for (std::size_t other = 0; other < 2 * k; ++other) {
        const std::span<const T> known = factor.column(other % k);
        add<T>(column, -dot<T>(known, column), known);
      }
      left = std::sqrt(dot<T>(column, column));
      if (left > kLeastPart * before) break;
      for (T& number : column) number = static_cast<T>(random.normal());
      before = std::sqrt(dot<T>(column, column));
    }
    for (T& number : column) number = static_cast<T>(number / left);
  }
}

}  // namespace

std::int64_t numbers_sent(const LowRank& by, const std::vector<std::int64_t>& shape) {
  const Sides sides = sides_of(shape);
  if (stays_whole(by, sides)) return sides.rows * sides.columns;
  return by.rank * (by.side == Side::kRight ? sides.columns : sides.rows);
}

template <class T>
void power_step(const LowRank& by, const std::vector<std::int64_t>& shape, std::span<T> matrix,
                std::span<T> factors) {
  const Sides sides = sides_of(shape);
  CONSIM_ASSERT(std::ssize(matrix) == sides.rows * sides.columns, matrix.size());
  CONSIM_ASSERT(factors.size() == matrix.size(), factors.size());
  if (stays_whole(by, sides)) return;
  const auto rows = static_cast<std::size_t>(sides.rows);
  const auto columns = static_cast<std::size_t>(sides.columns);
  const auto rank = static_cast<std::size_t>(by.rank);
  const Factor<T> p{factors.first(rank * rows), rows};
  const Factor<T> q{factors.subspan(rank * rows, rank * columns), columns};
  const auto row = [&](std::size_t i) { return matrix.subspan(i * columns, columns); };
  make_orthonormal(by.side == Side::kRight ? p : q);
  if (by.side == Side::kRight) std::ranges::fill(q.numbers, T{0});
  for (std::size_t i = 0; i < rows; ++i)
    for (std::size_t k = 0; k < rank; ++k)
      if (by.side == Side::kRight)
        add<T>(q.column(k), p.column(k)[i], row(i));
      else
        p.column(k)[i] = static_cast<T>(dot<T>(row(i), q.column(k)));
  std::ranges::fill(matrix, T{0});
  for (std::size_t i = 0; i < rows; ++i)
    for (std::size_t k = 0; k < rank; ++k) add<T>(row(i), p.column(k)[i], q.column(k));
}

template void power_step(const LowRank&, const std::vector<std::int64_t>&, std::span<float>,
                         std::span<float>);
template void power_step(const LowRank&, const std::vector<std::int64_t>&, std::span<double>,
                         std::span<double>);

}  // namespace consim::sim
