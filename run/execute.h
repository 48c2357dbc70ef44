// Executes a scenario, from the start or from a checkpoint: simulation, training, result file and
// checkpoints.
//
//   Run run(scenario, {.output = "results/ring.h5", .threads = 2});
//   RunSummary summary = run.execute();               // summary.status == Status::kComplete
//
// The result file is written incrementally (record/writer.h). The checkpoint `<output>.checkpoint`
// is saved every checkpoint_every_epochs, after checkpoint_seconds without one, when
// RunOptions::stop is set, and when the disk is full. It holds the complete state, and all result
// rows up to that point reach the disk before it does.
//
// With `resume`, the run continues from the checkpoint, and its results are bitwise identical to
// those of an uninterrupted run, however the earlier process ended. Without a checkpoint, a run
// that had taken at most ten minutes starts over. A run that has ended (complete or diverged) is
// left unchanged, unless the scenario extends it (extension.h). A build that may round differently
// (numerics.h) can also resume the run; it reports this once and records it in the result. If an
// exception occurs, the result is closed with the status "failed" and the exception is rethrown.
//
// Errors: InputError if the result exists and `overwrite` isn't set, if the output isn't writable,
// if the checkpoint has an unsupported version or belongs to another scenario (the error lists the
// differing keys), and for all errors of assemble().
#pragma once

#include <atomic>
#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "run/assemble.h"
#include "run/phase_summary.h"
#include "scenarios/scenario.h"
#include "sim/kernel/engine.h"
#include "sim/record/run_recorder.h"
#include "sim/results/file_access.h"
#include "sim/results/reader.h"

namespace consim::run {

// Worker processes, local or remote, that compute gradients for a run.

class OtherProcesses {
 public:
  using Workers = std::vector<std::shared_ptr<sim::LearnerWorker>>;

  virtual ~OtherProcesses() = default;
  /// Makes each process build the scenario's learner, and returns one worker per remote thread. The
  /// workers must be destroyed before the next call. Throws InputError if a process can't build the
  /// learner or has different data.
  virtual Workers begin(const scenarios::Scenario& scenario, const sim::Learner& learner) = 0;
};

/// Returns the workers of the other processes; empty if there are none or the run is timing-only.
inline OtherProcesses::Workers workers_of(OtherProcesses* others,
                                          const scenarios::Scenario& scenario,
                                          const Assembly& parts) {
  if (others == nullptr || scenario.run.timing_only) return {};
  return others->begin(scenario, *parts.machine.learner);
}

struct RunOptions {
  std::filesystem::path output;
  int threads = 1;
  std::string device = "cpu";  ///< computes the gradients (models/torch/compute_device.h)
  bool resume = false;
  bool overwrite = false;
  OtherProcesses* others = nullptr;  ///< null: no worker processes
  /// Stop request, set by a signal handler and never cleared. The run stops before the next event
  /// or during an evaluation, saves a checkpoint and closes the result file.
  const std::atomic<bool>* stop = nullptr;
  /// Wall-clock seconds after which a checkpoint is saved at the end of a step. The interval grows
  /// if saving would take more than 2% of it.
  double checkpoint_seconds = 300;
  /// If below 1, the run saves a checkpoint and pauses at the first evaluation after this fraction
  /// of the training steps (ending.h), unless it ends earlier.
  double until = 1;
  /// Phases before which a branch checkpoint is saved for other runs (checkpoints.h).
  std::vector<std::size_t> keep_phases = {};
  /// Outputs of other runs to branch from. Unless this run resumes its own checkpoint, it starts
  /// from their latest compatible branch checkpoint, or from step 0 if there is none.
  std::vector<std::filesystem::path> begin_from = {};
  /// If true, the first run in `begin_from` must have a compatible branch checkpoint. Otherwise an
  /// InputError explains why it has none.
  bool needs_branch = false;
  /// Optional callback that receives one-sentence notes for the user.
  std::function<void(const std::string&)> note = {};
  /// Skips the evaluation of the initial model; used by forecast.h.
  bool is_trial = false;
};

struct RunSummary {
  results::Status status = results::Status::kComplete;
  std::string reason;  ///< why it ended early; empty if it didn't
  std::filesystem::path output;
  int nodes = 0;
  std::int64_t steps_done = 0;
  std::int64_t steps_planned = 0;
  double simulated_seconds = 0;
  /// Wall-clock time of training and simulation, including the time before a resume.
  double host_seconds = 0;
  /// Training throughput of this process per wall-clock second, excluding evaluations.
  double samples_per_second = 0;
  std::optional<std::uint64_t> events, messages;  ///< unset if nothing was run
  std::uint64_t trajectory_hash = 0;
  /// Wall-clock time inherited from the run that this one branched from.
  std::optional<double> branched_seconds;
  bool nothing_to_do = false;  ///< resuming found that the run had ended
  bool killed = false;         ///< its result file still has the status "running"
  std::optional<results::StepRow> last_step;
  std::optional<results::EvaluationRow> last_evaluation;  ///< excludes the evaluation at step 0
  std::vector<PhaseSummary> phases;                       ///< the phases that have started
  /// The unreachable target that ended the run; step 0 if there is none.
  results::Unreached unreached;
  bool lost_curves = false;  ///< writing the TensorBoard logs failed
};

/// Validates a run before its pilots, which may take hours. Throws InputError for anything that
/// would prevent it from starting, except for checks that need the pilots' targets. Returns a
/// summary only if the run is resumed and has already ended. `task` is a custom learner, as in Run.
std::optional<RunSummary> check_before_pilots(const scenarios::Scenario& scenario,
                                              const RunOptions& options,
                                              std::optional<Task> task = {});

/// Returns the path of the result file: `given` if it isn't empty, else the scenario's output.path,
/// else NAME.h5 in the working directory.
std::filesystem::path output_path(const scenarios::Scenario& scenario, const std::string& given);

class Run {
 public:
  Run(scenarios::Scenario scenario, RunOptions options);
  /// Trains the learner in `task` instead of the one that the scenario describes.
  Run(scenarios::Scenario scenario, RunOptions options, Task task);
  ~Run();
  Run(const Run&) = delete;
  Run& operator=(const Run&) = delete;

  const Assembly& parts() const { return parts_; }
  /// Returns whether `resume` is set but the run will start over, because it has no checkpoint and
  /// hasn't ended.
  bool resumes_from_nothing() const;
  /// Executes the run. `watcher` also receives every result row, for example to show progress.
  RunSummary execute(record::RowSink* watcher = nullptr);

 private:
  class Session;

  scenarios::Scenario scenario_;
  RunOptions options_;
  Assembly parts_;
};

}  // namespace consim::run
