// Computes the Gram matrix of centered rows, one range of columns at a time.
//
//   gram[i·n + j] += Σ_c (x_ic − x̄_c)(x_jc − x̄_c),  j <= i;  returns Σ_c x̄_c²
//
// The sums run over the given columns, with x̄_c = (1/n) Σ_i x_ic, all in double. The order of
// additions depends only on n and the range, so results are bitwise reproducible if the ranges do
// not depend on the number of threads.
//
//   std::vector<double> gram(n * n);
//   double square = add_gram<float>(rows, {0, d}, gram);     // the lower triangle
//
// Requires n >= 1 rows and n² elements in `gram`. Complexity: n²/2 products per column.
#pragma once

#include <span>

#include "sim/learning/operations/column_kernels.h"

namespace consim::sim {

template <class T>
double add_gram(std::span<const T* const> rows, ColumnRange columns, std::span<double> gram);

}  // namespace consim::sim
