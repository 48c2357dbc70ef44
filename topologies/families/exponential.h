// Exponential graphs: neighbors at distances 1, 2, 4, …, either all at once or one per round.
#pragma once

#include <complex>
#include <cstdint>
#include <vector>

#include "topologies/families/family.h"
#include "topologies/graph.h"

namespace consim::topologies {

// The static exponential graph: neighbors at distances 1, 2, 4, … on a ring of n nodes, for any n.
//
// If undirected, i is connected to i ± 2^j mod n for 0 <= j < ⌈log₂ n⌉, with duplicates merged
// (n = 4 has the offsets ±1 and 2, so three neighbors). If directed, i sends to i + 2^j mod n, so
// it sends and receives τ = ⌈log₂ n⌉ messages, with weights 1/(τ + 1). The diameter is about (log₂
// n)/2 if undirected, and at most τ if directed.
//
// Eigenvalues for k = 0, …, n − 1, where S is the set of offsets and ω = e^{2πi/n}:
//   undirected  (1 + Σ_{s∈S} cos(2πks/n)) / (1 + |S|)
//   directed    (1 + Σ_{j<τ} ω^{k 2^j}) / (τ + 1), W normal; β = (τ − 1)/(τ + 1) for even n
//
// Source: ying2021exponential, assran2019stochastic.
//
//   Graph graph = make_graph(Exponential{.nodes = 32, .directed = true});

struct Exponential {
  int nodes = 1;
  bool directed = false;
  bool operator==(const Exponential&) const = default;

  static description::Part<Exponential> part();
  FamilyFacts facts() const;
};

/// Requires nodes >= 1. O(n log n).
Graph make_graph(const Exponential& exponential);

/// Returns all n eigenvalues of the Laplacian D − A; see topologies/report.h. O(n log n).
std::vector<std::complex<double>> laplacian_eigenvalues(const Exponential& exponential);

// The one-peer exponential graph: in round k, node i sends only to i + 2^(k mod τ) mod n.
//
// The period is τ = ⌈log₂ n⌉ and the weights are ½ (uniform). If n = 2^τ, any τ consecutive rounds
// give the exact average, with one message per round; the static exponential graph sends τ messages
// per round and only averages approximately. For other n, the average isn't exact. Source:
// ying2021exponential, assran2019stochastic.
//
//   Graph second = round_graph(OnePeerExponential{.nodes = 8}, 1);   // i -> i + 2

struct OnePeerExponential {
  int nodes = 1;
  bool operator==(const OnePeerExponential&) const = default;

  static description::Part<OnePeerExponential> part();
  FamilyFacts facts() const;
};

/// Requires nodes >= 1, round >= 0. O(n).
Graph round_graph(const OnePeerExponential& graph, std::int64_t round);

// The inner-outer exponential graph, for servers that host several nodes. Each node sends one
// message per round, and only one message per server crosses to another server.
//
// There are s servers with g nodes each. In round k, the node with local rank k mod g sends to the
// same local rank on the server that is 2^(k mod ⌈log₂ s⌉) positions ahead. The other nodes of a
// server form a ring, in which each sends 2^(k mod ⌈log₂ (g − 1)⌉) positions ahead. With g = 2 that
// ring would have a single node, so g must be 1 or at least 3. The weights are ½ (uniform). Source:
// ying2021bluefog.
//
//   Graph first = round_graph(InnerOuterExponential{.servers = 2, .size = 3}, 0);
//   // 0 -> 3 and back; 1 -> 2 and back, 4 -> 5 and back

struct InnerOuterExponential {
  int servers = 1;
  int size = 1;  ///< nodes per server
  bool operator==(const InnerOuterExponential&) const = default;

  static description::Part<InnerOuterExponential> part();
  FamilyFacts facts() const;
};

/// Requires servers >= 1, size 1 or at least 3, round >= 0. O(n).
Graph round_graph(const InnerOuterExponential& graph, std::int64_t round);

// The bipartite exponential graph: in each round, every even node exchanges with the odd node that
// is 1, 3, 5, 9, … positions ahead.
//
// n must be even. The rounds cycle through the offsets 1 and 1 + 2^j < n. Each round is a perfect
// matching with weights ½. Nodes only wait for nodes of the other parity, so sends and receives
// never form a cycle. Source: lian2018asynchronous, assran2019stochastic.
//
//   Graph first = round_graph(BipartiteExponential{.nodes = 8}, 1);   // 0-3, 2-5, 4-7, 6-1

struct BipartiteExponential {
  int nodes = 2;  ///< even
  bool operator==(const BipartiteExponential&) const = default;

  static description::Part<BipartiteExponential> part();
  FamilyFacts facts() const;
};

/// Requires an even number of nodes, round >= 0. O(n).
Graph round_graph(const BipartiteExponential& graph, std::int64_t round);

}  // namespace consim::topologies
