#include "base/description/report.h"

#include <fmt/format.h>

#include <algorithm>
#include <numeric>

namespace consim::description {

void Report::add(const Place& place, base::Problem problem) {
  problem.file = sources_.at(static_cast<std::size_t>(place.source));
  problem.line = place.line;
  problem.column = place.column;
  keys_.insert(problem.key);
  if (const auto former = former_.find({place.source, problem.key}); former != former_.end())
    problem.key = fmt::format("{} (now {})", former->second, problem.key);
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

void Report::note_name(const Place& place, const std::string& former, const std::string& now,
                       const std::string& remark) {
  former_.try_emplace({place.source, now}, former);
  notes_.emplace_back(
      place, to_string(base::Problem{.file = sources_.at(static_cast<std::size_t>(place.source)),
                                     .line = place.line,
                                     .column = place.column,
                                     .what = former + " is now called " + now + remark}));
}

void Report::add_notes(const std::vector<std::string>& notes) {
  const Place last{.source = static_cast<int>(sources_.size())};
  for (const std::string& note : notes) notes_.emplace_back(last, note);
}

std::vector<std::string> Report::notes(int first_source) const {
  std::vector<std::pair<Place, std::string>> all = notes_;
  std::ranges::stable_sort(all, {}, &std::pair<Place, std::string>::first);
  std::vector<std::string> texts;
  for (const auto& [place, text] : all)
    if (place.source >= first_source && std::ranges::find(texts, text) == texts.end())
      texts.push_back(text);
  return texts;
}

}  // namespace consim::description
