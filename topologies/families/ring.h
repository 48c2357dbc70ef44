// The ring and the path.
#pragma once

#include <complex>
#include <vector>

#include "topologies/families/family.h"
#include "topologies/graph.h"

namespace consim::topologies {

// The ring: node i is connected to its k nearest nodes, i ± 1, …, i ± k/2 (mod n).
//
// k = 2 gives the cycle graph, which has no edge for n = 1, one edge for n = 2, and n edges for n
// >= 3. It is bipartite if n is even. For k >= n − 1 the graph is complete. The diameter is ⌈⌊n/2⌋
// / (k/2)⌉. For n >= 3, the cycle has Metropolis weights 1/3, eigenvalues 1/3 + (2/3) cos(2πk/n)
// and spectral gap (4/3) sin²(π/n). Source: lian2017can, kong2021consensus.
//
//   Graph graph = make_graph(Ring{.nodes = 32});
//   Graph wider = make_graph(Ring{.nodes = 32, .neighbours = 4});

struct Ring {
  int nodes = 1;
  int neighbours = 2;  ///< k, even
  bool operator==(const Ring&) const = default;

  static description::Part<Ring> part();
  FamilyFacts facts() const;
};

/// Requires nodes >= 1 and an even neighbours >= 2. O(n k).
Graph make_graph(const Ring& ring);

/// Returns all n eigenvalues of the Laplacian D − A; see topologies/report.h. O(n k).
std::vector<std::complex<double>> laplacian_eigenvalues(const Ring& ring);

// The path (line, chain): node i is connected to i − 1 and i + 1, where they exist.
//
// It is bipartite, has n − 1 edges and diameter n − 1, and mixes four times more slowly than the
// ring. For n >= 3, Metropolis weights give the eigenvalues 1/3 + (2/3) cos(πk/n) and the spectral
// gap (4/3) sin²(π/(2n)). Source: boyd2004fastest.
//
//   Graph graph = make_graph(Path{.nodes = 8});

struct Path {
  int nodes = 1;
  bool operator==(const Path&) const = default;

  static description::Part<Path> part();
  FamilyFacts facts() const;
};

/// Requires nodes >= 1. O(n).
Graph make_graph(const Path& path);

/// Returns all n eigenvalues of the Laplacian D − A; see topologies/report.h. O(n).
std::vector<double> laplacian_eigenvalues(const Path& path);

}  // namespace consim::topologies
