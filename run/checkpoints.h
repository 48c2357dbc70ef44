// Checkpoints and results that earlier runs have left: whether a run can continue its own, and
// begin at another one's, which was kept before a phase.
#pragma once

#include <filesystem>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/archive.h"
#include "base/errors.h"
#include "run/assemble.h"
#include "run/numerics.h"
#include "scenarios/scenario.h"
#include "sim/record/checkpoint_file.h"
#include "sim/record/run_recorder.h"
#include "sim/record/writer.h"
#include "sim/results/reader.h"

namespace consim::run {

// What an earlier run has left, and whether this one can continue from it.
//
//   if (const auto file = ended_result("ring.h5", scenario)) …       // there is nothing to resume
//   if (const auto checkpoint = own_checkpoint("ring.h5", scenario)) …
//
// Both throw InputError for files of another scenario, with the keys that differ.

/// The result of a run that is complete or has diverged; nothing if it hasn't ended.
std::optional<results::ResultFile> ended_result(const std::filesystem::path& output,
                                                const scenarios::Scenario& scenario);

/// Who writes a checkpoint, and of which run. `phases`: of which it needs the files.
record::CheckpointTexts checkpoint_texts(const scenarios::Scenario& scenario, const Assembly& parts,
                                         std::size_t phases, const Programs& programs);
/// The text of that name; empty without one, as earlier programs stored fewer.
std::string text_of(const record::CheckpointTexts& texts, std::string_view name);
Programs programs_of(const record::CheckpointTexts& texts);

/// Whether data, models, graphs, weights and references of these phases are still as they were.
bool has_same_files(const record::Checkpoint& checkpoint, const scenarios::Scenario& scenario,
                    const Assembly& parts, std::size_t phases);

/// Gives the learner the rows of a checkpoint that has the same files, in case an earlier release
/// wrote it. Call it before any row is made.
void use_layout_of(const record::CheckpointTexts& texts, const Assembly& parts);

/// The checkpoint of the run that writes `output`; nothing if there is none. Throws InputError also
/// where the result is missing whose rows it needs.
std::optional<record::Checkpoint> own_checkpoint(const std::filesystem::path& output,
                                                 const scenarios::Scenario& scenario);
/// Throws InputError if a file that the run was made from has changed.
void require_same_files(const std::filesystem::path& output, const record::Checkpoint& checkpoint,
                        const scenarios::Scenario& scenario, const Assembly& parts);

/// The first phase of a checkpoint's run that no node has begun; one beyond the last: none is left.
std::size_t next_phase(const record::Checkpoint& checkpoint);

/// A result that took longer than `host_seconds` had a checkpoint, which somebody has moved or
/// removed. Throws then, since starting over would replace the result's rows.
void require_no_lost_checkpoint(const std::filesystem::path& output, double host_seconds);

// Checkpoints that a run saves before one of its phases, so that other runs with the same earlier
// phases can begin there.
//
//   BranchWriter branches(scenario, parts, {.output = "a.h5", .phases = {1}});   // in run a
//   branches.offer(recorder.steps_done(), furthest, [&] { return state(); });    // at each pause
//   if (auto start = find_branch("a.h5", 1, other_scenario, other_parts)) …    // in another run
//
// Nodes don't wait for all others, so that some may be in a phase before the last one has ended the
// step before it. Kept is therefore the last state at the end of a logical step with all nodes
// before the phase, `<output>.phase-<k>.checkpoint`: at most kBranchWindow steps before it, one
// where nodes wait for each other; none where nodes are farther ahead of each other. Rows are in
// it, so nothing else of the run is needed. Each state that may be the last goes to the file at
// once, and is synchronised with the disk when it is known to be; none is held in memory.
//
// Guarantee: a run from there has the bits of one from the beginning.

/// `<output>.phase-<k>.checkpoint`
std::filesystem::path branch_path(const std::filesystem::path& output, std::size_t phase);

struct BranchRows {
  std::vector<results::StepRow> steps;
  std::vector<results::EvaluationRow> evaluations;
  std::vector<results::LayerRow> layers;          ///< one for each evaluation, or none
  std::vector<results::NodeEvaluationRow> nodes;  ///< likewise
  std::vector<results::EventRow> events;          ///< none without a trace

