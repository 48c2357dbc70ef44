// Keeps one row for a value that is equal on all nodes.
//
// An exact average is such a value, and so is every linear combination of such values, like the
// outer momentum of DiLoCo. The first node to combine common rows computes the result, and the
// others share its row.
//
//   if (RowId known = common.find(sum); known != kNoRow) …       // another node has computed it
//   else { store.writer(sum.out) = submit(sum); common.remember(sum); }
//
// Requires the lock of the TensorWork.
#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>
#include <vector>

#include "sim/learning/tasks/tensor_work.h"

namespace consim::sim {

class CommonRows {
 public:
  explicit CommonRows(TensorWork& work) : work_(work) {}

  /// Declares a row to be common until it is written again.
  void mark(RowId row) {
    marks_.resize(work_.store.pool.rows());
    marks_[static_cast<std::size_t>(row)] = value_of(row).generation;
  }
  void unmark_all() { marks_.clear(); }
  /// Whether all inputs of the sum are common.
  bool is_common(const WeightedSum& sum) const {
    const auto is_marked = [&](const WeightedVersion& term) { return has(term.row); };
    return std::ranges::all_of(sum.terms, is_marked) && (kept(sum) == kNoRow || has(kept(sum)));
  }
  /// Returns the row that holds the result of a common sum, or kNoRow.
  RowId find(const WeightedSum& sum) const {
    const auto found = std::ranges::find(known_, formula_of(sum), &Known::formula);
    return found == known_.end() ? kNoRow : found->row;
  }
  /// Keeps the result of a common sum, whose task has been submitted, until `forget`.
  void remember(const WeightedSum& sum) {
    if (known_.size() == kMaxKnown) return;
    known_.push_back({formula_of(sum), sum.out});
    work_.store.pool.use(sum.out);
    mark(sum.out);
  }
  void forget() {
    for (const Known& one : known_) work_.release(one.row);
    known_.clear();
  }

 private:
  static constexpr std::size_t kMaxKnown = 32;

  /// The contents of a row, which are identified by the task that wrote them.
  struct Value {
    RowId row = kNoRow;
    std::uint64_t generation = 0;
    double weight = 0;
    bool operator==(const Value&) const = default;
  };
  struct Formula {
    std::vector<Value> terms;
    std::int64_t begin = 0, end = 0;
    bool operator==(const Formula&) const = default;
  };
  struct Known {
    Formula formula;
    RowId row = kNoRow;
  };

  Value value_of(RowId row, double weight = 0) const {
    return {row, row == kNoRow ? 0 : work_.store.writer(row).sequence + 1, weight};
  }
  bool has(RowId row) const {
    const auto place = static_cast<std::size_t>(row);
    return place < marks_.size() && marks_[place] == value_of(row).generation;
  }
  /// Returns the row that provides the columns outside the sum's slice.
  RowId kept(const WeightedSum& sum) const {
    return std::cmp_less(sum.columns.size(), work_.store.dimension) ? sum.replaced : kNoRow;
  }
  Formula formula_of(const WeightedSum& sum) const {
    Formula formula{{value_of(kept(sum))}, sum.columns.begin, sum.columns.end};
    for (const auto& [row, weight] : sum.terms) formula.terms.push_back(value_of(row, weight));
    return formula;
  }

  TensorWork& work_;
  std::vector<std::uint64_t> marks_;  ///< by row: the generation that is common, or 0
  std::vector<Known> known_;
};

}  // namespace consim::sim
