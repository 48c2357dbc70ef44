// How a run is executed, and what it reports when it stops. See run/execute.h.
#pragma once

#include <atomic>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "run/inputs/phase_summary.h"
#include "sim/results/reader.h"

namespace consim::run {

class NoteSink;
class OtherProcesses;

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
  /// Optional callback that receives each of the run's notes once, including those of notes_on().
  std::function<void(const std::string&)> note = {};
  /// Skips the evaluation of the initial model; used by forecast.h.
  bool is_trial = false;
  /// A front end that has notes of its own passes their sink (notes/note_sink.h) instead of `note`.
  std::shared_ptr<NoteSink> notes = {};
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

}  // namespace consim::run
