// Estimates the remaining wall-clock time of a job from its recent speed.
//
//   time left = work left · (t_now − t_then) / (done_now − done_then),   t_now − t_then ≤ 15 min
//
// A job that runs for days may be suspended, or share its cores for a while. The mean speed since
// its start would reflect that until its end. The window is extended beyond 15 minutes only if it
// would otherwise be shorter than a minute or contain no progress.
//
//   RecentSpeed speed;
//   speed.observe({.seconds = 10, .done = 50});   // after 10 s, 50 steps are done
//   speed.seconds_for(200)                        // 40
#pragma once

#include <deque>
#include <optional>

namespace consim::apps {

/// Memory: one observation per second of the window.
class RecentSpeed {
 public:
  /// The time since the job's start, and the work done since then, in any unit.
  struct Observation {
    double seconds = 0, done = 0;
  };

  /// Adds an observation. If it is earlier than the last one, the job has been restarted, and
  /// the previous observations are discarded.
  void observe(Observation now);

  /// Returns the seconds that `work` will take, or nullopt if there has been no progress yet.
  std::optional<double> seconds_for(double work) const;

 private:
  std::deque<Observation> window_ = {{}};  ///< oldest first
  Observation last_;
};

}  // namespace consim::apps
