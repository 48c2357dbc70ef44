// Cycles through a list of m arbitrary topologies: round k uses topology k mod m.
//
// A topology in the list that is itself time-varying advances by one round each time it is used.
// Each keeps its own mixing rule. The period is m times the least common multiple of their periods,
// and the sequence is aperiodic if any of them is.
//
//   alternating:graphs=ring:n=32+exponential:n=32
//
// The key `graphs` consumes the rest of the text, with the specs separated by +.
//
//   MixingMatrix w1 = native_weights(Alternating{{ring, star}}, 1);   // W of the star
#pragma once

#include <cstdint>
#include <vector>

#include "topologies/families/family.h"
#include "topologies/mixing_matrix.h"

namespace consim::topologies {

struct TopologySpec;

struct Alternating {
  std::vector<TopologySpec> graphs;
  GraphSeed seed = {};  ///< for the random graphs that have none
  bool operator==(const Alternating& other) const;

  static description::Part<Alternating> part();
  FamilyFacts facts() const;
};

/// Requires at least one graph. All must have the same node count, and none may be an Alternating.
MixingMatrix native_weights(const Alternating& alternating, std::int64_t round);

}  // namespace consim::topologies
