// Maps variables to rows of the pool, both for each node's current state and for each message in
// flight.
//
// A shared version is a snapshot of some of a node's variables. It holds a reference to each of
// their rows until the receiver takes that reference over. A variable that is 0 has no row
// (kNoRow).
//
//   Versions versions(nodes, variables.size());
//   versions.row(3, kModel) = x;
//   VersionId sent = versions.promise(kModel, 1, step);
//   versions.fulfill(sent, {.variables = kModel, .rows = {x}});   // after pool.use(x)
//   RowId received = versions.take(sent, kModel);     // transfers the reference
//
// A version is promised first, and gets its rows when the work of its step is carried out
// (backlog.h).
//
// Not thread-safe: the owner must lock.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <vector>

#include "base/archive.h"
#include "base/check.h"
#include "base/node.h"
#include "sim/learning/operations/variable.h"
#include "sim/learning/tasks/row_pool.h"

namespace consim::sim {

class Versions {
 public:
  /// Maximum number of variables in a message.
  static constexpr std::size_t kMaxShared = Variables::kMaxVariables;

  struct Shared {
    VariableSet variables;
    std::array<RowId, kMaxShared> rows = no_rows();  ///< in declaration order
  };

  Versions(int nodes, std::size_t variables)
      : nodes_(static_cast<std::size_t>(nodes)), rows_(nodes_ * variables, kNoRow) {}

  std::size_t variables() const { return rows_.size() / nodes_; }
  RowId& row(base::NodeId node, Variable variable) {
    return rows_[index_of(variable) * nodes_ + static_cast<std::size_t>(node)];
  }

  /// Registers a version whose rows `fulfill` will provide in logical step `step`. Each of its
  /// variables will be taken `times` times.
  VersionId promise(VariableSet variables, std::int32_t times, std::uint32_t step);
  void fulfill(VersionId version, const Shared& shared);
  /// Returns the step in which a promised version gets its rows, or −1 if it has them.
  std::int64_t due(VersionId version) const { return std::int64_t{at(version).promised} - 1; }
  bool has(VersionId version) const {
    const auto place = static_cast<std::size_t>(version);
    return version >= 0 && place < versions_.size() && versions_[place].left > 0;
  }
  /// Returns a variable's row and transfers one reference to the caller; kNoRow if the variable is
  /// 0.
  RowId take(VersionId version, Variable variable);
  /// Returns the same row as take(), without transferring a reference.
  RowId look(VersionId version, Variable variable) const {
    const Version& one = at(version);
    CONSIM_ASSERT(one.variables.has(variable) && one.promised == 0, version, index_of(variable));
    const std::size_t place = one.variables.place(variable);
    return place < kInline ? one.rows[place] : overflow_.at(version)[place - kInline];
  }
  VariableSet shared_variables(VersionId version) const { return at(version).variables; }

  /// A checkpoint may be loaded into a run with more or fewer variables, if the difference is in
  /// phases that have not started.
  template <class Archive>
  void persist(Archive& archive) {
    const std::size_t own = rows_.size();
    bool has_promises = !Archive::kLoading;  // earlier formats have padding in their place
    archive(rows_, versions_);
    archive.since(10, has_promises);
    if constexpr (Archive::kLoading) {
      if (!has_promises)
        for (Version& version : versions_) version.promised = 0;
      const auto later = rows_.begin() + static_cast<std::ptrdiff_t>(std::min(own, rows_.size()));
      base::require_loaded(std::all_of(later, rows_.end(), [](RowId row) { return row == kNoRow; }),
                           "it has a variable that this run does not declare");
      rows_.resize(own, kNoRow);
      index_loaded();
    }
    for (auto& [version, rows] : overflow_) archive.in_place(rows);
  }

  /// Returns the versions that carry this variable and have their rows.
  std::vector<VersionId> carrying(Variable variable) const;
  /// Returns all referenced rows. Throws ArchiveError if a loaded message has no variables or lacks
  /// its row of x.
  std::vector<RowId> rows_in_use() const;

 private:
  static constexpr std::size_t kInline = 4;  ///< rows stored directly in a Version

  struct Version {  // checkpoints store these bytes
    VariableSet variables;
    std::array<RowId, kInline> rows = {};
    std::int32_t left = 0;       ///< remaining calls of take(); 0 if the slot is free
    std::uint32_t promised = 0;  ///< due() + 1
  };
  static_assert(sizeof(Version) == 32);

  static constexpr std::array<RowId, kMaxShared> no_rows() {
    std::array<RowId, kMaxShared> rows{};
    rows.fill(kNoRow);
    return rows;
  }
  const Version& at(VersionId version) const {
    CONSIM_ASSERT(has(version), version);
    return versions_[static_cast<std::size_t>(version)];
  }
  /// Rebuilds the free list after loading, and sizes `overflow_` for the versions in use.
  void index_loaded();

  std::size_t nodes_;
  std::vector<RowId> rows_;  ///< by variable and node
  std::vector<Version> versions_;
  std::map<VersionId, std::vector<RowId>> overflow_;  ///< rows after the first kInline
  std::vector<VersionId> free_;
};

}  // namespace consim::sim
