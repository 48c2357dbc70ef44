// Convergence measures of gossip: rounds to consensus and the effective number of neighbors.
//
// rounds_to(f) is the smallest k with ‖W_{k−1} ⋯ W_0 − J‖₂ <= f: after k rounds, the relative
// distance to the initial average is at most f. rounds_to_agreement(f) is the smallest k with
// ‖(I − J) W_{k−1} ⋯ W_0‖₂ <= f: after k rounds, the disagreement has shrunk by the factor f. They
// coincide for doubly stochastic W. If W is only row-stochastic, nodes converge to Σ π_i x_i
// instead of the average, where π is the stationary distribution, πᵀW = πᵀ.
//
// The effective number of neighbors of a symmetric W is
//
//   n_W(γ) = (1/(1−γ)) / ((1/n) Σ_k λ_k²/(1 − γ λ_k²))
//
// It is the number of nodes whose independent noise a node effectively averages when old noise
// decays by γ per round: 1 for W = I, and n for W = J. For nonsymmetric W, the mean over k is
// replaced by the mean diagonal entry of the solution C of C = γ W C Wᵀ + W Wᵀ. Source:
// vogels2022beyond.
//
//   rounds_by_gap(*spectrum(w).spectral_gap, 0.01);
//   effective_neighbours(*spectrum(w).eigenvalues, 0.9);
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "topologies/mixing.h"
#include "topologies/mixing_matrix.h"
#include "topologies/spectrum.h"

namespace consim::topologies {

/// Relative tolerance of the test ‖W^k − J‖₂ <= f. It makes a computed β of 1e-17 (complete graph
/// of 4 nodes) or 0.5 + 1e-16 (hypercube) give the same number of rounds as the exact β.
inline constexpr double kTieTolerance = 1e-9;

/// Smaller gaps are indistinguishable from rounding error, so convergence can't be established.
inline constexpr double kSmallestGap = 1e-15;

/// Returns the smallest k with β^k <= fraction, for symmetric or normal W, or nullopt if β >= 1.
/// Requires 0 < fraction < 1 and gap <= 1. O(1).
std::optional<std::int64_t> rounds_by_gap(double gap, double fraction);

/// Returns the smallest k with ‖(I − J) W_{k−1} ⋯ W_0‖₂ <= fraction for a periodic sequence of
/// row-stochastic matrices W_0, …, W_{T−1}, counted from the start of a period. A static W has
/// period 1. If the matrices aren't doubly stochastic, the norm may not be monotonic, and the
/// result is some k at which it crosses the threshold. Returns nullopt if 2^31 periods aren't
/// enough. O(n³ (log k + T)).
std::optional<std::int64_t> rounds_by_products(std::span<const MixingMatrix> period,
                                               double fraction);

/// Returns the smallest k with ‖W^k − J‖₂ <= fraction for a W that is only row-stochastic. Its
/// powers converge to 1πᵀ instead of J, so the result is nullopt if they settle farther from J than
/// `fraction`, or after 2000 rounds. O(n³ k).
std::optional<std::int64_t> rounds_to_average(const MixingMatrix& w, double fraction);

/// Returns n π, where π is the stationary distribution of a row-stochastic W (πᵀW = πᵀ, Σ π_i = 1):
/// the weight of each node in the consensus value, in units of 1/n. Requires MixingCheck::rooted.
/// Takes 2/3 n³ operations.
std::vector<double> shares_of_agreement(const MixingMatrix& w);

/// Returns ‖W_{T−1} ⋯ W_0 − J‖₂ for doubly stochastic matrices: the worst-case fraction of the
/// disagreement that remains after one period. Dense up to 1024 nodes, in O(n² nonzeros/n T + n³);
/// Lanczos above that.
double period_contraction(std::span<const MixingMatrix> period);

/// Returns ‖W_{k−1} ⋯ W_0 − J‖₂ for k = 1, 2, …, `rounds`. O(rounds n³).
std::vector<double> contraction_by_round(std::span<const MixingMatrix> period, int rounds);

/// An estimate with its standard error, which is 0 if the value is exact.
struct Estimate {
  double value = 0;
  double standard_error = 0;
  bool operator==(const Estimate&) const = default;
};

/// Computes n_W(γ) from the eigenvalues of a symmetric W. Requires 0 <= gamma < 1. Returns nullopt
/// if γ λ_k² >= 1 for some k, because the noise then grows without bound. O(n).
std::optional<double> effective_neighbours(const Eigenvalues& eigenvalues, double gamma);
/// Computes n_W(γ) of a normal W from all eigenvalues of I − W, with |λ|² instead of λ². O(n).
std::optional<double> effective_neighbours(const KnownEigenvalues& known, double gamma);

/// Computes n_W(γ) of a row-stochastic W by doubling, C_{2m} = C_m + γ^m W^m C_m W^mᵀ. Returns
/// nullopt if that diverges. O(n³ log(1/(1−γ))).
std::optional<double> effective_neighbours(const MixingMatrix& w, double gamma);

/// Options of estimate_effective_neighbours.
struct ProbeOptions {
  bool symmetric = true;
  int probes = 0;  ///< 0 selects 16, or 4 above 100,000 nodes, where the variance is lower
  int threads = 2;
};

/// Estimates n_W(γ) of a large doubly stochastic W, with its standard error. Uses Hutchinson's
/// trace estimator: the mean of diag(C) is the expectation of zᵀCz/n over random sign vectors z.
/// The component along 1 is exact. The rest is computed by Lanczos quadrature for symmetric W, and
/// otherwise as Σ_k γ^k ‖W^{k+1}ᵀ z‖². The result is bitwise reproducible. Each probe takes
/// O((n + E) √(1/(1−γ))) for symmetric W, and otherwise O((n + E)/(1−γ)). Source: ubaru2017fast,
/// hutchinson1989stochastic.
Estimate estimate_effective_neighbours(const MixingMatrix& w, double gamma,
                                       const ProbeOptions& options);

}  // namespace consim::topologies
