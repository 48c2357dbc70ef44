#include "sim/cluster/fabrics/shared_link.h"

#include <algorithm>
#include <cmath>
#include <iterator>
#include <limits>

namespace consim::sim {
namespace {

constexpr double kNever = std::numeric_limits<double>::infinity();

double nanoseconds(base::Duration duration) { return static_cast<double>(duration.count()); }

}  // namespace

double SharedLink::level() const {
  return sharers_ == 0 ? kNever : std::max(capacity_ - limited_rate_, 0.0) / sharers_;
}

// Returns the time and the class of the next end.
std::pair<double, double> SharedLink::next_end() const {
  std::pair first = limited_ends_.empty() ? std::pair(kNever, 0.0) : *limited_ends_.begin();
  if (shared_ends_.empty()) return first;
  const auto [due, limit] = *shared_ends_.begin();
  return std::min(first, {due > shared_ ? now_ + (due - shared_) / level() : now_, limit});
}

// An end counts at the nearest nanosecond, and precedes the transfers that begin then.
bool SharedLink::ends_before(base::Time head) const {
  return next_end().first < nanoseconds(head - origin_) + 0.5;
}

base::Time SharedLink::next() const {
  const base::Time head = coming_.empty() ? base::kEndOfTime : coming_.top().head;
  if (!ends_before(head)) return head;
  return origin_ + base::Duration{std::llround(std::max(now_, next_end().first))};
}

std::vector<SharedLink::Ended> SharedLink::run_until(base::Time time) {
  std::vector<Ended> ended;
  for (base::Time at = next(); at <= time && at < base::kEndOfTime; at = next()) {
    if (coming_.empty() || ends_before(coming_.top().head))
      ended.push_back(end());
    else
      begin();
    balance();
  }
  return ended;
}

void SharedLink::advance(double time) {
  if (time <= now_) return;
  if (sharers_ > 0) shared_ += (time - now_) * level();
  now_ = time;
}

double SharedLink::progress(Classes::const_iterator one) const {
  return one->second.offset + (one->second.is_limited ? one->first * now_ : shared_);
}

void SharedLink::take_out(Classes::iterator one) {
  const auto& [limit, own] = *one;
  (own.is_limited ? limited_ends_ : shared_ends_).erase({own.due, limit});
  if (!own.is_limited)
    sharers_ -= own.size();
  else
    limited_rate_ = limited_ends_.empty() ? 0 : limited_rate_ - own.size() * limit;
}

void SharedLink::put_in(Classes::iterator one, bool is_limited, double done) {
  auto& [limit, own] = *one;
  own.is_limited = is_limited;
  own.offset = done - (is_limited ? limit * now_ : shared_);
  const double left = own.flows[own.ended].first - done;
  own.due = is_limited ? now_ + left / limit : shared_ + left;
  (is_limited ? limited_ends_ : shared_ends_).emplace(own.due, limit);
  (is_limited ? limited_rate_ : sharers_) += own.size() * (is_limited ? limit : 1);
}

void SharedLink::begin() {
  const Flow flow = coming_.top();
  coming_.pop();
  if (classes_.empty()) origin_ = flow.head, now_ = shared_ = 0;
  advance(nanoseconds(flow.head - origin_));
  const auto [one, is_new] = classes_.try_emplace(1 / std::max(1.0, nanoseconds(flow.alone)));
  const double done = is_new ? 0 : progress(one);
  if (!is_new) take_out(one);
  one->second.flows.emplace_back(done + 1, flow);
  put_in(one, one->first <= boundary_, done);
}

SharedLink::Ended SharedLink::end() {
  const auto [due, limit] = next_end();
  advance(due);
  const auto one = classes_.find(limit);
  Class& own = one->second;
  take_out(one);
  const auto [done, flow] = own.flows[own.ended++];
  if (own.size() == 0)
    classes_.erase(one);
  else
    put_in(one, own.is_limited, done);
  const base::Duration taken = origin_ + base::Duration{std::llround(now_)} - flow.head;
  return {flow.id, std::max(taken - flow.alone, {})};
}

// Moving a class to its proper side raises the level, so neither loop undoes the other.
void SharedLink::balance() {
  const auto move = [&](Classes::iterator one) {
    const double done = progress(one);
    take_out(one);
    put_in(one, !one->second.is_limited, done);
  };
  auto above = classes_.upper_bound(boundary_);
  while (above != classes_.begin() &&
         limited_rate_ + sharers_ * std::prev(above)->first > capacity_)
    move(--above);
  while (above != classes_.end() && limited_rate_ + sharers_ * above->first <= capacity_)
    move(above++);
  boundary_ = above == classes_.begin() ? 0 : std::prev(above)->first;
}

}  // namespace consim::sim
