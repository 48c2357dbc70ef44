#include "models/kernels/product.h"

#include "models/kernels/vectors.h"

namespace consim::models::kernels::CONSIM_INSTRUCTIONS {
namespace {

// Block sizes that keep both factors in the L2 cache, and one panel in the L1 cache.
constexpr std::int64_t kRows = 96, kTerms = 256, kColumns = 128;

Factor rows_of(Factor all, std::int64_t first, std::int64_t limit) {
  all.first += first * all.row_step;
  all.rows = smaller(limit, all.rows - first);
  return all;
}
Factor columns_of(const Factor& all, std::int64_t first, std::int64_t limit) {
  return rows_of(all.transposed(), first, limit).transposed();
}

// Transposes a 4 × 4 block into a panel.
void transpose(const float* from, std::int64_t step, float* to) {
  using Four = float __attribute__((vector_size(16), aligned(alignof(float)), may_alias));
  Four a[4], b[4];
  for (int i = 0; i < 4; ++i) a[i] = *reinterpret_cast<const Four*>(from + i * step);
  const auto interleave = [](const Four* x, Four* y) {
    for (int i = 0; i < 2; ++i, y += 2) {
      y[0] = __builtin_shufflevector(x[i], x[i + 2], 0, 4, 1, 5);
      y[1] = __builtin_shufflevector(x[i], x[i + 2], 2, 6, 3, 7);
    }
  };
  interleave(a, b);
  interleave(b, a);
  for (int i = 0; i < 4; ++i) *reinterpret_cast<Four*>(to + i * kGroup) = a[i];
}

void copy_to_panels(const Factor right, float* panels) {
  const auto [first, rows, all, row_step, step] = right;
  const std::int64_t columns = all - all % kGroup;  // in whole panels
  if (columns < all) clear(panels + columns * rows, kGroup * rows);
  for (std::int64_t j = columns; j < all; ++j)
    for (std::int64_t k = 0; k < rows; ++k)
      panels[in_panels(k, j, rows)] = first[k * row_step + j * step];
  if (step == 1) {
    for (std::int64_t k = 0; k < rows; ++k)
      for (std::int64_t j = 0; j < columns; j += kLanes)
        at(panels + in_panels(k, j, rows)) = at(first + k * row_step + j);
    return;
  }
  for (std::int64_t j = 0; j < columns; j += 4) {
    std::int64_t k = 0;
    for (; k + 4 <= rows; k += 4)
      transpose(first + j * step + k, step, panels + in_panels(k, j, rows));
    for (; k < rows; ++k)
      for (std::int64_t i = j; i < j + 4; ++i) panels[in_panels(k, i, rows)] = first[i * step + k];
  }
}

// Packs a transposed left factor, because widely spaced columns would evict each other from the
// cache.
Factor close_together(const Factor left, float* memory) {
  constexpr std::int64_t kAhead = 8;  // columns
  if (left.step <= kRows || left.rows % kGroup != 0) return left;
  for (std::int64_t k = 0; k < left.columns; ++k)
    for (std::int64_t i = 0; i < left.rows; i += kLanes) {
      __builtin_prefetch(left.first + smaller(k + kAhead, left.columns - 1) * left.step + i);
      at(memory + k * kRows + i) = at(left.first + k * left.step + i);
    }
  return {memory, left.rows, left.columns, 1, kRows};
}

// If inlined, its loops would run out of registers and take 20 % longer. The assignments change no
// value; they tell the compiler the constants, which saves registers.
[[gnu::noinline]] void multiply_panels(const Product& product, std::int64_t columns) {
  Product p = product;
  p.left.count = 1;
  p.right.step = p.out.across = p.added.across = kGroup;
  if (p.left.first.step == 1) {
    multiply<8, 4>(p, columns);
  } else {
    p.left.first.row_step = 1;
    multiply<8, 4>(p, columns);
  }
}

// Like multiply_panels, for any number of columns.
void multiply_block(const Product& product, std::int64_t columns) {
  const std::int64_t rest = columns % kGroup;
  multiply_panels(product, columns - rest);
  if (rest == 0) return;
  const auto [left, right, out, added] = product.from_column(columns - rest);
  float last[kRows * kGroup];
  multiply_panels({left, right, {last}}, kGroup);
  for (std::int64_t i = 0; i < left.first.rows; ++i)
    for (std::int64_t j = 0; j < rest; ++j)
      out.first[i * out.step + j] =
          last[i * kGroup + j] + (added.first != nullptr ? added.first[i * added.step + j] : 0);
}

}  // namespace

void product(const Factor& left, const Factor& right, const float* bias, float* out) {
  alignas(64) float panels[kTerms * kColumns], rows[kRows * kTerms];
  for (std::int64_t j = 0; j < right.columns; j += kColumns)
    for (std::int64_t k = 0; k < right.rows; k += kTerms) {
      const Factor b = columns_of(rows_of(right, k, kTerms), j, kColumns);
      copy_to_panels(b, panels);
      for (std::int64_t i = 0; i < left.rows; i += kRows) {
        const Factor a = close_together(columns_of(rows_of(left, i, kRows), k, kTerms), rows);
        float* corner = out + i * right.columns + j;
        const Panel<const float> so_far{corner, right.columns},
            biases{bias != nullptr ? bias + j : nullptr, 0};
        multiply_block({.left = {a},
                        .right = {panels, kGroup, kGroup * b.rows},
                        .out = {corner, right.columns},
                        .added = k > 0 ? so_far : biases},
                       b.columns);
      }
    }
}

}  // namespace consim::models::kernels::CONSIM_INSTRUCTIONS
