// Building blocks for partitions that assign training samples to nodes once per run.
//
// Each kind of partition has a header and a source file in this folder. The header defines a struct
// of options with these members:
//
//   static description::Part<Shards> part();         name, documentation and scenario keys
//   static constexpr bool kNeedsClasses = true;      whether it needs class labels
//
// It also declares a function that validates the options, and a pure function that partitions:
//
//   std::vector<base::Problem> check(const Shards&, const PartitionInput&);
//   SampleAssignment assign_samples(const Shards&, const PartitionInput&);
//
// Problems use keys of the form "partition.NAME". To add a kind, write both files, include the
// header in models/partition.h (CMake finds the source file from the include), add the struct to
// PartitionKind, and test the resulting distribution.
//
// No sample is assigned twice, and every node gets at least one. Indices are stored in 32 bits.
//
//   const PartitionInput input{.nodes = 16, .samples = 50000, .labels = labels, .classes = 10};
//   const SampleAssignment shards = assign_samples(Dirichlet{.alpha = 0.1}, input);
//   shards.of(3);                                    // the samples of node 3
#pragma once

#include <cstdint>
#include <numeric>
#include <span>
#include <vector>

#include "base/errors.h"
#include "base/node.h"
#include "base/random.h"

namespace consim::models {

/// The training set to partition, and the number of nodes to partition it over.
struct PartitionInput {
  std::uint64_t seed = 1;
  int nodes = 1;
  std::int64_t samples = 0;                   ///< N
  std::span<const std::int32_t> labels = {};  ///< one per sample, below `classes`; may be empty
  int classes = 0;
  std::int64_t least = 1;                    ///< minimum number of samples per node
  std::span<const std::int64_t> sizes = {};  ///< each node's sample count, if the caller gives them

  /// Returns ⌊N/n⌋, the shard size if all shards are equal.
  std::int64_t share() const { return samples / nodes; }
  /// Returns a description for messages, such as "50000 samples over 16 nodes".
  std::string text() const;
  base::RandomStream random(base::DrawPlace place) const {
    return {seed, base::Purpose::kPartition, place};
  }
};

/// The sample indices of each node, in compressed sparse row form.
struct SampleAssignment {
  std::vector<std::int32_t> samples;  ///< all nodes' samples, concatenated
  std::vector<std::int64_t> first;    ///< offset of each node, followed by the total size

  int nodes() const { return static_cast<int>(first.size()) - 1; }
  std::span<const std::int32_t> of(base::NodeId node) const {
    const auto at = static_cast<std::size_t>(node);
    return std::span(samples).subspan(static_cast<std::size_t>(first[at]),
                                      static_cast<std::size_t>(first[at + 1] - first[at]));
  }
  bool operator==(const SampleAssignment&) const = default;
};

/// Splits the first n·⌊N/n⌋ samples into n equal consecutive shards.
SampleAssignment in_equal_parts(std::vector<std::int32_t> samples, int nodes);
/// Builds an assignment from one list of samples per node.
SampleAssignment joined(const std::vector<std::vector<std::int32_t>>& lists);

/// Substreams of Purpose::kPartition. Node i uses {i + 1} for its own draws.
inline constexpr base::DrawPlace kSampleOrder{0, 1};
inline constexpr base::DrawPlace kNodeOrder{0, 2};
inline constexpr base::DrawPlace kClassOrder{0, 3};
inline constexpr base::DrawPlace kPieceOrder{0, 4};
inline constexpr base::DrawPlace kSizes{0, 5};

/// Returns a random permutation of 0, …, count − 1.
template <class T>
std::vector<T> random_order(const PartitionInput& input, T count, base::DrawPlace place) {
  std::vector<T> order(static_cast<std::size_t>(count));
  std::iota(order.begin(), order.end(), T{0});
  input.random(place).shuffle(std::span(order));
  return order;
}

/// Returns the first `count` samples of a random permutation, grouped by class. Requires labels.
std::vector<std::vector<std::int32_t>> by_class(const PartitionInput& input, std::int64_t count);

/// Removes and returns the last sample.
std::int32_t take(std::vector<std::int32_t>& from);

/// Returns a Problem for the scenario key "partition.<key>".
base::Problem partition_problem(const char* key, std::string what, std::string allowed);

}  // namespace consim::models
