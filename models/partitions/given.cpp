#include "models/partitions/given.h"

#include "base/description/tagged.h"

namespace consim::models {

description::Part<GivenPartition> GivenPartition::part() {
  return {"given",
          "a dataset for each node, or `partition=`, passed to `consim.run`; Python sets this "
          "value itself"};
}

std::vector<base::Problem> check(const GivenPartition&, const PartitionInput& input) {
  if (std::ssize(input.sizes) == input.nodes) return {};
  return {partition_problem("kind", "the samples of each node were passed from Python",
                            "start the run from Python: consim.run(…, train=[…])")};
}

SampleAssignment assign_samples(const GivenPartition&, const PartitionInput& input) {
  SampleAssignment shards{std::vector<std::int32_t>(static_cast<std::size_t>(input.samples)), {0}};
  std::iota(shards.samples.begin(), shards.samples.end(), 0);
  for (const std::int64_t size : input.sizes) shards.first.push_back(shards.first.back() + size);
  return shards;
}

}  // namespace consim::models
