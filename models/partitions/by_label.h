// Label-skew partition: every node has exactly c of the C classes.
//
// Classes are arranged on a circle in random order. The k-th node, also in random order, gets the c
// classes starting at position ⌊kC/n⌋. Each class is split evenly among its nodes where class sizes
// allow; if that leaves a node short, share_out rebalances. With equally large classes and n·c a
// multiple of C, a node has s/c samples of each of its classes, where s = ⌊N/n⌋, if c divides s.
// Complexity: O(N), plus a small cost for rebalancing.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "base/description/forward.h"
#include "models/partitions/dealing.h"

namespace consim::models {

// Computes how many samples of each of its c classes a node gets, so that all nodes have the same
// total.
//
// It starts from an even split of each class among its nodes. Remaining deficits are filled along
// shortest augmenting paths in the bipartite graph of nodes and classes, so a solution is found
// whenever one exists. Every share is at least 1. Requires that a node's classes are distinct
// indices into `sizes`.
//
//   auto shares =
//       share_out({.samples = 100, .sizes = {200, 200}, .classes = {{0}, {1}, {0}, {1}}});
//   (*shares)[2];   // {100}: samples of node 2's only class
//
// Complexity: O(n c) per path, with about one path per node that has a deficit.

struct ShareProblem {
  std::int64_t samples = 0;               ///< samples per node
  std::vector<std::int64_t> sizes;        ///< number of samples of each class
  std::vector<std::vector<int>> classes;  ///< distinct classes of each node
};

/// Returns each node's number of samples from each of its classes, or nullopt if infeasible.
std::optional<std::vector<std::vector<std::int64_t>>> share_out(const ShareProblem& problem);

struct ByLabel {
  static constexpr bool kNeedsClasses = true;

  int classes_per_node = 1;  ///< c
  bool operator==(const ByLabel&) const = default;
  static description::Part<ByLabel> part();
};

std::vector<base::Problem> check(const ByLabel& kind, const PartitionInput& input);
/// Throws InputError if no such partition exists: c must be at least C/n, and larger if classes
/// differ in size.
SampleAssignment assign_samples(const ByLabel& kind, const PartitionInput& input);

}  // namespace consim::models
