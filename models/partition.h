// Data partitioning: which samples are in a node's mini-batch. The answer is a pure function of
// (seed, node, step), so it needs no state and no lock.
//
// The IID partition splits N training samples over n nodes into disjoint shards of ⌊N/n⌋ samples: a
// random permutation π_e of all samples is cut into n consecutive shards, and node i gets shard i.
//
//   reshuffled   (default) a new permutation π_e in every epoch e, so samples move between nodes
//   fixed        one permutation for the whole run; each node reshuffles its shard every epoch
//
// An epoch has ⌊shard/batch⌋ local steps. The last partial batch is dropped, as are the N mod n
// samples at the end of π_e.
//
// Requires n ≥ 1, 1 ≤ batch ≤ ⌊N/n⌋, and node and epoch below 2^32. Guarantees: no sample appears
// twice in an epoch, and every sample appears once if n·batch divides N. The result doesn't depend
// on the thread or the order of calls. Complexity: O(batch) per call (about 60 ns per sample), and
// O(1) memory, because the permutations are keyed (draws.h).
//
// AssignedPartition serves the non-IID partitions of models/partitions/, which assign shards once
// per run. Each node reshuffles its shard for every pass, as with the fixed IID partition. Shards
// may differ in size, and nodes with small shards make more passes. The length of the run's epoch
// is still based on the mean shard size.
//
// With whole passes, every node instead passes over its shard exactly once in each epoch, whose
// length is that of the largest shard. A node with a smaller one has no mini-batch in the epoch's
// last steps.
//
//   IidPartition partition({.seed = 1, .nodes = 16, .samples = 60000, .batch_size = 32});
//   std::vector<std::int64_t> batch(32);
//   partition.batch({.node = 3, .step = 100}, batch);
#pragma once

#include <algorithm>
#include <cstdint>
#include <span>
#include <variant>
#include <vector>

#include "base/description/forward.h"
#include "base/errors.h"
#include "base/large_variant.h"
#include "models/partitions/by_label.h"
#include "models/partitions/dirichlet.h"
#include "models/partitions/given.h"
#include "models/partitions/partition_file.h"
#include "models/partitions/unequal.h"
#include "sim/learning/learner/learner.h"

namespace consim::models {

/// IID partition: random shards of equal size.
struct Iid {
  bool reshuffled = true;  ///< whether all data are repartitioned in every epoch
  bool operator==(const Iid&) const = default;
  static description::Part<Iid> part();
};

/// The method that partitions the training samples over the nodes.
using PartitionKind =
    base::LargeVariant<std::variant<Iid, Dirichlet, DirichletByClass, ByLabel, Shards, Unequal,
                                    PartitionFile, GivenPartition>>;

/// How an epoch of the run relates to the nodes' passes over their shards.
enum class Passes : std::uint8_t {
  kContinuous,    ///< each node has a mini-batch in every step
  kWhole,         ///< one pass per epoch, which may end with a partial batch
  kWholeDropLast  ///< one pass per epoch; a partial batch is dropped, unless it is the only one
};

struct PartitionConfig {
  std::uint64_t seed = 1;
  int nodes = 1;
  std::int64_t samples = 0;     ///< N; the samples are 0, …, N − 1
  std::int64_t batch_size = 1;  ///< per node
  bool reshuffled = true;
  bool has_small_shards = false;        ///< whether a shard may be smaller than a mini-batch
  Passes passes = Passes::kContinuous;  ///< applies only to AssignedPartition

  std::int64_t shard_size() const { return samples / nodes; }
  std::int64_t steps_per_epoch() const {
    return std::max<std::int64_t>(1, shard_size() / batch_size);
  }
};

/// Returns all problems of the configuration. Keys are scenario keys without the table name.
std::vector<base::Problem> check(const PartitionConfig& config);

class IidPartition {
 public:
  /// Throws InputError with all problems of `check`.
  explicit IidPartition(const PartitionConfig& config);

  std::int64_t steps_per_epoch() const { return config_.steps_per_epoch(); }
  const PartitionConfig& config() const { return config_; }

  /// Writes the sample indices of a node's mini-batch. Requires indices.size() == batch_size.
  void batch(sim::BatchPlace place, std::span<std::int64_t> indices) const;
  /// Returns each node's samples in an epoch. They depend on the epoch only if `reshuffled`.
  SampleAssignment shards(std::int64_t epoch) const;

 private:
  PartitionConfig config_;
};

class AssignedPartition {
 public:
  /// Throws InputError with all problems of `check`, and if a shard is smaller than a mini-batch.
  AssignedPartition(const PartitionConfig& config, SampleAssignment shards);

  std::int64_t steps_per_epoch() const { return steps_per_epoch_; }
  const PartitionConfig& config() const { return config_; }
  const SampleAssignment& shards() const { return shards_; }
  /// Returns the number of mini-batches in one pass over a node's shard, at least 1.
  std::int64_t batches(sim::NodeId node) const;
  /// Returns the number of samples in a mini-batch; 0 if the node has none in this step.
  std::int64_t batch_size(sim::BatchPlace place) const;

  /// Writes the sample indices of a node's mini-batch. Requires indices.size() == batch_size. A
  /// smaller mini-batch is followed by other samples of the shard.
  void batch(sim::BatchPlace place, std::span<std::int64_t> indices) const;

 private:
  PartitionConfig config_;
  SampleAssignment shards_;
  std::int64_t steps_per_epoch_ = 1;
};

using Partition = std::variant<IidPartition, AssignedPartition>;

}  // namespace consim::models

extern template class consim::base::LargeVariant<consim::models::PartitionKind::Variant>;
