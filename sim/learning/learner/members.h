// Membership under churn: which nodes take part in each step, when nodes join late or leave
// permanently.
//
//   const Members members(4, {{.node = 3, .from = 100}, {.node = 0, .until = 200}});
//   members.has(3, 99);         // false
//   members.count(150);         // 4
//   members.changes();          // {100, 200}
//
// Steps are logical steps. Complexity: O(1) for `has`, O(log changes) for `count`.
#pragma once

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "base/node.h"

namespace consim::sim {

/// The steps in which a node takes part: from, …, until − 1.
struct MembershipSpan {
  base::NodeId node = 0;
  std::int64_t from = 0;
  std::optional<std::int64_t> until = {};  ///< empty: until the end of the run
  bool operator==(const MembershipSpan&) const = default;
};

class Members {
 public:
  /// Nodes that are not listed take part in every step. Listed nodes must exist and be distinct.
  explicit Members(int nodes, std::span<const MembershipSpan> stays = {});

  /// Whether all nodes take part in all steps.
  bool is_static() const { return counts_.size() == 1; }
  bool has(base::NodeId node, std::int64_t step) const {
    if (is_static()) return true;
    const MembershipSpan& stay = stays_[static_cast<std::size_t>(node)];
    return stay.from <= step && (!stay.until || step < *stay.until);
  }
  int count(std::int64_t step) const { return interval(step).nodes; }
  /// Returns the step of the last membership change at or before `step`, or 0.
  std::int64_t last_change(std::int64_t step) const { return interval(step).from; }
  /// Returns the nodes that take part in `step`, in ascending order.
  std::vector<base::NodeId> at(std::int64_t step) const;
  std::int64_t first_step(base::NodeId node) const {
    return is_static() ? 0 : stays_[static_cast<std::size_t>(node)].from;
  }
  /// Returns the steps after step 0 at which a node joins or leaves.
  std::vector<std::int64_t> changes() const;

 private:
  struct Count {
    std::int64_t from = 0;
    int nodes = 0;
  };
  const Count& interval(std::int64_t step) const;

  std::vector<MembershipSpan> stays_;  ///< by node
  std::vector<Count> counts_;
};

/// The nodes that contribute to the metrics of each step: the members, except Byzantine nodes.
class MeasuredNodes {
 public:
  /// `excluded` must be ascending.
  // NOLINTNEXTLINE(google-explicit-constructor): usually all members are measured
  MeasuredNodes(Members members, std::vector<base::NodeId> excluded = {})
      : members_(std::move(members)), excluded_(std::move(excluded)) {}

  /// Returns these nodes without `others`, which must be ascending.
  MeasuredNodes without(std::span<const base::NodeId> others) const {
    std::vector<base::NodeId> all;
    std::ranges::set_union(excluded_, others, std::back_inserter(all));
    return {members_, std::move(all)};
  }
  /// Whether all nodes are measured in all steps.
  bool are_all() const { return members_.is_static() && excluded_.empty(); }
  bool has(base::NodeId node, std::int64_t step) const {
    return members_.has(node, step) && !std::ranges::binary_search(excluded_, node);
  }
  std::int64_t count(std::int64_t step) const {
    const auto is_member = [&](base::NodeId node) { return members_.has(node, step); };
    return members_.count(step) - std::ranges::count_if(excluded_, is_member);
  }

 private:
  Members members_;
  std::vector<base::NodeId> excluded_;
};

}  // namespace consim::sim
