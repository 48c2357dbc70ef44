// Checks whether a run can resume from its own checkpoint, or branch from a checkpoint that another
// run saved before a phase.
#pragma once

#include <filesystem>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/archive.h"
#include "base/errors.h"
#include "run/assembly/assemble.h"
#include "run/resume/numerics.h"
#include "scenarios/config/scenario.h"
#include "sim/record/checkpoint_file.h"
#include "sim/record/run_recorder.h"
#include "sim/record/writer.h"
#include "sim/results/reader.h"

namespace consim::run {

// Resuming a run from its own result and checkpoint.
//
//   if (const auto file = ended_result("ring.h5", scenario)) …       // there is nothing to resume
//   if (const auto checkpoint = own_checkpoint("ring.h5", scenario)) …
//
// Both throw InputError, listing the differing keys, if the files belong to another scenario.

/// Returns the result if the run is complete or has diverged, and nullopt otherwise.
std::optional<results::ResultFile> ended_result(const std::filesystem::path& output,
                                                const scenarios::Scenario& scenario);

/// Returns the metadata of a checkpoint: the build that writes it, the scenario, and fingerprints
/// of the input files of the first `phases` phases.
record::CheckpointTexts checkpoint_texts(const scenarios::Scenario& scenario, const Assembly& parts,
                                         std::size_t phases, const Programs& programs);
Programs programs_of(const record::CheckpointTexts& texts);

/// Returns whether the data, model, graphs, mixing weights and reference runs of the first `phases`
/// phases are unchanged since the checkpoint was saved.
bool has_same_files(const record::Checkpoint& checkpoint, const scenarios::Scenario& scenario,
                    const Assembly& parts, std::size_t phases);

/// Makes the learner use the checkpoint's parameter layout, which may differ if an earlier release
/// wrote it. Requires has_same_files(). Call it before any parameters are allocated.
void use_layout_of(const record::CheckpointTexts& texts, const Assembly& parts);

/// Returns the checkpoint of the run that writes `output`, or nullopt if there is none. Also throws
/// InputError if the checkpoint exists but its result file is missing.
std::optional<record::Checkpoint> own_checkpoint(const std::filesystem::path& output,
                                                 const scenarios::Scenario& scenario);
/// Throws InputError if an input file of the run has changed since the checkpoint.
void require_same_files(const std::filesystem::path& output, const record::Checkpoint& checkpoint,
                        const scenarios::Scenario& scenario, const Assembly& parts);

/// Returns the first phase that no node had started at the checkpoint, or the number of phases if
/// all had started.
std::size_t next_phase(const record::Checkpoint& checkpoint);

/// Throws InputError if the result took longer than `host_seconds`. Such a run must have had a
/// checkpoint that was since moved or deleted, and starting over would discard its results.
void require_no_lost_checkpoint(const std::filesystem::path& output, double host_seconds);

// Branch checkpoints: a run saves one before a phase, so that other runs with the same earlier
// phases can start there.
//
//   BranchWriter branches(scenario, parts, {.output = "a.h5", .phases = {1}});   // in run a
//   branches.offer(recorder.steps_done(), furthest, [&] { return state(); });    // at each pause
//   if (auto start = find_branch("a.h5", 1, other_scenario, other_parts)) …    // in another run
//
// There is no global barrier, so some nodes may enter a phase before the slowest node has finished
// the preceding step. `<output>.phase-<k>.checkpoint` therefore holds the last state at the end of
// a logical step in which no node has entered phase k. That state is at most kBranchWindow steps
// before the phase, or one step if nodes run in lockstep. If nodes are further apart, no checkpoint
// is saved. The checkpoint includes the result rows, so it needs no other file of the run. Each
// candidate state is written directly to the file instead of being held in memory, and is synced to
// disk once it is known to be the last.
//
// Guarantee: a branched run is bitwise identical to the same run started from step 0.

/// Returns `<output>.phase-<k>.checkpoint`.
std::filesystem::path branch_path(const std::filesystem::path& output, std::size_t phase);

/// The result rows that a branch checkpoint includes.
struct BranchRows {
  std::vector<results::StepRow> steps;
  std::vector<results::EvaluationRow> evaluations;
  std::vector<results::LayerRow> layers;          ///< one per evaluation, or empty
  std::vector<results::NodeEvaluationRow> nodes;  ///< one per evaluation, or empty
  std::vector<results::EventRow> events;          ///< empty without a trace
  std::vector<results::MetricRow> metrics = {};   ///< one per evaluation, or empty

