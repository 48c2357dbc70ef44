// Extends a finished run to more steps.
//
//   consim run ring.toml --set output.extendable=true --set run.steps=100
//   consim run ring.toml --set output.extendable=true --set run.steps=300 --resume
//
// The final state of a run isn't a state of a longer one: the last step is always evaluated and
// ends its round, delayed averages are applied early, and fast nodes wait instead of starting the
// next step. So a run with output.extendable saves `<output>.end.checkpoint` shortly before any
// node starts the last step, and keeps that file. The longer run resumes from there, and repeats
// the few steps after it.
//
// Guarantee: the extended result is bitwise identical to that of a run that was this long from the
// start. Where the earlier steps depend on the length of the run, it can't be extended.
#pragma once

#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>

#include "run/assembly/assemble.h"
#include "scenarios/config/scenario.h"
#include "sim/record/checkpoint_file.h"
#include "sim/results/reader.h"

namespace consim::run {

/// Returns why the steps of a run depend on its length, or an empty string if they don't.
std::string obstacle_to_extension(const scenarios::Scenario& scenario);

/// Like ended_result() (checkpoints.h), but returns nullopt if `scenario` extends the result.
/// Throws InputError with the cause if it differs only by having more steps, but can't extend it.
std::optional<results::ResultFile> final_result(const std::filesystem::path& output,
                                                const scenarios::Scenario& scenario);

/// Returns the checkpoint from which this run can extend its output, or nullopt if there is none.
std::optional<record::Checkpoint> extension_checkpoint(const std::filesystem::path& output,
                                                       const scenarios::Scenario& scenario,
                                                       const Assembly& parts);

/// Decides when a run saves that checkpoint: once, as late as seems safe. The margin is twice the
/// largest lead of the fastest node so far, plus two steps. If a node jumps over it, none is saved.
class ExtensionPoint {
 public:
  ExtensionPoint(const scenarios::Scenario& scenario, const Assembly& parts);

  /// Returns whether the checkpoint is still to be saved.
  bool is_pending() const { return is_pending_; }
  /// Returns whether to save it now, when all nodes have completed `done` steps, and the fastest
  /// one `furthest`.
  bool is_due(std::int64_t done, std::int64_t furthest);
  void mark_saved() { is_pending_ = false; }

 private:
  bool is_pending_;
  std::int64_t last_step_;  ///< the first step that differs in a longer run
  std::int64_t max_lead_ = 0;
};

}  // namespace consim::run
