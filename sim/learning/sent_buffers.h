// The models' buffers in messages and averages (Variables::declare_buffers).
//
// A model may have far fewer buffers than trained parameters, or far more, as a linear probe on a
// frozen backbone does. So a version doesn't hold them in a row, but in a copy of their own size.
//
//   sent.share(node, version);          // when the node sends them
//   sent.average(terms, mean);          // before the terms' versions are released
//   sent.combine(node, terms);          // replaces the node's buffers, except those that it keeps
//
// All functions require the lock of the TensorWork. Memory: one copy for each version in flight.
#pragma once

#include <map>
#include <memory>
#include <span>
#include <vector>

#include "base/archive.h"
#include "sim/learning/tasks/tensor_work.h"
#include "sim/learning/tasks/versions.h"

namespace consim::sim {

class SentBuffers {
 public:
  /// `kept` has the columns that are never replaced, in ascending order.
  SentBuffers(TensorWork& work, std::vector<ColumnRange> kept)
      : work_(work), kept_(std::move(kept)) {}

  void share(NodeId node, VersionId version);
  /// Gives the version `mean` the weighted mean of the terms' buffers.
  void average(std::span<const Term> terms, VersionId mean);
  /// Sets the node's buffers to the sum of the terms. Releases no version.
  void combine(NodeId node, std::span<const Term> terms);
  /// Discards the copy of a version that has been released.
  void forget(VersionId version) { copies_.erase(version); }

  // The following functions require that all tasks have finished.
  /// Takes a version's buffers from the row into which a checkpoint has loaded them.
  void adopt_row(VersionId version, RowId row);
  bool has(VersionId version) const { return copies_.contains(version); }
  void persist(base::Saver& saver);
  void persist(base::Loader& loader);

 private:
  struct Copy {
    std::vector<std::byte> bytes = {};
    TaskRef writer = {};
  };
  using SharedCopy = std::shared_ptr<Copy>;  ///< tasks may outlive its version

  SharedCopy copy_of(NodeId node);
  /// Sums the terms with their weights, or takes their plain mean. `own` stands for kNoVersion.
  SharedCopy sum_of(std::span<const Term> terms, bool is_plain_mean, const SharedCopy& own);

  TensorWork& work_;
  std::vector<ColumnRange> kept_;
  std::map<VersionId, SharedCopy> copies_;
};

}  // namespace consim::sim
