// Static random graphs. Each is generated from its own seed and stays fixed during the run.
#pragma once

#include <cstdint>

#include "base/random.h"
#include "topologies/families/family.h"
#include "topologies/graph.h"

namespace consim::topologies {

// The Erdős–Rényi graph G(n, p): each pair of nodes is joined with probability p, independently.
//
// It has about p n (n − 1)/2 edges, and is connected with high probability if p > ln(n)/n. The
// graph is determined by the seed, up to last-bit differences in the C library's logarithm. Source:
// gilbert1959random, batagelj2005efficient.
//
//   Graph graph = make_graph(ErdosRenyi{.nodes = 1000, .probability = 0.01, .seed = 7});

struct ErdosRenyi {
  int nodes = 1;
  double probability = 0;  ///< p
  GraphSeed seed = {};
  bool operator==(const ErdosRenyi&) const = default;

  static description::Part<ErdosRenyi> part();
  FamilyFacts facts() const;
};

/// Requires nodes >= 1, 0 <= probability <= 1. O(n + E).
Graph make_graph(const ErdosRenyi& graph);

// A random d-regular graph, sampled approximately uniformly.
//
// Sampled with the pairing model: each node has d stubs, and two random free stubs are joined
// repeatedly, unless that would create a self-loop or a parallel edge. If no valid pair remains,
// sampling restarts. The distribution is asymptotically uniform for d <= n^(1/3 − ε)
// (kim2003generating). For d > (n − 1)/2, the complement graph is sampled. For d >= 3 it is almost
// surely an expander, with λ₂ of the adjacency matrix near 2√(d − 1). The graph is determined by
// the seed. Source: steger1999generating, friedman2008proof.
//
//   Graph graph = make_graph(RandomRegular{.nodes = 1000, .degree = 4, .seed = 7});

struct RandomRegular {
  int nodes = 1;
  int degree = 0;
  GraphSeed seed = {};
  bool operator==(const RandomRegular&) const = default;

  static description::Part<RandomRegular> part();
  FamilyFacts facts() const;
};

/// Requires 0 <= degree < nodes, nodes · degree even. O(n d²).
Graph make_graph(const RandomRegular& graph);

/// Samples a random regular graph from the given random stream.
Graph draw_regular(int nodes, int degree, base::RandomStream& random);

// The stochastic block model: communities that are densely connected inside and sparsely between.
//
// The n nodes are split, in index order, into `blocks` blocks of equal size (the first n mod blocks
// get one extra node). A pair in the same block is joined with probability `within`, and any other
// pair with probability `between`. The graph is determined by the seed, up to last-bit differences
// in the C library's logarithm. Source: holland1983stochastic.
//
//   Graph graph = make_graph(StochasticBlock{60, 3, 0.5, 0.01});

struct StochasticBlock {
  int nodes = 1;
  int blocks = 1;
  double within = 0;
  double between = 0;
  GraphSeed seed = {};
  bool operator==(const StochasticBlock&) const = default;

  static description::Part<StochasticBlock> part();
  FamilyFacts facts() const;
};

/// Requires nodes >= blocks >= 1 and probabilities in [0, 1]. O(n + E + blocks²).
Graph make_graph(const StochasticBlock& graph);

// The Watts–Strogatz small-world graph: a ring with k nearest neighbors, in which each edge is
// rewired with probability p.
//
// Rewiring replaces the edge {i, i + s}, s = 1 … k/2, with {i, j}, where j is uniform among the
// nodes that aren't yet neighbors of i. The edge is kept if there is no such node. The graph has n
// k/2 edges and is determined by the seed. Source: watts1998collective.
//
//   Graph graph = make_graph(WattsStrogatz{.nodes = 1000, .neighbours = 6, .rewire = 0.1});

struct WattsStrogatz {
  int nodes = 1;
  int neighbours = 2;  ///< k, even
  double rewire = 0;   ///< p
  GraphSeed seed = {};
  bool operator==(const WattsStrogatz&) const = default;

  static description::Part<WattsStrogatz> part();
  FamilyFacts facts() const;
};

/// Requires an even `neighbours` with nodes > neighbours >= 2, and 0 <= rewire <= 1. O(n k + R k)
/// for R rewired edges.
Graph make_graph(const WattsStrogatz& graph);

// The Barabási–Albert graph (preferential attachment): each new node connects to m existing nodes,
// chosen with probability proportional to their degree.
//
// It starts from a star of m + 1 nodes centered on node 0, and each later node picks m distinct
// neighbors. It has m (n − m) edges, the degree distribution decays like k⁻³, and the oldest nodes
// become hubs. The graph is determined by the seed. Source: barabasi1999emergence,
// batagelj2005efficient.
//
//   Graph graph = make_graph(BarabasiAlbert{.nodes = 1000, .attachments = 3});

struct BarabasiAlbert {
  int nodes = 2;
  int attachments = 1;  ///< m
  GraphSeed seed = {};
  bool operator==(const BarabasiAlbert&) const = default;

  static description::Part<BarabasiAlbert> part();
  FamilyFacts facts() const;
};

/// Requires nodes > attachments >= 1. O(n m²).
Graph make_graph(const BarabasiAlbert& graph);

// The random geometric graph: nodes are uniform points in the unit square, joined if they are
// close.
//
// Pairs within distance `radius` are joined. If `wrap` is set, distances wrap around the borders,
// as on a torus. The mean degree is about n π radius², and the graph is connected with high
// probability if that exceeds ln n. It is determined by the seed. Source: gilbert1961random,
// penrose2003random.
//
//   Graph graph = make_graph(RandomGeometric{.nodes = 100, .radius = 0.2});

struct RandomGeometric {
  int nodes = 1;
  double radius = 0;
  bool wrap = false;
  GraphSeed seed = {};
  bool operator==(const RandomGeometric&) const = default;

  static description::Part<RandomGeometric> part();
  FamilyFacts facts() const;
};

/// Requires nodes >= 1, 0 <= radius <= 1. O(n + E), using a grid of cells.
Graph make_graph(const RandomGeometric& graph);

}  // namespace consim::topologies
