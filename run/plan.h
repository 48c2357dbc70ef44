// Plans all runs needed for a list of scenarios: the requested runs in the given order, each
// preceded by the pilot runs that measure its targets (scenarios/loading/control_references.h).
// PlannedRun::needs holds the dependencies between them.
//
//   std::vector<PlannedRun> runs = plan({{scenario, "ring.h5"}});
//   // runs[0].output == "ring.pilot-0.h5", runs[1].output == "ring.h5", runs[1].needs == {0}
//
// Nothing is computed twice:
// * Complete results are kept, and interrupted runs resume.
// * Identical pilots run once, and the result is copied.
// * Runs that are identical up to some phase train the shared part once. The first of them saves a
//   branch checkpoint before that phase (checkpoints.h), and the others start from it. Each run
//   branches off after the longest sequence of phases that it shares with an earlier run.
//
// `consim run` executes the plan sequentially, and `consim batch` in parallel.
#pragma once

#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/errors.h"
#include "run/resume/numerics.h"
#include "scenarios/config/scenario.h"
#include "scenarios/loading/control_references.h"
#include "scenarios/loading/load.h"
#include "sim/results/header.h"

namespace consim::run {

enum class RunStatus : std::uint8_t {
  kNew,          ///< no result
  kInterrupted,  ///< stopped or killed; can be resumed
  kRunning,
  kComplete,
  kDiverged,
  kFailed,   ///< ended with an error, or couldn't start
  kBlocked,  ///< depends on a result that won't be produced
  kPaused,   ///< has reached its pause point (WantedRun::until)
};
std::string_view to_string(RunStatus status);

/// The state of a run according to its files on disk.
struct RunState {
  RunStatus status = RunStatus::kNew;
  std::string reason = {};  ///< why it isn't complete
  results::Totals totals = {};
  std::vector<scenarios::Difference> differences = {};  ///< from the stored scenario
  std::string starts_over = {};  ///< why the run starts over; empty if it can resume
  std::string outdated = {};  ///< why this version would give another result; empty if it wouldn't
};

enum class Action : std::uint8_t {
  kSkip,    ///< complete, or a pilot that no run needs
  kLeave,   ///< blocked, paused, or failed or diverged without a retry
  kStart,   ///< start from the beginning
  kResume,  ///< resume from the checkpoint
  kAgain,   ///< start over and overwrite the existing result
};
std::string_view to_string(Action action);

/// Identifies the branch checkpoint that another run of the plan saves before one of its phases.
struct Branch {
  std::size_t run = 0;
  std::size_t phase = 0;
  bool operator==(const Branch&) const = default;
};

struct WantedRun {
  scenarios::Scenario scenario;
  std::filesystem::path output;
  double until = 1;  ///< RunOptions::until
  /// Identifies custom code, which a scenario may not show. Only runs with the same number share
  /// phases and pilots.
  std::size_t code = 0;
};

struct PlannedRun {
  scenarios::Scenario scenario;
  std::filesystem::path output;
  std::size_t belongs_to = 0;  ///< index of the WantedRun that this run or pilot serves
  /// For a pilot, the reference that it provides.
  std::optional<scenarios::ControlReference> measures = {};
  std::vector<std::size_t> needs = {};        ///< runs whose results it reads
  std::optional<std::size_t> copy_of = {};    ///< index of an identical pilot
  std::optional<Branch> begins_at = {};       ///< set if it branches from another run
  std::vector<std::size_t> keep_phases = {};  ///< phases before which it saves a branch checkpoint
  double until = 1;                           ///< RunOptions::until
  RunState state = {};
  Action action = Action::kStart;
  /// Problems with files that it would read or resume from.
  std::vector<base::Problem> problems = {};
  std::size_t code = 0;       ///< WantedRun::code
  bool keep_outdated = true;  ///< Existing::keep_outdated

  bool is_pilot() const { return measures.has_value(); }
  bool will_run() const { return action != Action::kSkip && action != Action::kLeave; }
  /// Returns whether the run's existing files are unusable and would be overwritten.
  bool replaces() const {
    return state.status == RunStatus::kDiverged || !state.starts_over.empty();
  }
};

/// A range of a scenario's steps, in fractions of their number without `run.end_after_phase`.
struct TrainedPart {
  double begin = 0, end = 1;
  double length() const { return end - begin; }
};

/// Returns the part that a new run trains itself: from the phase at which it branches to the end of
/// its last phase. It is empty for a copy of another pilot. A bound that depends on the size of an
/// unread dataset is taken to be the start or the end of the scenario.
TrainedPart trained_part(const PlannedRun& run);

/// Policy for results that already exist.
struct Existing {
  bool retry_failed = false;    ///< retry runs that failed or diverged
  bool replace = false;         ///< restart the requested runs unconditionally
  bool replace_others = false;  ///< overwrite results of other scenarios, and outdated ones
  bool keep_outdated = false;   ///< reuse results of other numerics versions, with their defaults
};

/// Plans the runs, taking existing results and checkpoints into account. Serializes the scenario
/// once per run and phase.
std::vector<PlannedRun> plan(std::vector<WantedRun> wanted, const Existing& existing = {});

/// Refreshes the run's state and action, since another process may have executed it after planning.
/// A run that has failed or diverged since then isn't retried. Files that no longer match mark the
/// run as failed, with the mismatch as the reason.
void look_again(PlannedRun& run, bool retry_failed);

/// Copies the result of the identical pilot over this pilot's result. Clears `copy_of`, so if
/// copying fails, the pilot is executed normally.
void copy_equal_pilot(PlannedRun& run, const std::vector<PlannedRun>& runs);

/// Marks `run` as unable to start, because the result of `needed` won't be produced.
void block(PlannedRun& run, const PlannedRun& needed);

/// Returns the path of the branch checkpoint that the run starts from. Requires `begins_at`.
std::filesystem::path branch_of(const std::vector<PlannedRun>& runs, const PlannedRun& run);

/// Removes unusable branch checkpoints: unreadable ones, and those from another scenario or a newer
/// consim version. Otherwise runs would rely on them instead of waiting for new ones.
void remove_unfit_branches(const std::vector<PlannedRun>& runs);

/// Removes all branch checkpoints of the runs. Call it once no run will start from them.
void remove_branches(const std::vector<PlannedRun>& runs);

}  // namespace consim::run
