#include "sim/learning/learner/members.h"

#include <algorithm>
#include <iterator>
#include <set>

#include "base/check.h"

namespace consim::sim {

using base::NodeId;

Members::Members(int nodes, std::span<const MembershipSpan> stays)
    : stays_(static_cast<std::size_t>(nodes)) {
  std::set<std::int64_t> changes = {0};
  for (const MembershipSpan& stay : stays) {
    CONSIM_ASSERT(stay.node >= 0 && stay.node < nodes && (!stay.until || stay.from < *stay.until),
                  stay.node);
    stays_[static_cast<std::size_t>(stay.node)] = stay;
    changes.insert(stay.from);
    if (stay.until) changes.insert(*stay.until);
  }
  for (const std::int64_t step : changes) {
    const auto is_there = [&](const MembershipSpan& stay) {
      return stay.from <= step && (!stay.until || step < *stay.until);
    };
    counts_.push_back({step, static_cast<int>(std::ranges::count_if(stays_, is_there))});
  }
}

const Members::Count& Members::interval(std::int64_t step) const {
  if (counts_.size() == 1) return counts_.front();
  return *std::prev(std::ranges::upper_bound(counts_, step, {}, &Count::from));
}

std::vector<NodeId> Members::at(std::int64_t step) const {
  std::vector<NodeId> nodes;
  for (NodeId node = 0; node < static_cast<NodeId>(std::ssize(stays_)); ++node)
    if (has(node, step)) nodes.push_back(node);
  return nodes;
}

std::vector<std::int64_t> Members::changes() const {
  std::vector<std::int64_t> steps;
  for (const Count& count : counts_)
    if (count.from > 0) steps.push_back(count.from);
  return steps;
}

}  // namespace consim::sim
