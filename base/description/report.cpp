#include "base/description/report.h"

#include <algorithm>
#include <numeric>

namespace consim::description {

void Report::add(const Place& place, base::Problem problem) {
  problem.file = sources_.at(static_cast<std::size_t>(place.source));
  problem.line = place.line;
  problem.column = place.column;
  keys_.insert(problem.key);
  problems_.emplace_back(place, std::move(problem));
}

void Report::add_elsewhere(const std::vector<base::Problem>& problems) {
  elsewhere_.insert(elsewhere_.end(), problems.begin(), problems.end());
}

bool Report::sound(std::string_view key) const {
  // Check ancestors ("run" for "run.steps"), then descendants, which are adjacent in the set.
  for (std::size_t dot = key.find('.'); dot != std::string_view::npos; dot = key.find('.', dot + 1))
    if (keys_.contains(key.substr(0, dot))) return false;
  const std::string inner = std::string(key) + '.';
  const auto next = keys_.lower_bound(inner);
  return !keys_.contains(key) && (next == keys_.end() || !next->starts_with(inner));
}

std::vector<base::Problem> Report::sorted() const {
  std::vector<std::size_t> order(problems_.size());
  std::iota(order.begin(), order.end(), std::size_t{0});
  std::ranges::sort(order, {}, [&](std::size_t i) { return std::pair(problems_[i].first, i); });
  std::vector<base::Problem> all;
  for (const std::size_t i : order) all.push_back(problems_[i].second);
  all.insert(all.end(), elsewhere_.begin(), elsewhere_.end());
  return all;
}

void Report::throw_if_any() const {
  if (auto all = sorted(); !all.empty()) throw base::InputError(std::move(all));
}

}  // namespace consim::description
