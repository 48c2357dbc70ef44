// Trees: the star, the binary tree and the balanced r-ary tree.
#pragma once

#include <vector>

#include "topologies/families/family.h"
#include "topologies/graph.h"

namespace consim::topologies {

// The star: node 0 is connected to every other node, and there are no other edges.
//
// It has n − 1 edges and diameter 2 (n >= 3). The center has degree n − 1, so its link carries all
// the traffic. Metropolis weights give the eigenvalues 1, 1 − 1/n (n − 2 times) and 0, and the
// spectral gap 1/n for n >= 3. Source: boyd2004fastest.
//
//   Graph graph = make_graph(Star{.nodes = 8});

struct Star {
  int nodes = 1;
  bool operator==(const Star&) const = default;

  static description::Part<Star> part();
  FamilyFacts facts() const;
};

/// Requires nodes >= 1. O(n).
Graph make_graph(const Star& star);

/// Returns all n eigenvalues of the Laplacian D − A; see topologies/report.h. O(n).
std::vector<double> laplacian_eigenvalues(const Star& star);

// The complete binary tree of any number of nodes: node i has the children 2i + 1 and 2i + 2.
//
// The diameter is about 2 log₂ n, and the degree at most 3. All traffic between the two halves
// passes through the root, so the spectral gap with Metropolis weights is about 1/(4n). Source:
// boyd2004fastest.
//
//   Graph graph = make_graph(BinaryTree{.nodes = 10});

struct BinaryTree {
  int nodes = 1;
  bool operator==(const BinaryTree&) const = default;

  static description::Part<BinaryTree> part();
  FamilyFacts facts() const;
};

/// Requires nodes >= 1. O(n).
Graph make_graph(const BinaryTree& tree);

// The balanced tree: every internal node has r children, and all leaves are at depth h.
//
// It has (r^(h+1) − 1)/(r − 1) nodes, numbered level by level, and diameter 2h. The root is a
// bottleneck: for r >= 2, the spectral gap decays like 1/n. Source: rojo2005spectra.
//
//   Graph graph = make_graph(BalancedTree{.branching = 2, .height = 4});   // 31 nodes

struct BalancedTree {
  int branching = 2;  ///< r
  int height = 0;     ///< h
  bool operator==(const BalancedTree&) const = default;

  static description::Part<BalancedTree> part();
  FamilyFacts facts() const;
};

/// Requires branching >= 1, height >= 0, at most kMaxNodes nodes. O(n).
Graph make_graph(const BalancedTree& tree);

}  // namespace consim::topologies
