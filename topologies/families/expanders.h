// Expander graphs, whose spectral gap stays bounded away from 0 as they grow.
#pragma once

#include <vector>

#include "topologies/families/family.h"
#include "topologies/graph.h"

namespace consim::topologies {

// The Margulis–Gabber–Galil expander on the m × m torus: constant degree, constant gap.
//
// Node (x, y) has index x·m + y, and undirected edges to (x + 2y, y), (x + 2y + 1, y), (x, y + 2x)
// and (x, y + 2x + 1), all mod m. As a multigraph it has degree 8, and λ₂ of its adjacency matrix
// is at most 5√2 for every m. Here, self-loops are dropped and parallel edges merged, so degrees
// are at most 8. Source: gabber1981explicit, hoory2006expander.
//
//   Graph graph = make_graph(Margulis{.side = 10});   // 100 nodes

struct Margulis {
  int side = 1;  ///< m
  bool operator==(const Margulis&) const = default;

  static description::Part<Margulis> part();
  FamilyFacts facts() const;
};

/// Requires side >= 1. O(m²).
Graph make_graph(const Margulis& graph);

// The Paley graph: nodes are joined if their difference is a square modulo the prime n.
//
// Requires n ≡ 1 (mod 4), so that −1 is a square and the graph is undirected. It has degree
// (n − 1)/2 and diameter 2. The adjacency matrix has the eigenvalue (n − 1)/2 once, and (−1 ± √n)/2
// with multiplicity (n − 1)/2 each, so this deterministic graph mixes as well as a random one.
// Source: paley1933orthogonal, brouwer2012spectra.
//
//   Graph graph = make_graph(Paley{.nodes = 13});

struct Paley {
  int nodes = 5;  ///< a prime, 1 mod 4
  bool operator==(const Paley&) const = default;

  static description::Part<Paley> part();
  FamilyFacts facts() const;
};

/// Requires a prime that is 1 mod 4. O(n²).
Graph make_graph(const Paley& paley);

/// Returns all n eigenvalues of the Laplacian D − A; see topologies/report.h. O(n).
std::vector<double> laplacian_eigenvalues(const Paley& paley);

}  // namespace consim::topologies
