// Matrix-free symmetric operators for the Lanczos iteration.
//
// All operators act on the complement of the constant vector, so vectors are implicitly centered. A
// vector is stored with a separate scale and mean, so that scaling it is free.
//
//   LaplacianOperator l(w, loop);            // L = I − W
//   double a = l.apply(v, 0.0, y);           // y <- L v; a = vᵀ L v
//
// Results are bitwise identical for any number of threads.
#pragma once

#include <atomic>
#include <barrier>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <thread>
#include <vector>

#include "topologies/mixing_matrix.h"

namespace consim::topologies {

// A deterministic parallel loop over blocks of rows, on a fixed thread pool.
//
// run(f) calls f(block) once for each block 0 … blocks − 1, in any order and on any thread. To make
// a sum independent of the thread count, f writes one partial sum per block, and `total` adds them
// in block order.
//
//   BlockLoop loop(rows, 2);
//   std::vector<double> parts(loop.blocks());
//   loop.run([&](std::size_t block) {
//     for (std::size_t i = loop.first(block); i < loop.last(block); ++i)
//       parts[block] += x[i] * x[i];
//   });
//   double square = total(parts);
//
// Overhead: about 10 µs per run with several threads, and none with one.

class BlockLoop {
 public:
  /// Splits the rows into blocks of kBlockRows. Uses fewer threads than requested if they would get
  /// less than two blocks each. Requires threads >= 1.
  BlockLoop(std::size_t rows, int threads);
  ~BlockLoop();
  BlockLoop(const BlockLoop&) = delete;
  BlockLoop& operator=(const BlockLoop&) = delete;

  std::size_t rows() const { return rows_; }
  std::size_t blocks() const { return (rows_ + kBlockRows - 1) / kBlockRows; }
  std::size_t first(std::size_t block) const { return block * kBlockRows; }
  std::size_t last(std::size_t block) const { return std::min(rows_, (block + 1) * kBlockRows); }

  /// Calls f for each block and waits for all calls to finish. f must not throw.
  void run(const std::function<void(std::size_t block)>& f);

 private:
  static constexpr std::size_t kBlockRows = 8192;

  void take_blocks();
  void work();

  std::size_t rows_;
  std::atomic<std::size_t> next_ = 0;
  const std::function<void(std::size_t)>* f_ = nullptr;
  std::optional<std::barrier<>> barrier_;  ///< synchronizes all threads before and after a run
  std::vector<std::jthread> threads_;      ///< workers, in addition to the calling thread
};

/// Adds up the partial sums in order.
double total(std::span<const double> parts);

/// Represents the vector scale · (x − mean).
struct ScaledVector {
  std::vector<double> x;
  double scale = 1;
  double mean = 0;
};

class SymmetricOperator {
 public:
  virtual ~SymmetricOperator() = default;
  virtual std::size_t size() const = 0;
  /// Computes y <- A v − c y, taking the scale and mean of y into account, and returns vᵀ y.
  /// Afterwards y has scale 1 and mean 0, but its entries aren't centered. Both vectors must have
  /// size() entries.
  virtual double apply(const ScaledVector& v, double c, ScaledVector& y) = 0;
};

/// The operator L = I − W for a symmetric W whose rows sum to 1. It is applied as
/// Σ_j w_ij (v_i − v_j), which preserves the relative accuracy of small eigenvalues. Memory: 4
/// bytes per neighbor if all off-diagonal weights are equal, otherwise 12. O(n + E) per
/// application.
class LaplacianOperator final : public SymmetricOperator {
 public:
  /// `loop` iterates over the rows of `w` and must outlive the operator.
  LaplacianOperator(const MixingMatrix& w, BlockLoop& loop);
  std::size_t size() const override { return start_.size() - 1; }
  double apply(const ScaledVector& v, double c, ScaledVector& y) override;

  /// Returns the Rayleigh quotient Σ_ij w_ij (v_i − v_j)² / (2 ‖v‖²), using compensated sums. For
  /// an approximate eigenvector v, it gives the eigenvalue with twice as many correct digits.
  double rayleigh_quotient(const std::vector<double>& v) const;
  /// Returns max_i Σ_{j≠i} |w_ij|. No eigenvalue of L exceeds twice this value.
  double largest_row() const;

 private:
  template <bool kEqual>
  double row_of_l(const std::vector<double>& x, std::size_t i) const;

  BlockLoop& loop_;
  std::vector<std::int64_t> start_ = {0};
  std::vector<std::uint32_t> columns_;
  std::vector<double> weights_;  ///< empty if all weights equal `equal_`
  double equal_ = 0;
  std::vector<double> parts_;
};

/// The operator (W − J)ᵀ (W − J). For doubly stochastic W, its largest eigenvalue is β². For a
/// product W = W_{T−1} ⋯ W_0, it is the squared contraction over the period. O(Σ nonzeros) per
/// application.
class ContractionOperator final : public SymmetricOperator {
 public:
  /// Requires at least one matrix. The matrices must outlive the operator.
  explicit ContractionOperator(std::vector<const MixingMatrix*> rounds);
  std::size_t size() const override;
  double apply(const ScaledVector& v, double c, ScaledVector& y) override;

 private:
  std::vector<const MixingMatrix*> rounds_;
  std::vector<double> forward_, back_;  ///< scratch
};

// The inverse of I − W, or of a shifted version, by sparse Cholesky factorization (CHOLMOD).
// Lanczos converges in a few iterations on the inverse where it would need thousands on the matrix
// itself.
//
//   grounded  L⁺ = (I − W)⁺ on the complement of 1: one node is removed and the rest is factorized.
//             Exists if and only if L is positive semidefinite with a simple zero eigenvalue.
//             Its largest eigenvalue is 1 / (1 − λ₂).
//   shifted   (s I − L)⁻¹. The factorization exists if and only if s exceeds all eigenvalues of L,
//             so it certifies that bound. Its largest eigenvalue is 1 / (s − 1 + λ_n).
//
//   if (std::optional<InverseOperator> inverse = InverseOperator::grounded(w, {})) use(*inverse);
//
// Requires a symmetric W whose rows sum to 1. The factorization dominates the cost, and nullopt is
// returned if it would exceed the FactorBudget. Source: chen2008algorithm, ericsson1980spectral.

/// Maximum cost of a factorization, checked by symbolic analysis before any numerical work.
struct FactorBudget {
  double operations = 4e9;  ///< about 2 s
  double nonzeros = 3e7;    ///< 12 bytes each
};

class InverseOperator final : public SymmetricOperator {
 public:
  static std::optional<InverseOperator> grounded(const MixingMatrix& w, const FactorBudget& budget);
  static std::optional<InverseOperator> shifted(const MixingMatrix& w, double shift,
                                                const FactorBudget& budget);
  InverseOperator(InverseOperator&&) noexcept;
  InverseOperator& operator=(InverseOperator&&) noexcept;
  ~InverseOperator() override;

  std::size_t size() const override;
  double apply(const ScaledVector& v, double c, ScaledVector& y) override;

 private:
  struct Factors;
  explicit InverseOperator(std::unique_ptr<Factors> factors);
  std::unique_ptr<Factors> factors_;
};

}  // namespace consim::topologies
