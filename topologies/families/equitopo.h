// The EquiTopo graphs: random cyclic shifts, either static or resampled in each round.
#pragma once

#include <complex>
#include <cstdint>
#include <vector>

#include "topologies/families/family.h"
#include "topologies/graph.h"
#include "topologies/mixing_matrix.h"

namespace consim::topologies {

// EquiStatic: an average of random cyclic shifts, whose spectral gap is independent of n.
//
// Let P_a be the cyclic shift by a, and A_a = ((n − 1)/n) P_a + I/n. The directed version
// (D-EquiStatic) has the native weights W = (1/M) Σ A_{a_i}, for M shifts a_i drawn uniformly from
// 1 … n − 1. The undirected version (U-EquiStatic) uses ½ (W + Wᵀ). A node sends M or 2M messages
// per round, respectively. The eigenvalues of I − W are ((n − 1)/(nM)) Σ_i (1 − ω^{k a_i}), or
// their real parts if undirected. For M on the order of ln n, the gap is constant with high
// probability. The graph is determined by the seed. Source: song2022communication.
//
//   MixingMatrix w = native_weights(EquiStatic{.nodes = 100, .shifts = 5, .seed = 7}, 0);

struct EquiStatic {
  int nodes = 1;
  int shifts = 1;  ///< M
  bool directed = false;
  GraphSeed seed = {};
  bool operator==(const EquiStatic&) const = default;

  static description::Part<EquiStatic> part();
  FamilyFacts facts() const;
};

/// Requires nodes >= 1, shifts >= 1. The result doesn't depend on the round. O(n M).
MixingMatrix native_weights(const EquiStatic& graph, std::int64_t round);
/// Returns all n eigenvalues of I − W; see topologies/report.h. O(n M).
std::vector<std::complex<double>> native_eigenvalues(const EquiStatic& graph);

// EquiDyn: one random cyclic shift per round, shared by all nodes.
//
// The directed version (OD-EquiDyn) has the native weights W = (1 − η) I + η A_a, with
// A_a = ((n − 1)/n) P_a + I/n, η = ½, and the shift a drawn uniformly from 1 … n − 1. E WᵀW is
// isotropic on the complement of 1, with 1 − p = c² + s² − 2cs/(n − 1), c = 1 − η + η/n, s = η
// (n − 1)/n.
//
// The undirected version (OU-EquiDyn) visits the nodes from a random start, and pairs i with i + a
// if both are still unpaired. Partners give each other the weight η (n − 1)/n, and unpaired nodes
// don't mix. Each round is determined by the seed and the round index. Source:
// song2022communication.
//
//   MixingMatrix tenth = native_weights(EquiDyn{.nodes = 100, .seed = 7}, 10);

struct EquiDyn {
  int nodes = 1;
  bool directed = true;
  GraphSeed seed = {};
  bool operator==(const EquiDyn&) const = default;

  static description::Part<EquiDyn> part();
  FamilyFacts facts() const;
};

/// Requires nodes >= 1, 0 <= round < 2^32. O(n).
MixingMatrix native_weights(const EquiDyn& graph, std::int64_t round);

}  // namespace consim::topologies
