// A custom partition, read from a file that holds the node index of each training sample.
//
//   numpy.save("split.npy", nodes)       in Python; −1 marks an unused sample
//
// Errors: InputError if the file can't be read, its length differs from the number of training
// samples, a node index is out of range, or a node gets no samples.
#pragma once

#include <string>

#include "base/description/forward.h"
#include "models/partitions/dealing.h"

namespace consim::models {

struct PartitionFile {
  static constexpr bool kNeedsClasses = false;

  std::string file;
  bool operator==(const PartitionFile&) const = default;
  static description::Part<PartitionFile> part();
};

std::vector<base::Problem> check(const PartitionFile& kind, const PartitionInput& input);
SampleAssignment assign_samples(const PartitionFile& kind, const PartitionInput& input);

}  // namespace consim::models
