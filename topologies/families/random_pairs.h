// Random graphs that are resampled in every round: random matchings and Epidemic Learning.
#pragma once

#include <cmath>
#include <cstdint>

#include "base/random.h"
#include "topologies/families/family.h"
#include "topologies/graph.h"

namespace consim::topologies {

// Bernoulli sampling of indices, in time proportional to the number of selected ones.
//
//   for_each_chosen(random, 1'000'000, 0.001, use);   // about 1000 calls
//
// The gaps between chosen indices are geometric: ⌊ln(1 − U)/ln(1 − p)⌋. Source:
// batagelj2005efficient.

/// Selects each k in 0 … count − 1 independently with the given probability, and calls f(k) for the
/// selected ones in ascending order. Requires 0 <= probability <= 1.
template <class F>
void for_each_chosen(base::RandomStream& random, std::int64_t count, double probability, F&& f) {
  if (probability <= 0) return;
  if (probability >= 1) {
    for (std::int64_t k = 0; k < count; ++k) f(k);
    return;
  }
  const double rate = std::log1p(-probability);
  for (std::int64_t k = -1;;) {
    const double gap = std::floor(std::log1p(-random.uniform()) / rate);
    if (gap >= static_cast<double>(count - k - 1)) return;
    k += 1 + static_cast<std::int64_t>(gap);
    f(k);
  }
}

// Random matchings: in each round, the nodes are paired uniformly at random.
//
// The weights are ½. If n is odd, one random node stays unpaired. Rounds are independent, and each
// is determined by the seed and the round index. Since all matchings are equally likely, E WᵀW is
// isotropic on the complement of 1, and E‖WX − X̄‖² = (1 − p) ‖X − X̄‖² for every X. Here
// 1 − p = (E‖W‖²_F − 1)/(n − 1), which is (n − 2)/(2(n − 1)) for even n and 1/2 for odd n. Source:
// boyd2006randomized.
//
//   Graph tenth = round_graph(RandomMatching{.nodes = 32, .seed = 7}, 10);

struct RandomMatching {
  int nodes = 1;
  GraphSeed seed = {};
  bool operator==(const RandomMatching&) const = default;

  static description::Part<RandomMatching> part();
  FamilyFacts facts() const;
};

/// Requires nodes >= 1, 0 <= round < 2^32. O(n).
Graph round_graph(const RandomMatching& graph, std::int64_t round);

// Epidemic Learning: a random d-regular graph that is resampled in each round.
//
// Each round is determined by the seed and the round index. The Metropolis weights are 1/(1 + d).
// The distribution is invariant under relabeling the nodes, so E WᵀW is isotropic on the complement
// of 1, and 1 − p = (E‖W‖²_F − 1)/(n − 1) = (n/(1 + d) − 1)/(n − 1). De Vos et al. also let each
// node send to d random nodes, which preserves the average only in expectation; a regular graph
// preserves it exactly. Source: devos2023epidemic.
//
//   Graph tenth = round_graph(Epidemic{.nodes = 32, .degree = 4, .seed = 7}, 10);

struct Epidemic {
  int nodes = 1;
  int degree = 0;
  GraphSeed seed = {};
  bool operator==(const Epidemic&) const = default;

  static description::Part<Epidemic> part();
  FamilyFacts facts() const;
};

/// Requires 0 <= degree < nodes, nodes · degree even, 0 <= round < 2^32. O(n d²).
Graph round_graph(const Epidemic& graph, std::int64_t round);

}  // namespace consim::topologies
