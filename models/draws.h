// Random sampling: normal, gamma and Dirichlet variates, and permutations that need no table.
#pragma once

#include <array>
#include <cstdint>
#include <span>

#include "base/random.h"

namespace consim::models {

// Standard normal variates in bulk, for gradient noise and parameter initialization.
//
// fill_normals writes independent N(0, 1) numbers drawn from a counter-based stream by the ziggurat
// method with 53-bit abscissas (Boost.Random): exact up to the rounding of doubles, tails included.
// Source: marsaglia2000ziggurat.
//
//   base::RandomStream stream(seed, base::Purpose::kGradientNoise, {node, step});
//   std::vector<double> noise(64);
//   fill_normals(stream, noise);
//
// Guarantees: the result depends only on the stream's key and position, and is bitwise the same on
// any thread. A variate consumes two words of the stream, rarely more, so the stream's position
// afterward depends on the values drawn: use a separate stream for each purpose. Complexity: about
// 8 ns per variate; 98 % of them need no transcendental function.

void fill_normals(base::RandomStream& stream, std::span<double> values);

// Gamma and Dirichlet draws from counter-based streams, as logarithms.
//
// A draw G of the gamma distribution with shape a (density x^(a−1) e^(−x)/Γ(a)) has mean a and
// variance a. For a ≥ 1, let d = a − 1/3 and c = 1/√(9d), and draw a standard normal z and a
// uniform u until v = (1 + cz)³ > 0 and log u < z²/2 + d − dv + d log v; then G = dv. For a < 1,
// log G = log G' + (log u)/a, where G' has shape a + 1. The logarithm stays finite where G
// underflows, so proportions can be computed for any α. Source: marsaglia2000simple.
//
// A Dirichlet draw with parameter α·1 over C classes is q_y = G_y/Σ G, where each G_y has shape α.
// Each q_y has mean 1/C and variance (1/C)(1 − 1/C)/(αC + 1). As α → ∞ the proportions become
// equal; as α → 0 they concentrate on one class.
//
//   base::RandomStream stream(seed, base::Purpose::kPartition, {node + 1});
//   std::vector<double> log_gamma(10);
//   fill_log_gamma(stream, 0.1, log_gamma);   // q_y = exp(log_gamma[y]) / Σ exp(log_gamma)
//
// Requires a finite shape > 0. Guarantees: the result depends only on the stream's key and
// position, and is finite for shapes above 1e-300. Complexity: about 100 ns per draw; a proposal is
// rejected with probability below 0.05.

/// Returns the logarithm of one gamma variate.
double log_gamma_draw(base::RandomStream& stream, double shape);

void fill_log_gamma(base::RandomStream& stream, double shape, std::span<double> values);

// A pseudo-random permutation of {0, …, size − 1} that needs no table: element i is computed from i
// and a key.
//
// An alternating Feistel network on Z_a × Z_b, a = ⌈√size⌉, b = ⌈size/a⌉, with 10 rounds whose
// functions are keyed by words of a Philox stream; a value outside {0, …, size − 1} is permuted
// again ("cycle walking"), which happens with probability below 1/√size. Sources:
// luby1988construct, black2002ciphers; shuffling this way: mitchell2022bandwidth.
//
//   KeyedPermutation order(60000, base::RandomStream(seed, base::Purpose::kPartition, {0, epoch}));
//   order(0), order(1), …                         // every sample exactly once
//
// Requires 1 ≤ size ≤ 2^62. Guarantees a bijection for every key. Complexity: about 50 ns per
// element, and 80 ns for construction.

class KeyedPermutation {
 public:
  KeyedPermutation(std::uint64_t size, base::RandomStream key);

  std::uint64_t size() const { return size_; }
  /// Returns element i of the permutation. Requires i < size().
  std::uint64_t operator()(std::uint64_t i) const;

 private:
  static constexpr int kRounds = 10;

  std::uint64_t once(std::uint64_t i) const;

  std::uint64_t size_;
  std::uint64_t left_;   // a
  std::uint64_t right_;  // b
  std::array<std::uint64_t, kRounds> keys_;
};

}  // namespace consim::models
