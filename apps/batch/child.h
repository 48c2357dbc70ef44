// The child process for one run of a batch, with its output and exit status.
//
//   Child child({.scenario = "r/a.toml", .output = "r/a.h5", .threads = 1, .held_open = claim});
//   poll({child.output(), child.errors(), signals});   child.read();
//   if (auto end = child.ended()) …
//
// The child has its own process group, so terminal signals reach only the batch, and it stops
// cleanly if the batch dies. It inherits only its pipes and `held_open`; its stdin is empty.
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

// The protocol between a run and the batch that started it.
//
// The run saves a checkpoint and stops if the batch dies. It reports progress on stdout, one line
// at a time:
//
//   follow_parent(pid, SIGTERM);        // in the run, before anything else, with signals caught
//   ProgressLines lines(plan.steps, plan.record_every);            // a RowSink
//   parse_progress("150 1000 100 0 0.063 nan")->step == 150        // in the batch

struct RunProgress {
  std::int64_t step = 0, steps = 0;
  std::int64_t inherited = 0;  ///< steps restored from a checkpoint, rounded down to a record
  double branched_seconds = 0;
  double distance = std::numeric_limits<double>::quiet_NaN();
  double accuracy = std::numeric_limits<double>::quiet_NaN();
};

/// Returns the progress in [0, 1]; 0 before the first line.
double fraction_done(const RunProgress& progress);

std::optional<RunProgress> parse_progress(const std::string& line);

/// Arranges for this process to receive `signal` when `parent` exits, or now if it already has.
/// Also ignores SIGPIPE, so that writing to a dead parent is harmless.
void follow_parent(pid_t parent, int signal);

class ProgressLines final : public record::RowSink {
 public:
  ProgressLines(std::int64_t steps, std::int64_t record_every) : record_every_(record_every) {
    progress_.steps = steps;
  }

  void append(const results::StepRow& row) override;
  void append(const results::EvaluationRow& row) override;
  /// Reports that the run branched from another run's checkpoint, which took `seconds` to reach.
  void report_branched(double seconds);

 private:
  void report_to_parent();

  std::int64_t record_every_;
  RunProgress progress_;
  std::chrono::steady_clock::time_point last_{};
};

/// Maximum size of the scenario file that a batch writes for a run.
inline constexpr std::size_t kMaxGeneratedBytes = std::size_t{1} << 30;

struct Launch {
  std::filesystem::path scenario, output;
  int threads = 1;
  std::string device = "auto";
  double until = 1;                           ///< fraction of the steps after which to pause
  bool overwrite = false;                     ///< start over instead of resuming
  std::vector<std::size_t> keep_phases = {};  ///< save a checkpoint before these phases
  std::filesystem::path branch_from = {};     ///< another run's output; empty: none
  int held_open = -1;                         ///< descriptor that the child holds until it exits
  bool needs_pytorch = false;
  std::vector<std::string> secrets = {};  ///< overrides that the scenario's file must not have
};

/// Returns Launch::secrets in the child, and removes them from its environment.
std::vector<std::string> take_secrets();

class Child {
 public:
  /// Throws InputError if the process or its pipes cannot be created.
  explicit Child(const Launch& launch);
  ~Child();
  Child(const Child&) = delete;
  Child& operator=(const Child&) = delete;

  int output() const { return output_; }
  int errors() const { return errors_; }
  /// Reads available data from the pipes without blocking.
  void read();
  const RunProgress& progress() const { return progress_; }
  /// Returns the last lines of the child's stderr.
  const std::string& error_text() const { return error_text_; }

  /// Asks the child to save a checkpoint and exit.
  void stop() const { signal(SIGTERM); }
  void kill() const { signal(SIGKILL); }
  /// Returns the waitpid(2) status if the child has exited. Never blocks.
  std::optional<int> ended();
  double seconds() const;  ///< wall-clock time until now, or until exit
  int threads() const { return threads_; }

 private:
  using Clock = std::chrono::steady_clock;
  void take_lines();
  void signal(int number) const;

  pid_t pid_ = -1;
  int threads_;
  int output_ = -1, errors_ = -1;
  std::string pending_, error_text_;
  RunProgress progress_;
  std::optional<int> status_;
  Clock::time_point begin_ = Clock::now(), end_{};
};

}  // namespace consim::apps
