// A batch's status display on stderr. It prints a line for each finished sweep point and, on a
// terminal, the active runs and the remaining time below them.
//
//   complete     0:12  ring,seed=1  distance 0.0636  accuracy 87.5 %
//   [=========>          ]  45 %  ring,seed=2  distance 0.063  0:05
//   12 of 100 complete, 1 incomplete, 2 running, 0:42 left
//
// Without a terminal, as in a log, only the last line is printed, periodically (LogPace).
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "apps/batch/child.h"
#include "apps/terminal/progress.h"
#include "apps/terminal/terminal.h"
#include "run/plan.h"

namespace consim::apps {

struct ActiveRun {
  std::string name;
  RunProgress progress;
  double seconds = 0;
};

struct Overview {
  std::vector<ActiveRun> running;
  std::size_t points = 0, complete = 0, failed = 0;  ///< pilots aren't counted
  std::size_t elsewhere = 0;                         ///< claimed by other batches
  double fraction = 0;                               ///< progress over all runs of this batch
  std::optional<double> seconds_left;
  bool stopping = false;
};

/// The progress of a job that consists of many batches, such as a comparison.
///
///   [=========>          ]  45 %  2:03  tuning diloco; best so far: local, 23.1 s
class Headline {
 public:
  void set(double fraction, std::string state);
  std::string text() const;
  /// Returns whether a log should get the line now.
  bool is_due() { return log_.is_due(fraction_); }

 private:
  std::chrono::steady_clock::time_point begin_ = std::chrono::steady_clock::now();
  double fraction_ = 0;
  std::string state_ = "timing the baseline";
  LogPace log_;
};

class Board {
 public:
  Board();

  /// Whether stderr is a terminal.
  bool live() const { return live_; }
  void ended(const run::PlannedRun& run, double seconds, const RunProgress& progress);
  /// Removes the live part, so that other lines can be printed.
  void clear() { text_.clear(); }
  /// Redraws as much of the live part as fits. In a log, prints a line if one is due. A
  /// headline takes the place of the last line.
  void draw(const Overview& overview, Headline* headline = nullptr);

 private:
  bool live_;
  LiveText text_;  ///< the live part
  LogPace log_;
};

}  // namespace consim::apps
