// A run's wall-clock time, summed over its interruptions, and the checkpoints that it makes due.
//
//   HostClock clock(60);
//   if (clock.is_checkpoint_due()) {
//     const double begin = clock.seconds();
//     save();
//     clock.mark_saved(begin);
//   }
#pragma once

#include <algorithm>
#include <chrono>

namespace consim::run {

class HostClock {
 public:
  /// `interval` is the shortest time between two checkpoints, in seconds.
  explicit HostClock(double interval) : interval_(interval) {}

  /// Adds the time that the run had taken at its checkpoint.
  void resume_at(double seconds) { before_ = saved_at_ = seconds; }
  double seconds() const { return before_ + seconds_since_start(); }
  double seconds_since_start() const {
    return std::chrono::duration<double>(std::chrono::steady_clock::now() - start_).count();
  }

  /// The interval grows so that checkpoints take at most 2 % of the time.
  bool is_checkpoint_due() const {
    return seconds() >= saved_at_ + std::max(interval_, 50 * saving_);
  }
  /// `begin` is the value of seconds() before the checkpoint was saved.
  void mark_saved(double begin) {
    saved_at_ = seconds();
    saving_ = saved_at_ - begin;
  }

 private:
  std::chrono::steady_clock::time_point start_ = std::chrono::steady_clock::now();
  double interval_, before_ = 0, saved_at_ = 0, saving_ = 0;
};

}  // namespace consim::run