  template <class Archive>
  void persist(Archive& archive) {
    archive(steps, evaluations, layers, nodes, events);
  }
};

/// Of a result file up to there; fewer if it has fewer.
BranchRows stored_rows(const std::filesystem::path& output, const record::ResumePoint& point);
/// In the order in which a run has them, an evaluation after the row of its step.
void append_rows(record::ResultWriter& writer, const BranchRows& rows);

/// Where a run begins in place of its first step.
struct BranchStart {
  std::size_t phase = 0;  ///< that hasn't begun there
  std::filesystem::path file;
  record::CheckpointTexts texts;  ///< who has written it
  BranchRows rows;
  base::Loader state;  ///< of its parts
};

/// Whether a run of this scenario can start from the checkpoint `file`, which another run saved
/// before `phase`. Compares scenarios, but not the files that graphs and targets are read from.
bool is_kept_for(const scenarios::Scenario& scenario, std::size_t phase,
                 const std::filesystem::path& file);

/// The checkpoint of the latest phase, up to `latest`, that `from` has kept one before and up to
/// which both runs agree; nothing if there is none. Throws InputError for a file that can't be
/// read.
std::optional<BranchStart> find_branch(const std::filesystem::path& from, std::size_t latest,
                                       const scenarios::Scenario& scenario, const Assembly& parts);

/// Why find_branch() finds none: a problem for each key that differs, or the one thing that doesn't
/// fit. It is about the first phase before which `from` has kept a checkpoint, as that one asks for
/// the least.
///   a.h5.phase-1.checkpoint: seed: is 1 there, but 2 here; before phase 1 both must be the same
std::vector<base::Problem> branch_problems(const std::filesystem::path& from,
                                           const scenarios::Scenario& scenario);

struct RunOptions;

/// Throws InputError where the run would begin from its own output.
void require_other_output(const RunOptions& options);

/// Where a run with these options begins: at the latest checkpoint in `begin_from`; nothing if it
/// begins with its first step. Unless it `needs_branch`, not after a phase before which it keeps
/// its own state. Throws InputError if it does and there is none.
std::optional<BranchStart> branch_start(const scenarios::Scenario& scenario, const Assembly& parts,
                                        const RunOptions& options);

/// If the run also has to save a checkpoint before this phase, it copies the one it started from.
void keep_branch_of(const BranchStart& start, const RunOptions& options);

class BranchWriter {
 public:
  struct Config {
    std::filesystem::path output;
    std::vector<std::size_t> phases;  ///< before which a checkpoint is kept
  };
  /// Throws InputError for a phase that the scenario doesn't have, or the first one.
  BranchWriter(const scenarios::Scenario& scenario, const Assembly& parts, Config config);

  /// The first steps of the phases that may still come: near to them the run has to pause at each
  /// logical step's end.
  std::vector<std::int64_t> steps() const;
  /// Whether a checkpoint may still be kept; rows are collected till then.
  bool is_waiting() const { return !config_.phases.empty(); }

  /// The rows of an earlier part of the run, and who had a part in it.
  void begin_with(BranchRows rows, const Programs& programs);
  void append(const results::StepRow& row);
  void append(const results::EvaluationRow& row);
  void append(const results::EventRow& row);
  void append_spread(const results::LayerRow& layers, const results::NodeEvaluationRow& nodes);

  /// At the end of a logical step: so many are done, and the furthest node has done `furthest`.
  /// Throws InputError where a checkpoint can't be written.
  void offer(std::int64_t done, std::int64_t furthest,
             const std::function<void(base::Saver&)>& save_state);

 private:
  std::int64_t next_start() const { return parts_.phases[config_.phases.front()].start; }
  void pass_phase();
  void pass_phases_before(std::int64_t done);
  record::NewCheckpoint new_checkpoint() const;

  const scenarios::Scenario& scenario_;
  const Assembly& parts_;
  Config config_;  ///< phases still to come, ascending
  BranchRows rows_;
  Programs programs_;
  std::optional<record::NewCheckpoint> kept_;  ///< the last state before the next phase
};

}  // namespace consim::run
