// The hypercube, either static or with one neighbor per round.
#pragma once

#include <cstdint>
#include <vector>

#include "topologies/families/family.h"
#include "topologies/graph.h"

namespace consim::topologies {

// The hypercube of n = 2^d nodes: two nodes are neighbors if their indices differ in one bit.
//
// It is bipartite, with degree and diameter d. The eigenvalues of W are 1 − 2j/(d + 1) with
// multiplicity C(d, j), so β = (d − 1)/(d + 1). Source: brouwer2012spectra.
//
//   Graph graph = make_graph(Hypercube{.dimension = 5});   // 32 nodes

struct Hypercube {
  int dimension = 0;
  bool operator==(const Hypercube&) const = default;

  static description::Part<Hypercube> part();
  FamilyFacts facts() const;
};

/// Requires 0 <= dimension <= 24. O(n log n).
Graph make_graph(const Hypercube& hypercube);

/// Returns all n eigenvalues of the Laplacian D − A; see topologies/report.h. O(n).
std::vector<double> laplacian_eigenvalues(const Hypercube& hypercube);

// The one-peer hypercube: in round k, each node exchanges with the node whose index differs in bit
// k mod d.
//
// There are n = 2^d nodes, and each round is a perfect matching with weights ½. Any d consecutive
// rounds give the exact average (recursive doubling). Source: ying2021exponential.
//
//   Graph first = round_graph(OnePeerHypercube{.dimension = 3}, 0);   // 0-1, 2-3, 4-5, 6-7

struct OnePeerHypercube {
  int dimension = 0;  ///< d
  bool operator==(const OnePeerHypercube&) const = default;

  static description::Part<OnePeerHypercube> part();
  FamilyFacts facts() const;
};

/// Requires 0 <= dimension <= 24, round >= 0. O(n).
Graph round_graph(const OnePeerHypercube& graph, std::int64_t round);

}  // namespace consim::topologies
