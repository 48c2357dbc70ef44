// Low-rank compression of matrices by warm-started power iteration.
//
// A tensor of shape (a, b, …) is viewed as a matrix M with R = a rows and C columns. It has two
// factors, P (R × r) and Q (C × r). Each step updates one factor and replaces M with their product:
//
//   Side::kRight    P <- orth(P),  Q <- MᵀP,   M <- PQᵀ          sends C r values
//   Side::kLeft     Q <- orth(Q),  P <- M Q,   M <- PQᵀ          sends R r values
//
// If M changes slowly, alternating between the sides converges to its top r singular vectors. Zero
// columns of a factor, as at the start, are initialized with random directions that are the same in
// every run. Tensors that factorization would not shrink, such as vectors, are left unchanged.
//
//   std::vector<float> factors(m.size());     // P and Q, kept across steps
//   power_step<float>({.rank = 1, .side = Side::kRight}, {64, 32, 3, 3}, m, factors);
//
// Complexity: O(r R C). Source: vogels2020practical.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

namespace consim::sim {

enum class Side : std::uint8_t { kRight, kLeft };

struct LowRank {
  int rank = 1;  ///< r
  Side side = Side::kRight;
  bool operator==(const LowRank&) const = default;
};

/// Returns the number of values that a node sends per step for a tensor of this shape.
std::int64_t numbers_sent(const LowRank& by, const std::vector<std::int64_t>& shape);

/// Performs one step in place. `factors` must have as many elements as `matrix`.
template <class T>
void power_step(const LowRank& by, const std::vector<std::int64_t>& shape, std::span<T> matrix,
                std::span<T> factors);

}  // namespace consim::sim
