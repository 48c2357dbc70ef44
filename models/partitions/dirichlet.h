// Non-IID partitions with Dirichlet label skew.
//
// `Dirichlet` gives each node its own class distribution. Node i draws proportions q_i ~ Dir(α·1)
// and then s = ⌊N/n⌋ samples without replacement: a class according to q_i, renormalized over the
// classes that aren't exhausted, and a random sample of that class. Nodes draw one after another in
// random order. The last ones get the remainder, so they follow their q_i less closely.
//
// α → ∞ is nearly IID; α → 0 gives each node one class until that class is exhausted. Before any
// class is exhausted, a class's fraction of a shard has variance (1/C)(1 − 1/C)(1/s)(s + αC)/(1 +
// αC). O(N C). Sources: hsu2019measuring; for decentralized training, lin2021quasi.
#pragma once

#include <optional>

#include "base/description/forward.h"
#include "models/partitions/dealing.h"

namespace consim::models {

struct Dirichlet {
  static constexpr bool kNeedsClasses = true;

  double alpha = 1;  ///< α > 0
  bool operator==(const Dirichlet&) const = default;
  static description::Part<Dirichlet> part();
};

std::vector<base::Problem> check(const Dirichlet& kind, const PartitionInput& input);
SampleAssignment assign_samples(const Dirichlet& kind, const PartitionInput& input);

/// Returns a problem unless alpha is finite and positive.
std::vector<base::Problem> check_alpha(double alpha);

// `DirichletByClass` splits each class over the nodes in random proportions.
//
// For each class in turn, proportions over the nodes are drawn from Dir(α·1). Nodes that have
// already reached the mean shard size are excluded, and the other proportions are renormalized. The
// whole partition is redrawn until the smallest shard has at least half the mean size. Shards thus
// differ in size, and a node with a smaller shard makes more passes over it.
//
//   group   splits the nodes into groups of this size, gives each group its proportional part of
//           the samples, and partitions within each group
//   equal   concatenates the shards and cuts them into n equal parts, which moves some samples to
//           the adjacent node
//
// With balanced = false, the first draw is used and no node is excluded. A node with less than one
// mini-batch is then topped up from the largest shard of any group.
//
// Many papers about decentralized training use the balanced form with group = 10 and equal =
// true. O(N + n C) per draw. Sources: yurochkin2019bayesian, lin2021quasi.

struct DirichletByClass {
  static constexpr bool kNeedsClasses = true;

  double alpha = 1;               ///< α > 0
  std::optional<int> group = {};  ///< nodes per group; default: all
  bool equal = false;
  bool balanced = true;
  bool operator==(const DirichletByClass&) const = default;
  static description::Part<DirichletByClass> part();
};

std::vector<base::Problem> check(const DirichletByClass& kind, const PartitionInput& input);
/// Throws InputError if each of 1000 draws leaves a shard below half the mean size.
SampleAssignment assign_samples(const DirichletByClass& kind, const PartitionInput& input);

}  // namespace consim::models
