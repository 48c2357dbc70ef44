// Circulant graphs, in which node i is connected to i + s mod n for each offset s in a set. Shared
// by rings and exponential graphs.
//
// The eigenvalues of the Laplacian D − A are Σ_s (1 − ω^{ks}) for k = 0, …, n − 1, with
// ω = e^{2πi/n}. They are real, up to rounding, if the set is closed under negation. Source:
// gray2006toeplitz.
//
//   circulant_laplacian_eigenvalues(8, std::vector{1, 7});   // the ring of 8: 4 sin²(πk/8)
#pragma once

#include <complex>
#include <span>
#include <vector>

#include "base/node.h"
#include "topologies/graph.h"
#include "topologies/mixing_matrix.h"

namespace consim::topologies {

/// Requires distinct offsets in 1 … n − 1, closed under negation if the graph is undirected. O(n ·
/// offsets).
Graph circulant_graph(int nodes, std::span<const int> offsets, bool directed);
std::vector<std::complex<double>> circulant_laplacian_eigenvalues(int nodes,
                                                                  std::span<const int> offsets);

/// Returns the offsets and their negatives mod n, sorted and without duplicates.
std::vector<int> with_negatives(int nodes, std::vector<int> offsets);

// Circulant mixing matrices: for each shift a with weight w, node i gives weight w to node i − a.
//
//   MixingMatrix w = circulant_weights(8, {{1, 0.25}, {7, 0.25}});   // self-weight 1/2

struct ShiftWeight {
  int shift = 0;  ///< within 1 … n − 1: i sends to i + shift mod n
  double weight = 0;
};

/// The self-weights make the rows sum to 1. Weights of a repeated shift are added up. O(n ·
/// shifts).
MixingMatrix circulant_weights(int nodes, std::vector<ShiftWeight> weights);

// Mixing matrices built from edge weights.
//
//   MixingMatrix w = symmetric_weights(3, {{0, 1, 0.5}});   // node 2 doesn't mix
//   MixingMatrix v = directed_weights(3, {{0, 1, 0.5}});    // v_01 = 0.5, but v_10 = 0

struct EdgeWeight {
  base::NodeId i = 0;
  base::NodeId j = 0;
  double weight = 0;
};

/// Sets w_ij = w_ji to the given weights, with self-weights that make the rows sum to 1. Requires i
/// != j and each pair at most once. O(n + E log degree).
MixingMatrix symmetric_weights(int nodes, std::span<const EdgeWeight> edges);
/// Like symmetric_weights, but sets only w_ij, the weight that node i gives to node j.
MixingMatrix directed_weights(int nodes, std::span<const EdgeWeight> edges);
/// Like directed_weights, but the self-weights make the columns sum to 1, for push-sum.
MixingMatrix column_stochastic_weights(int nodes, std::span<const EdgeWeight> edges);

}  // namespace consim::topologies
