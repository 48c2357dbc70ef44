// Graphs made of cliques: the complete graph, the ring of cliques and the barbell.
#pragma once

#include <vector>

#include "topologies/families/family.h"
#include "topologies/graph.h"

namespace consim::topologies {

// The complete (fully connected) graph, on which one round gives the exact average.
//
// It has n(n − 1)/2 edges and diameter 1 (n >= 2). All weights are 1/n, and the eigenvalues are 1
// and 0. Gossip on it computes the same result as an all-reduce, but with n − 1 messages per node.
// Source: kong2021consensus.
//
//   Graph graph = make_graph(Complete{.nodes = 8});

struct Complete {
  int nodes = 1;
  bool operator==(const Complete&) const = default;

  static description::Part<Complete> part();
  FamilyFacts facts() const;
};

/// Requires nodes >= 1. O(n²).
Graph make_graph(const Complete& complete);

/// Returns all n eigenvalues of the Laplacian D − A; see topologies/report.h. O(n).
std::vector<double> laplacian_eigenvalues(const Complete& complete);

// A ring of cliques, in which each clique is joined to the next by one edge.
//
// Clique c consists of nodes c·size … c·size + size − 1. Its second node (or its only node, for
// size 1) is joined to the first node of the next clique. This models clusters with fast internal
// links and slow links between them. Source: watts1999small.
//
//   Graph graph = make_graph(RingOfCliques{.cliques = 4, .size = 8});

struct RingOfCliques {
  int cliques = 1;
  int size = 1;
  bool operator==(const RingOfCliques&) const = default;

  static description::Part<RingOfCliques> part();
  FamilyFacts facts() const;
};

/// Requires cliques, size >= 1. O(cliques · size²).
Graph make_graph(const RingOfCliques& graph);

// The barbell graph: two cliques joined by a path, which is a bottleneck for consensus.
//
// Nodes 0 … size − 1 form one clique, followed by `path` path nodes and the other clique. For paths
// shorter than `size`, the spectral gap is about 2/(size² (path + 1)) with max_degree weights. With
// metropolis weights, which are 1/3 along the path, it is about 2/(size (2 size + 3 path)). Source:
// aldous2002reversible.
//
//   Graph graph = make_graph(Barbell{.size = 5, .path = 2});   // 12 nodes

struct Barbell {
  int size = 1;  ///< nodes per clique
  int path = 0;  ///< nodes on the path
  bool operator==(const Barbell&) const = default;

  static description::Part<Barbell> part();
  FamilyFacts facts() const;
};

/// Requires size >= 1, path >= 0. O(size² + path).
Graph make_graph(const Barbell& barbell);

}  // namespace consim::topologies
