// Maps variables to rows of the pool, both for each node's current state and for each message in
// flight.
//
// A shared version is a snapshot of some of a node's variables. It holds a reference to each of
// their rows until the receiver takes that reference over. A variable that is 0 has no row
// (kNoRow).
//
//   Versions versions(nodes, variables.size());
//   versions.row(3, kModel) = x;
//   VersionId sent = versions.add({.variables = kModel, .rows = {x}}, 1);   // after pool.use(x)
//   RowId received = versions.take(sent, kModel);     // transfers the reference
//
// Not thread-safe: the owner must lock.
#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <new>
#include <span>
#include <vector>

#include "base/archive.h"
#include "base/check.h"
#include "base/node.h"
#include "sim/learning/variable.h"

namespace consim::sim {

// RowPool stores all versions of all variables, in reference-counted rows of equal size that are
// aligned to 64 bytes.
//
// A row is allocated on first use and recycled when its last reference is released. The owner must
// lock around all calls except `data`, which any thread may call for a row in use while another
// thread takes and releases rows.
//
//   RowPool pool(d * sizeof(float));
//   RowId id = pool.take();        // reference count 1
//   pool.use(id);  pool.release(id);  pool.release(id);   // free again

/// Index of a row in a pool.
using RowId = std::int32_t;
inline constexpr RowId kNoRow = -1;

class RowPool {
 public:
  explicit RowPool(std::size_t row_bytes) : row_bytes_(row_bytes) {}

  RowId take() {
    if (free_.empty()) add_row();
    const RowId id = free_.back();
    free_.pop_back();
    allocate(slot(id));
    slot(id).uses = 1;
    return id;
  }
  void use(RowId id, std::int32_t times = 1) { used(id).uses += times; }
  void release(RowId id) {
    if (--used(id).uses == 0) free_.push_back(id);
  }

  std::int32_t uses(RowId id) { return used(id).uses; }
  bool has(RowId id) {
    return id >= 0 && static_cast<std::size_t>(id) < rows_ && slot(id).uses > 0;
  }
  std::byte* data(RowId id) { return slot(id).data.get(); }
  std::size_t row_bytes() const { return row_bytes_; }
  /// Returns the number of rows, in use or free.
  std::size_t rows() const { return rows_; }
  std::size_t in_use() const { return rows_ - free_.size(); }

  /// Saves or loads the rows in use. Loading throws ArchiveError if the row size differs.
  template <class Archive>
  void persist(Archive& archive) {
    std::uint64_t row_bytes = row_bytes_;
    std::vector<std::int32_t> uses;
    for (std::size_t i = 0; i < rows_; ++i) uses.push_back(slot(static_cast<RowId>(i)).uses);
    archive(row_bytes, uses);
    if (row_bytes != row_bytes_)
      throw base::ArchiveError("the saved state has a different model size");
    if constexpr (Archive::kLoading) {
      const auto free = std::ranges::count(uses, 0);
      base::require_loaded(std::ranges::all_of(uses, [](int n) { return n >= 0; }) &&
                               uses.size() <= kMaxRows &&
                               uses.size() - static_cast<std::size_t>(free) <=
                                   archive.left() / std::max<std::size_t>(1, row_bytes_),
                           "invalid reference counts of tensors");
      set_uses(uses);
    }
    for (std::size_t i = 0; i < uses.size(); ++i)
      if (uses[i] > 0) archive.bytes(slot(static_cast<RowId>(i)).data.get(), row_bytes_);
  }

 private:
  struct Free {
    void operator()(std::byte* data) const { ::operator delete[](data, std::align_val_t{64}); }
  };
  struct Slot {
    std::unique_ptr<std::byte[], Free> data;
    std::int32_t uses = 0;
  };

