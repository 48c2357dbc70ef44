// Partitions with quantity skew (`Unequal`) and with label-sorted shards (`Shards`).
//
// `Unequal` gives the nodes different numbers of random samples. Each node first gets one
// mini-batch (`least` samples). The rest is split in proportions drawn from Dir(α·1): a large α
// gives nearly equal sizes, and a small α gives almost everything to a few nodes. A node with fewer
// samples makes more passes over them. O(N). Source: li2022federated.
#pragma once

#include "base/description/forward.h"
#include "models/partitions/dealing.h"

namespace consim::models {

struct Unequal {
  static constexpr bool kNeedsClasses = false;

  double alpha = 1;  ///< α > 0
  bool operator==(const Unequal&) const = default;
  static description::Part<Unequal> part();
};

std::vector<base::Problem> check(const Unequal& kind, const PartitionInput& input);
SampleAssignment assign_samples(const Unequal& kind, const PartitionInput& input);

// `Shards` is the pathological non-IID partition of the FedAvg paper.
//
// n·s random samples (s = ⌊N/n⌋) are sorted by label and cut into n·k shards of size s/k. Each node
// gets k random shards. O(N). Source: mcmahan2017communication.

struct Shards {
  static constexpr bool kNeedsClasses = true;

  int shards_per_node = 2;  ///< k, which must divide s
  bool operator==(const Shards&) const = default;
  static description::Part<Shards> part();
};

std::vector<base::Problem> check(const Shards& kind, const PartitionInput& input);
SampleAssignment assign_samples(const Shards& kind, const PartitionInput& input);

}  // namespace consim::models
