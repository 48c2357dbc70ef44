// One run of a batch: a process of this program, what it says, and how it ended.
//
//   Child child({.scenario = "r/a.toml", .output = "r/a.h5", .threads = 1, .held_open = claim});
//   poll({child.output(), child.errors(), signals});   child.read();
//   if (auto end = child.ended()) …
//
// The process is in a group of its own, so that a signal from the terminal reaches the batch alone,
// and stops cleanly when the batch dies. Its descriptors are those of its pipes and
// `held_open`; its standard input is empty.
#pragma once

#include <sys/types.h>

#include <chrono>
#include <csignal>
#include <filesystem>
#include <limits>
#include <optional>
#include <string>
#include <vector>

#include "sim/record/run_recorder.h"

namespace consim::apps {

// What ties a run to the batch that started it.
//
// The run stops cleanly, with a checkpoint, when the batch dies, and tells on its standard output,
// a line at a time, how far it is:
//
//   follow_parent(pid, SIGTERM);        // in the run, before anything else, with signals caught
//   ProgressLines lines(plan.steps, plan.record_every);            // a RowSink
//   parse_progress("150 1000 100 0 0.063 nan")->step == 150        // in the batch

struct RunProgress {
  std::int64_t step = 0, steps = 0;
  std::int64_t inherited = 0;  ///< steps that came from a checkpoint, rounded down to a record
  double branched_seconds = 0;
  double distance = std::numeric_limits<double>::quiet_NaN();
  double accuracy = std::numeric_limits<double>::quiet_NaN();
};

/// In [0, 1]; 0 before the first line.
double fraction_done(const RunProgress& progress);
/// The part of the run's steps that came from a checkpoint.
double fraction_inherited(const RunProgress& progress);

std::string to_line(const RunProgress& progress);
std::optional<RunProgress> parse_progress(const std::string& line);

/// This signal comes to this process when `parent` ends, also if it already has. What it can't tell
/// its parent any more is no error.
void follow_parent(pid_t parent, int signal);

class ProgressLines final : public record::RowSink {
 public:
  ProgressLines(std::int64_t steps, std::int64_t record_every) : record_every_(record_every) {
    progress_.steps = steps;
  }

  void append(const results::StepRow& row) override;
  void append(const results::EvaluationRow& row) override;
  /// The run began at another one's checkpoint, which had taken so long.
  void tell_branched(double seconds);

 private:
  void tell_parent();

  std::int64_t record_every_;
  RunProgress progress_;
  std::chrono::steady_clock::time_point last_{};
};

struct Launch {
  std::filesystem::path scenario, output;
  int threads = 1;
  std::string device = "auto";
  double until = 1;                           ///< part of its steps after which it pauses
  bool overwrite = false;                     ///< start over, not go on
  std::vector<std::size_t> keep_phases = {};  ///< before which it keeps a checkpoint
  std::filesystem::path branch_from = {};     ///< another run's output; empty: none
  int held_open = -1;                         ///< a descriptor that the process keeps till it ends
};

class Child {
 public:
  /// Throws InputError where the system has no room for another process or pipe.
  explicit Child(const Launch& launch);
  ~Child();
  Child(const Child&) = delete;
  Child& operator=(const Child&) = delete;

  int output() const { return output_; }
  int errors() const { return errors_; }
  /// What has come through the pipes; never waits.
  void read();
  const RunProgress& progress() const { return progress_; }
  /// The last lines of its standard error.
  const std::string& complaint() const { return complaint_; }

  /// Lets it save a checkpoint.
  void stop() const { signal(SIGTERM); }
  void kill() const { signal(SIGKILL); }
  /// The status of waitpid(2), once it has ended; never waits.
  std::optional<int> ended();
  double seconds() const;  ///< of wall time, till now or till it ended
  int threads() const { return threads_; }

 private:
  using Clock = std::chrono::steady_clock;
  void take_lines();
  void signal(int number) const;

  pid_t pid_ = -1;
  int threads_;
  int output_ = -1, errors_ = -1;
  std::string pending_, complaint_;
  RunProgress progress_;
  std::optional<int> status_;
  Clock::time_point begin_ = Clock::now(), end_{};
};

}  // namespace consim::apps