  // Slots live in segments of 64, 64, 128, 256, … that never move, so `data` needs no lock.
  static constexpr unsigned kFirst = 64;
  static constexpr std::size_t kMaxRows = std::size_t{kFirst} << 25;
  Slot& slot(RowId id) {
    const auto place = static_cast<std::size_t>(id);
    if (place < kFirst) return segments_[0][place];
    const auto segment = static_cast<std::size_t>(std::bit_width(place / kFirst));
    return segments_[segment][place - (std::size_t{kFirst} << (segment - 1))];
  }
  Slot& used(RowId id) {
    CONSIM_ASSERT(id >= 0 && static_cast<std::size_t>(id) < rows_, id, rows_);
    CONSIM_ASSERT(slot(id).uses > 0, id);
    return slot(id);
  }
  void set_uses(std::span<const std::int32_t> uses) {
    while (rows_ < uses.size()) add_row();
    free_.clear();
    for (std::size_t i = rows_; i-- > 0;) {
      const auto id = static_cast<RowId>(i);
      slot(id).uses = i < uses.size() ? uses[i] : 0;
      if (slot(id).uses == 0)
        free_.push_back(id);
      else
        allocate(slot(id));
    }
  }
  void add_row() {
    const auto segment = static_cast<std::size_t>(std::bit_width(rows_ / kFirst));
    const std::size_t size = segment == 0 ? kFirst : std::size_t{kFirst} << (segment - 1);
    if (!segments_[segment]) segments_[segment] = std::make_unique<Slot[]>(size);
    free_.push_back(static_cast<RowId>(rows_++));
  }
  void allocate(Slot& slot) {
    if (!slot.data)
      slot.data.reset(static_cast<std::byte*>(::operator new[](row_bytes_, std::align_val_t{64})));
  }

  std::size_t row_bytes_;
  std::size_t rows_ = 0;
  std::array<std::unique_ptr<Slot[]>, 26> segments_;
  std::vector<RowId> free_;
};

class Versions {
 public:
  /// Maximum number of variables in a message.
  static constexpr std::size_t kMaxShared = Variables::kMaxVariables;
  static constexpr std::size_t kMostShared = kMaxShared;  // former name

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

  /// Registers a version, each of whose variables will be taken `times` times.
  VersionId add(const Shared& shared, std::int32_t times);
  /// Returns a variable's row and transfers one reference to the caller; kNoRow if the variable is
  /// 0.
  RowId take(VersionId version, Variable variable);
  /// Returns the same row as take(), without transferring a reference.
  RowId look(VersionId version, Variable variable) const {
    const Version& one = at(version);
    CONSIM_ASSERT(one.variables.has(variable), version, index_of(variable));
    const std::size_t place = one.variables.place(variable);
    return place < kInline ? one.rows[place] : overflow_.at(version)[place - kInline];
  }
  VariableSet shared_variables(VersionId version) const { return at(version).variables; }

  /// A checkpoint may be loaded into a run with more or fewer variables, if the difference is in
  /// phases that have not started.
  template <class Archive>
  void persist(Archive& archive) {
    const std::size_t own = rows_.size();
    archive(rows_, versions_);
    if constexpr (Archive::kLoading) {
      const auto later = rows_.begin() + static_cast<std::ptrdiff_t>(std::min(own, rows_.size()));
      base::require_loaded(std::all_of(later, rows_.end(), [](RowId row) { return row == kNoRow; }),
                           "it has a variable that this run does not declare");
      rows_.resize(own, kNoRow);
      index_loaded();
    }
    for (auto& [version, rows] : overflow_) archive.in_place(rows);
  }

  /// Returns all referenced rows. Throws ArchiveError if a loaded message has no variables or lacks
  /// its row of x.
  std::vector<RowId> rows_in_use() const;

 private:
  static constexpr std::size_t kInline = 4;  ///< rows stored directly in a Version

  struct Version {  // checkpoints store these bytes
    VariableSet variables;
    std::array<RowId, kInline> rows = {};
    std::int32_t left = 0;  ///< remaining calls of take(); 0 if the slot is free
    std::int32_t padding = 0;
  };
  static_assert(sizeof(Version) == 32);

  static constexpr std::array<RowId, kMaxShared> no_rows() {
    std::array<RowId, kMaxShared> rows{};
    rows.fill(kNoRow);
    return rows;
  }
  const Version& at(VersionId version) const {
    const auto place = static_cast<std::size_t>(version);
    CONSIM_ASSERT(version >= 0 && place < versions_.size() && versions_[place].left > 0, version);
    return versions_[place];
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
