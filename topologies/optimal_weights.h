// Optimal mixing weights for a graph: a single weight for all edges, or one weight per edge.
//
// Best constant: W = I − w L with L = D − A and w = 2/(λ₁(L) + λ_{n−1}(L)), where λ₁ and λ_{n−1}
// are the largest and smallest eigenvalues on the complement of the constant vector. Then
// β = (λ₁ − λ_{n−1})/(λ₁ + λ_{n−1}). Self-weights may be negative, as on a star; warnings() reports
// this. There is no size limit.
//
// Fastest mixing: the symmetric W >= 0 on the graph's edges that minimizes β = ‖W − J‖₂. This
// semidefinite program is solved by cutting planes. Each unit vector v orthogonal to 1 gives a cut
// β >= ± vᵀWv, which is linear in the weights, and the linear program over all cuts so far gives a
// lower bound. New cuts come from the eigenvectors at a point between the LP solution and the best
// weights so far.
//
// The returned bound is recomputed from the LP's dual variables y (cuts) and z (nodes). Any y >= 0
// with Σ y = 1 and z >= 0 with z_i + z_j >= Σ_c ± y_c (v_ci − v_cj)² certify that
// β >= Σ_c ± y_c − Σ_i z_i, regardless of solver errors, up to the rounding of these sums.
//
//   FastestMixing fastest = fastest_mixing(graph);
//   fastest.beta - fastest.lower_bound;    // 1e-6 or less if converged
//
// Complexity: one O(n³) eigendecomposition and one linear program per iteration. The result is
// deterministic. Source: boyd2004fastest, xiao2004fast, benameur2007acceleration.
#pragma once

#include "topologies/graph.h"
#include "topologies/mixing_matrix.h"

namespace consim::topologies {

/// Returns the mixing matrix with the best constant edge weight. Requires an undirected graph.
MixingMatrix best_constant_weights(const Graph& graph);

struct FastestMixing {
  MixingMatrix weights;
  double beta = 0;
  double lower_bound = 0;  ///< no symmetric W >= 0 on this graph has a smaller β
  int iterations = 0;
  bool converged = false;  ///< beta - lower_bound <= the tolerance
};

struct FastestOptions {
  double tolerance = 1e-6;
  int most_iterations = 400;
};

/// Size limits of fastest_mixing, which takes too long on larger graphs.
inline constexpr int kMaxFastestNodes = 500;
inline constexpr int kMaxFastestEdges = 4000;

/// Computes the fastest-mixing weights. Requires an undirected graph. Throws InputError (key
/// "mixing") if the graph exceeds the size limits.
FastestMixing fastest_mixing(const Graph& graph, const FastestOptions& options = {});

}  // namespace consim::topologies
