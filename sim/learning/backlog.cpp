#include "sim/learning/backlog.h"

#include <algorithm>
#include <iterator>
#include <set>

namespace consim::sim {

std::vector<Operation> Backlog::take(std::uint32_t last) {
  std::vector<Operation> all;
  for (; !steps_.empty() && steps_.begin()->first <= last; steps_.erase(steps_.begin()))
    if (all.empty())
      all = std::move(steps_.begin()->second);
    else
      std::ranges::move(steps_.begin()->second, std::back_inserter(all));
  return all;
}

std::vector<Operation> Backlog::take_by_node(std::uint32_t last) {
  std::vector<Operation> local, rest;
  std::set<base::NodeId> exchanging;
  for (Operation& operation : take(last)) {
    if (operation.has_node() && !operation.is_local()) exchanging.insert(operation.node);
    const bool is_early = operation.has_node() && !exchanging.contains(operation.node);
    (is_early ? local : rest).push_back(std::move(operation));
  }
  std::ranges::stable_sort(local, {}, &Operation::node);
  std::ranges::move(rest, std::back_inserter(local));
  return local;
}

}  // namespace consim::sim
