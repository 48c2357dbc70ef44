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

#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "run/assembly/assemble.h"
#include "run/notes/notes.h"
#include "run/options.h"
#include "scenarios/config/scenario.h"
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
