// Matrix-free computation of extreme eigenvalues with the Lanczos recurrence, on the complement of
// the constant vector and without reorthogonalization:
//
//   β_{j+1} v_{j+1} = A v_j − α_j v_j − β_j v_{j−1}
//
// The extreme eigenvalues of the tridiagonal matrix of the α and β approach those of A from inside.
// Loss of orthogonality produces duplicates of converged eigenvalues but no wrong ones
// (paige1980accuracy), so the extremes remain valid. If s_m is the last component of a Ritz vector,
// its residual norm is r = β_{m+1} |s_m|. An eigenvalue of A lies within r of the Ritz value, and
// within about r²/δ if the next Ritz value is δ away.
//
//   LaplacianOperator l(w, loop);
//   Lanczos lanczos(l, loop, random_start(n));
//   LanczosEnds ends = extreme_eigenvalues(lanczos, {.tolerance = 1e-8});
//   ends.low.value;   // 1 − λ₂
//
// Complexity: one matrix-vector product and one pass over two vectors per iteration; memory for
// four vectors. The number of iterations is bounded, and results are bitwise identical for any
// number of threads. Source: lanczos1950iteration, paige1980accuracy, cullum1985lanczos.
#pragma once

#include <cstdint>
#include <limits>
#include <vector>

#include "topologies/symmetric_operator.h"

namespace consim::topologies {

// Eigenvalues of the symmetric tridiagonal matrices that Lanczos produces, computed with LAPACK.
//
//   Tridiagonal t{{2, 2, 2}, {1, 1}};         // diagonal, off-diagonal
//   RitzPair least = extreme_pair(t, End::kLow);
//   least.value;                              // 2 − √2

struct Tridiagonal {
  std::vector<double> diagonal;
  std::vector<double> beside;  ///< off-diagonal; one entry shorter than the diagonal
};

enum class End : std::uint8_t { kLow, kHigh };

struct RitzPair {
  double value = 0;
  double next = 0;             ///< adjacent eigenvalue; equals `value` for a 1 × 1 matrix
  std::vector<double> vector;  ///< unit eigenvector
};

/// Returns the smallest or largest eigenpair, by bisection and inverse iteration (dstevx). Requires
/// a nonempty matrix. O(m).
RitzPair extreme_pair(const Tridiagonal& matrix, End end);

/// Nodes and weights of Gauss quadrature (golub1969calculation): all eigenvalues θ_k in ascending
/// order, and the squared first components of their eigenvectors. Computed in O(m²).
struct Quadrature {
  std::vector<double> nodes;
  std::vector<double> weights;
};
Quadrature quadrature(const Tridiagonal& matrix);

class Lanczos {
 public:
  /// `matrix` and `loop`, which iterates over its rows, must outlive this object. If `start` is a
  /// constant vector, the iteration is exhausted immediately.
  Lanczos(SymmetricOperator& matrix, BlockLoop& loop, std::vector<double> start);

  /// Performs one iteration, unless exhausted.
  void step();
  /// Returns whether the Krylov space is exhausted, in which case the tridiagonal matrix is exact.
  bool exhausted() const { return exhausted_; }

  int iterations() const { return static_cast<int>(tridiagonal_.diagonal.size()); }
  /// Returns the tridiagonal matrix built so far. Requires at least one iteration.
  const Tridiagonal& tridiagonal() const { return tridiagonal_; }
  /// Returns the next off-diagonal entry β_{m+1}. A Ritz pair has the residual β_{m+1} |s_m|.
  double next_beside() const { return next_off_diagonal_; }
  /// Returns the squared norm of the start vector after subtracting its mean.
  double start_square() const { return start_square_; }

  /// Returns a new iteration with the same operator and start vector.
  Lanczos restarted() const { return {matrix_, loop_, start_}; }
  /// Returns the Lanczos vector v_j that the next step will use.
  const ScaledVector& current() const { return v_; }
  SymmetricOperator& matrix() const { return matrix_; }

 private:
  // Centers and normalizes a vector by setting its `mean` and `scale`. Returns its norm.
  double normalize(ScaledVector& vector);

  SymmetricOperator& matrix_;
  BlockLoop& loop_;
  std::vector<double> start_;
  ScaledVector before_, v_;
  Tridiagonal tridiagonal_;
  double next_off_diagonal_ = 0;
  double start_square_ = 0;
  bool exhausted_ = false;
  std::vector<double> sums_, squares_;  ///< partial sums, per block
};

struct LanczosOptions {
  bool low = true, high = true;  ///< which ends of the spectrum to compute
  /// Allowed error, relative to the eigenvalue's distance from `low_reference` or `high_reference`.
  double tolerance = 1e-8;
  double low_reference = 0;
  double high_reference = 0;
  int most_iterations = 10'000;
};

struct LanczosEnd {
  double value = 0;
  double residual = 0;                                    ///< ‖Av − value·v‖ of the Ritz vector
  double error = 0;                                       ///< estimated error of `value`
  double step = std::numeric_limits<double>::infinity();  ///< change since the last check
  bool converged = false;
  std::vector<double> ritz;  ///< the Ritz vector's components along v_1, v_2, …
};

struct LanczosEnds {
  LanczosEnd low, high;
  int iterations = 0;
};

/// Iterates until the requested eigenvalues meet the tolerance. If the iteration limit is reached
/// first, returns the current estimates with `converged` false. Requires size() >= 2.
LanczosEnds extreme_eigenvalues(Lanczos& lanczos, const LanczosOptions& options);

/// Returns the unit Ritz vector of an extreme eigenvalue, by repeating the iterations.
std::vector<double> ritz_vector(const Lanczos& lanczos, const LanczosEnd& end);

/// Returns a standard normal vector, generated from a fixed seed.
std::vector<double> random_start(std::size_t size);

}  // namespace consim::topologies
