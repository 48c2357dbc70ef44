// Shows a run's progress on stderr. On a terminal it is one line, redrawn in place:
//
//   [=========>      ]  45 %  epoch 4.5  simulated 12.3 s  loss 0.412  distance 0.052  0:42 left
//
// Otherwise, as in a job scheduler's log, a new line is printed periodically (LogPace).
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "apps/terminal/terminal.h"
#include "apps/terminal/time_left.h"
#include "sim/record/run_recorder.h"

namespace consim::apps {

/// Rate limit for progress lines in logs: a line is due once ten seconds have passed and another
/// percent of the work is done, or once ten minutes have passed.
class LogPace {
 public:
  /// Returns whether to print a line now, and if so resets the limit. `fraction` is the progress in
  /// [0, 1].
  bool is_due(double fraction);

 private:
  using Clock = std::chrono::steady_clock;
  Clock::time_point last_ = Clock::now();
  double fraction_ = 0;
};

class Progress final : public record::RowSink {
 public:
  Progress(std::int64_t steps, bool wanted);

  void append(const results::StepRow& row) override;
  void append(const results::EvaluationRow& row) override;
  /// Removes the line from the terminal until the next update, so that a note can be printed.
  void clear() { live_.clear(); }

 private:
  using Clock = std::chrono::steady_clock;
  double fraction(const results::StepRow& row) const;
  bool is_due(const results::StepRow& row);
  std::vector<Part> parts(const results::StepRow& row) const;

  std::int64_t steps_;
  bool wanted_;
  bool on_terminal_;
  LiveText live_;
  LogPace log_;
  Clock::time_point begin_ = Clock::now();
  Clock::time_point last_draw_{};
  std::optional<std::int64_t> first_step_;  ///< this process's first step, for the time estimate
  RecentSpeed speed_;                       ///< in steps per second
  std::optional<double> accuracy_;
};

/// Formats a fraction in [0, 1] as "[=========>          ]".
std::string progress_bar(double fraction);

/// Formats a duration as "1:02:03" or "2:03".
std::string clock_text(double seconds);

}  // namespace consim::apps
