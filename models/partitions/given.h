// The partition that the caller supplies: a dataset or a list of sample indices for each node.
//
//   consim.run("ring.toml", model=net, train=[first, second, third], …)     in Python
//   partition = "given"                                   in the scenario saved with the result
//
// The samples are numbered node by node, and PartitionInput::sizes has each node's count. A node
// may have fewer samples than a mini-batch. Errors: InputError if there are no such sizes.
#pragma once

#include "base/description/forward.h"
#include "models/partitions/dealing.h"

namespace consim::models {

struct GivenPartition {
  static constexpr bool kNeedsClasses = false;

  bool operator==(const GivenPartition&) const = default;
  static description::Part<GivenPartition> part();
};

std::vector<base::Problem> check(const GivenPartition& kind, const PartitionInput& input);
SampleAssignment assign_samples(const GivenPartition& kind, const PartitionInput& input);

}  // namespace consim::models
