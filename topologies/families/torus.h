// The torus, a grid with periodic boundaries, and the plain grid, in any number of dimensions.
//
// Nodes are numbered in row-major order: in two dimensions, node (r, c) has index r·cols + c. Two
// nodes are neighbors if they differ by ±1 in exactly one coordinate, modulo the side length if
// periodic. Each periodic side of length >= 3 adds 2 to the degree. A periodic side of length 2
// would give parallel edges, which are merged (2 × 2 is the ring of 4), and a side of length 1 adds
// no edges.
//
// The Laplacian D − A has the eigenvalues Σ_d 4 sin²(πk_d/s_d) on the torus (a side of length 2
// contributes half of its term), and Σ_d 4 sin²(πk_d/(2 s_d)) on the grid. With Metropolis weights
// on an r × c torus, r, c >= 3, W has the eigenvalues (1 + 2cos(2πk/r) + 2cos(2πl/c))/5. Source:
// kong2021consensus.
//
// The shape is given by `rows` and `cols`, by one of them and `nodes`, by sides=4x4x4, or by
// `nodes` alone. The last picks the shape closest to a square (32 = 4 × 8), and rejects primes,
// whose only torus is a ring.
//
//   Graph graph = make_graph(Torus{.sides = {4, 8}});
#pragma once

#include <vector>

#include "topologies/families/family.h"
#include "topologies/graph.h"

namespace consim::topologies {

struct Torus {
  std::vector<int> sides = {1, 1};
  bool periodic = true;
  bool operator==(const Torus&) const = default;

  static description::Part<Torus> part();
  FamilyFacts facts() const;
};

/// Requires at least one side, each >= 1. O(n · dimensions).
Graph make_graph(const Torus& torus);

/// Returns all n eigenvalues of the Laplacian D − A; see topologies/report.h. O(n).
std::vector<double> laplacian_eigenvalues(const Torus& torus);

}  // namespace consim::topologies
