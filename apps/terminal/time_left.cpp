#include "apps/terminal/time_left.h"

namespace consim::apps {
namespace {

constexpr double kLongestWindow = 15 * 60, kShortestWindow = 60, kResolution = 1;  // seconds

}  // namespace

// Only observations with progress are kept. Otherwise the window could begin in the middle of a
// long step, whose earlier seconds would then be missing.
void RecentSpeed::observe(Observation now) {
  if (now.seconds < last_.seconds) *this = {};
  if (now.done > last_.done && now.seconds - window_.back().seconds >= kResolution)
    window_.push_back(now);
  last_ = now;
  const auto can_drop_oldest = [&] {
    return window_.size() > 2 && now.seconds - window_[0].seconds > kLongestWindow &&
           now.seconds - window_[1].seconds >= kShortestWindow;
  };
  while (can_drop_oldest()) window_.pop_front();
}

std::optional<double> RecentSpeed::seconds_for(double work) const {
  const Observation& then = window_.front();
  if (last_.done <= then.done) return std::nullopt;
  return work * (last_.seconds - then.seconds) / (last_.done - then.done);
}

}  // namespace consim::apps
