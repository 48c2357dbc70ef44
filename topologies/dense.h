// Dense linear algebra with LAPACK and BLAS: eigenvalues, singular values and products.
//
// Results are bitwise identical for any number of threads and cores. OpenBLAS's rounding depends on
// its thread count, so each call sets a fixed count (two for symmetric matrices, otherwise one) and
// restores the previous one. These functions therefore must not be called concurrently.
//
// All matrices are column-major, and are passed by value if the computation overwrites them. An
// eigensolver that fails to converge (never observed on finite input) throws LogicError. Source:
// anderson1999lapack.
//
//   Eigen::VectorXd values = symmetric_eigenvalues(to_dense(w));
#pragma once

#include <Eigen/Core>
#include <cmath>

#include "topologies/mixing_matrix.h"

namespace consim::topologies {

// A sum of doubles whose error doesn't grow with the number of terms: Neumaier's variant of Kahan's
// summation. Guarantee: |error| <= eps |Σ x| + O(n eps²) Σ |x|. Source:
// neumaier1974rundungsfehleranalyse.

class CompensatedSum {
 public:
  void add(double x) {
    const double total = sum_ + x;
    lost_ += std::abs(sum_) >= std::abs(x) ? (sum_ - total) + x : (x - total) + sum_;
    sum_ = total;
  }
  double value() const { return sum_ + lost_; }

 private:
  double sum_ = 0;
  double lost_ = 0;
};

// Scope guard that fixes the number of BLAS threads, so that results don't depend on the thread
// count of the process.
//
// OpenBLAS's rounding depends on its number of threads, but not on the number of cores that run
// them. With other BLAS libraries this class does nothing. It isn't thread-safe, because the
// setting is process-wide.
//
//   const BlasThreads threads(1);   // restored at the end of the scope

class BlasThreads {
 public:
  /// Requires count >= 1.
  explicit BlasThreads(int count);
  ~BlasThreads();
  BlasThreads(const BlasThreads&) = delete;
  BlasThreads& operator=(const BlasThreads&) = delete;

 private:
  int before_ = 0;
};

/// Converts W to a dense n × n matrix, which takes 8 n² bytes.
Eigen::MatrixXd to_dense(const MixingMatrix& w);

/// Returns the eigenvalues in ascending order. Reads the lower triangle (dsyevd, two BLAS threads).
/// Takes 4/3 n³ operations: 0.06 s at n = 1000 and 2.9 s at n = 4000 on two cores.
Eigen::VectorXd symmetric_eigenvalues(Eigen::MatrixXd matrix);

/// Eigenvalues of a general matrix in LAPACK's order, with an estimate of their rounding error: ε
/// ‖A‖_F divided by the smallest reciprocal condition number (the cosine between an eigenvalue's
/// left and right eigenvectors). The error is much larger than ε if A is nearly defective. Computed
/// by dgeevx in about 25 n³ operations.
struct GeneralEigenvalues {
  Eigen::VectorXcd values;
  double error = 0;
};
GeneralEigenvalues general_eigenvalues(Eigen::MatrixXd matrix);

/// Returns the singular values in descending order (dgesdd). Takes 8/3 n³ operations.
Eigen::VectorXd singular_values(Eigen::MatrixXd matrix);

/// Returns the spectral norm ‖A‖₂, or 0 for an empty matrix.
double largest_singular_value(Eigen::MatrixXd matrix);

/// Returns the matrix product A B (dgemm).
Eigen::MatrixXd product(const Eigen::MatrixXd& a, const Eigen::MatrixXd& b);

/// Solves A X = B by LU decomposition (dgesv). The result is NaN if A is exactly singular.
Eigen::MatrixXd solve_linear(Eigen::MatrixXd a, Eigen::MatrixXd b);

/// Returns a unit eigenvector of a symmetric matrix for a computed eigenvalue, by inverse iteration
/// from a fixed start vector (dsytrf). If `centered` is true, it is orthogonal to 1. Requires a
/// nonempty matrix, with at least two rows if `centered`. Takes n³/3 operations.
Eigen::VectorXd symmetric_eigenvector(const Eigen::MatrixXd& matrix, double eigenvalue,
                                      bool centered);

}  // namespace consim::topologies
