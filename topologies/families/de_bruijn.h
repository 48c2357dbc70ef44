// De Bruijn and Kautz graphs: directed graphs whose nodes are strings and whose edges are shifts.
#pragma once

#include <cstdint>

#include "topologies/families/family.h"
#include "topologies/graph.h"
#include "topologies/mixing_matrix.h"

namespace consim::topologies {

// The de Bruijn graph. Nodes are the strings of length L over k symbols. A string sends to the
// strings obtained by dropping its first symbol and appending one.
//
// There are n = k^L nodes, and node i sends to (k i + s) mod n for s = 0 … k − 1. The native
// weights are 1/k on each of these edges, including the self-loops of strings like 000; all other
// self-weights are 0. W is doubly stochastic with β = 1 (for L >= 2), yet W^L = J exactly, because
// β doesn't govern the powers of a non-normal matrix. Source: debruijn1946combinatorial,
// delorme1998spectrum.
//
//   MixingMatrix w = native_weights(DeBruijn{.symbols = 2, .length = 3}, 0);   // W³ = J

struct DeBruijn {
  int symbols = 2;  ///< k
  int length = 1;   ///< L
  bool operator==(const DeBruijn&) const = default;

  static description::Part<DeBruijn> part();
  FamilyFacts facts() const;
};

/// Returns the graph without self-loops. Requires symbols >= 2, length >= 1. O(n k).
Graph make_graph(const DeBruijn& graph);
/// Returns the native weights, which don't depend on the round.
MixingMatrix native_weights(const DeBruijn& graph, std::int64_t round);

// The Kautz graph. Nodes are the strings of length L over k + 1 symbols in which adjacent symbols
// differ. A string sends to the strings obtained by dropping its first symbol and appending one.
//
// It has n = k^L + k^(L−1) nodes, out-degree k and diameter L, which is close to the maximum number
// of nodes for that degree and diameter. With the numbering of Imase and Itoh, node i sends to (−k
// i − s) mod n for s = 1 … k. Source: kautz1968bounds, imase1981design.
//
//   Graph graph = make_graph(Kautz{.degree = 2, .length = 3});   // 12 nodes

struct Kautz {
  int degree = 2;  ///< k
  int length = 1;  ///< L
  bool operator==(const Kautz&) const = default;

  static description::Part<Kautz> part();
  FamilyFacts facts() const;
};

/// Requires degree >= 1, length >= 1. O(n k).
Graph make_graph(const Kautz& graph);

}  // namespace consim::topologies