  template <class Archive>
  void persist(Archive& archive) {
    archive(steps, evaluations, layers, nodes, events);
    archive.since(11, metrics);
  }
};

/// Reads the rows of a result file up to `point`, or as many as it has.
BranchRows stored_rows(const std::filesystem::path& output, const record::ResumePoint& point);
/// Appends the rows in run order: each evaluation follows the row of its step.
void append_rows(record::ResultWriter& writer, const BranchRows& rows);

/// A loaded branch checkpoint, from which a run starts instead of step 0.
struct BranchStart {
  std::size_t phase = 0;  ///< first phase that hasn't started
  std::filesystem::path file;
  record::CheckpointTexts texts;  ///< checkpoint metadata
  BranchRows rows;
  base::Loader state;  ///< saved simulation and training state
};

/// Returns whether this scenario can start from the checkpoint `file`, which another run saved
/// before `phase`. Compares the scenarios, but not the files that graphs and targets come from.
bool is_kept_for(const scenarios::Scenario& scenario, std::size_t phase,
                 const std::filesystem::path& file);

/// Returns the latest branch checkpoint of the run `from`, up to phase `latest`, that is compatible
/// with this scenario, or nullopt if there is none. Throws InputError for an unreadable file.
std::optional<BranchStart> find_branch(const std::filesystem::path& from, std::size_t latest,
                                       const scenarios::Scenario& scenario, const Assembly& parts);

/// Explains why find_branch() finds nothing, with one problem per differing key or a single other
/// reason. It examines the earliest branch checkpoint of `from`, which is the easiest to match:
///   a.h5.phase-1.checkpoint: seed: is 1 in this checkpoint, but 2 in the scenario; before …
std::vector<base::Problem> branch_problems(const std::filesystem::path& from,
                                           const scenarios::Scenario& scenario);

struct RunOptions;

/// Throws InputError if the run would branch from its own output.
void require_other_output(const RunOptions& options);

/// Returns the latest compatible branch checkpoint among the runs in `begin_from`, or nullopt if
/// the run starts at step 0. Without `needs_branch`, it never skips past a phase in `keep_phases`.
/// With `needs_branch`, it throws InputError if no checkpoint is compatible.
std::optional<BranchStart> branch_start(const scenarios::Scenario& scenario, const Assembly& parts,
                                        const RunOptions& options);

/// Copies the checkpoint that the run started from, if the run has to save one for the same phase.
void keep_branch_of(const BranchStart& start, const RunOptions& options);

/// Saves the branch checkpoints of a run.
class BranchWriter {
 public:
  struct Config {
    std::filesystem::path output;
    std::vector<std::size_t> phases;  ///< phases before which a checkpoint is saved
  };
  /// Throws InputError for phase 0 and for phases that the scenario doesn't have.
  BranchWriter(const scenarios::Scenario& scenario, const Assembly& parts, Config config);

  /// Returns the first step of each pending phase. Close to these steps, the run must pause at the
  /// end of every logical step and call offer().
  std::vector<std::int64_t> steps() const;
  /// Returns whether any checkpoint is still pending. Rows are collected until none is.
  bool is_waiting() const { return !config_.phases.empty(); }

  /// Restores the rows of a resumed or branched run, and the builds that computed them.
  void begin_with(BranchRows rows, const Programs& programs);
  void append(const results::StepRow& row);
  void append(const results::EvaluationRow& row);
  void append(const results::EventRow& row);
  void append(const results::MetricRow& row);
  void append_spread(const results::LayerRow& layers, const results::NodeEvaluationRow& nodes);

  /// Saves the state if it may be the last one before a pending phase. Call it at the end of a
  /// logical step, when all nodes have completed `done` steps and the fastest node `furthest`.
  /// Throws InputError if the checkpoint can't be written.
  void offer(std::int64_t done, std::int64_t furthest,
             const std::function<void(base::Saver&)>& save_state);

 private:
  /// Returns the first step that may depend on the next phase to keep.
  std::int64_t next_start() const { return starts_.front(); }
  void pass_phase();
  void pass_phases_before(std::int64_t done);
  record::NewCheckpoint new_checkpoint() const;

  const scenarios::Scenario& scenario_;
  const Assembly& parts_;
  Config config_;                     ///< `phases` holds the pending phases, ascending
  std::vector<std::int64_t> starts_;  ///< next_start() for each of them
  BranchRows rows_;
  Programs programs_;
  std::optional<record::NewCheckpoint> kept_;  ///< latest candidate for the next phase
};

}  // namespace consim::run
