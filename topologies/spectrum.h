// The spectrum of a mixing matrix, which determines how fast gossip converges to the average.
//
// Let J = 11ᵀ/n. For doubly stochastic W, β = ‖W − J‖₂ is the worst-case factor by which one round
// shrinks the consensus distance. For symmetric W, β = max_{k>=2} |λ_k|. The spectral gap is 1 − β,
// and p = 1 − β² is the mixing parameter: ‖WX − X̄‖² <= (1 − p) ‖X − X̄‖². β, the gap and p are
// undefined unless W is doubly stochastic. Negative weights can give β > 1; the gap and p are then
// negative, and gossip diverges.
//
// Methods:
//   closed_form   the family's formula for the eigenvalues of I − W, any n
//   dense         all eigenvalues by LAPACK; for small n, or if all of them are requested
//   shift_invert  both extreme eigenvalues of a symmetric W, by Lanczos on the inverse of I − W
//                 (sparse Cholesky); for lattices, trees and rings
//   lanczos       both extreme eigenvalues of a symmetric W, by plain Lanczos on I − W; for
//                 nonsymmetric W, the largest singular value of W − J
//
// kAuto uses the first method that applies: closed form, dense up to 2000 nodes (1024 if W isn't
// symmetric), shift-invert if the factorization is cheap, and otherwise Lanczos.
//
// Accuracy: for symmetric W, all methods work on L = I − W, applied as differences between
// neighbors, so that small gaps don't suffer from cancellation. The relative error of the gap is
// about 1e-12 for dense and closed form, and `tolerance` for shift-invert and Lanczos (by default
// 1e-8, or 1e-4 above 200,000 nodes). If the iteration limit is reached, the estimate is returned
// with its residual and `converged` is false.
//
// Complexity: dense takes O(n³) time and 8 to 24 n² bytes. Lanczos takes about 1/√gap iterations of
// O(n + E) each, limited to about a minute of work. Results are bitwise identical for any number of
// threads.
//
// Source: boyd2004fastest, kong2021consensus, lanczos1950iteration, ericsson1980spectral.
//
//   Spectrum ring = spectrum(mix(graph, MixingRule::kMetropolis));
//   ring.beta;   // 1 − (4/3) sin²(π/n)
#pragma once

#include <complex>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "topologies/mixing.h"
#include "topologies/mixing_matrix.h"

namespace consim::topologies {

/// Maximum numbers of nodes for the dense method.
struct DenseLimits {
  int symmetric = 8192;  ///< about 25 s and 1.1 GiB at the limit
  int general = 1024;    ///< nonsymmetric W: about 5 s, twice that with eigenvalues
  int automatic = 2000;  ///< symmetric W with kAuto, unless all eigenvalues are requested
};

enum class SpectrumMethod : std::uint8_t { kAuto, kClosedForm, kDense, kShiftInvert, kLanczos };

/// Returns "auto", "closed_form", "dense", "shift_invert", "lanczos".
std::string_view to_string(SpectrumMethod method);
std::optional<SpectrumMethod> parse_spectrum_method(std::string_view name);

/// Closed-form eigenvalues of L = I − W, in any order. W must be normal.
using KnownEigenvalues = std::vector<std::complex<double>>;

/// Eigenvalues in descending order of real part, then imaginary part. All real if W is symmetric.
struct Eigenvalues {
  bool real = true;
  std::vector<std::complex<double>> values;
  bool operator==(const Eigenvalues&) const = default;
};

struct Spectrum {
  std::optional<double> lambda2;   ///< second largest eigenvalue (algebraic); symmetric W, n >= 2
  std::optional<double> lambda_n;  ///< smallest eigenvalue; symmetric W
  std::optional<double> beta;      ///< doubly stochastic W; 0 for n = 1
  std::optional<double> spectral_gap;  ///< 1 − β
  std::optional<double> p;             ///< 1 − β²
  /// Second largest eigenvalue modulus, if the rows or columns of W sum to 1. It equals β for
  /// normal W, and is otherwise set only if all eigenvalues were computed.
  std::optional<double> slem;
  std::optional<SpectrumMethod> method = {};  ///< the method used, if any
  /// Residual ‖Wv − λv‖₂ of the unit eigenvector that determines β, or ‖WᵀWv − β²v‖₂ for a singular
  /// vector. Set if n >= 2.
  std::optional<double> residual = {};
  std::optional<std::int64_t> iterations = {};  ///< Lanczos iterations
  bool converged = true;
  bool normal = false;  ///< W Wᵀ = Wᵀ W is known to hold, so ‖W^k − J‖₂ = β^k
  std::optional<Eigenvalues> eigenvalues = {};
  /// Unit eigenvector of λ₂, with the sign that makes its first nonnegligible entry positive.
  std::vector<double> fiedler = {};
  std::string note = {};  ///< explains missing or inexact fields
};

struct SpectrumOptions {
  SpectrumMethod method = SpectrumMethod::kAuto;
  /// Whether to return all eigenvalues, with the dense or closed-form method. The dense method
  /// always returns them for symmetric W, and computes them for `slem` if W isn't doubly
  /// stochastic.
  bool eigenvalues = false;
  bool fiedler = false;  ///< compute the Fiedler vector; needs a symmetric, connected W
  DenseLimits limits = {};
  std::optional<double> tolerance = {};  ///< relative error of the gap, for iterative methods
  std::optional<int> most_iterations = {};
  int threads = 2;
  const KnownEigenvalues* known = nullptr;  ///< must outlive the call
};

/// Computes the spectrum of W. Requires at least one node, 0 < tolerance < 1, most_iterations >= 1
/// and threads >= 1. Throws InputError (key "method") if the requested method doesn't apply.
Spectrum spectrum(const MixingMatrix& w, const SpectrumOptions& options = {});
/// Overload that reuses the result of check_mixing(w).
Spectrum spectrum(const MixingMatrix& w, const MixingCheck& check, const SpectrumOptions& options);

// The smallest change that one gossip round makes, per unit of disagreement:
//
//   σ = min ‖(I − W) x‖ over unit x orthogonal to 1
//
// Then ‖(I − W) X‖ >= σ ‖X − 1x̄ᵀ‖ for any X, so the change that nodes observe locally bounds their
// consensus distance. σ is 1 − λ₂ for symmetric W, and otherwise the smallest singular value
// of I − W on the complement of 1. It is 0 if W is disconnected.
//
//   std::optional<double> sigma = smallest_move(w);
//   if (sigma && theta <= *sigma * target) …
//
// The rows of W must sum to 1. Returns nullopt for a single node, if λ₂ doesn't converge, or if W
// is nonsymmetric and has more than DenseLimits::general nodes. Complexity: that of spectrum() for
// symmetric W, otherwise O(n³). Source: kong2021consensus.

std::optional<double> smallest_move(const MixingMatrix& w);

}  // namespace consim::topologies
