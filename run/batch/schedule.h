// Decides which runs of a batch may start, and what the end of a run means for the others. It
// executes nothing: `consim batch` starts processes, and consim.sweep submits to an executor.
//
//   Schedule schedule(batch.runs, &folder, {});
//   while (!schedule.is_over()) {
//     for (const std::size_t i : schedule.claim_ready(free_slots).claimed) start(i);
//     for (const std::size_t i : ended_runs()) schedule.end(i, {.has_closed_file = true});
//   }
//   schedule.finish();
//
// Runs are claimed in the order of the plan (run/plan.h) once they are ready: all runs that they
// read are complete, and the run that they branch from has saved its checkpoint or has ended. A run
// is blocked if it reads a run that has ended without being complete. A run whose trunk fails isn't
// blocked, since it can train the shared phases itself.
//
// Other batches may work on the same runs (shared_folder.h), and the runs that they have claimed
// are left to them. Neither they nor a trunk send notifications, so a caller with free slots calls
// claim_ready() periodically. Another batch may retry a run that failed here, unless this one sets
// `keeps_failed`. Among batches that wait for each other, only one may set it, or they would
// deadlock on each other's claims.
//
// The schedule keeps the state and the action of each run up to date, writes its scenario next to
// its result, and removes branch checkpoints that are no longer needed.
#pragma once

#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <map>
#include <string>
#include <vector>

#include "base/note.h"
#include "run/batch/shared_folder.h"
#include "run/plan.h"

namespace consim::run {

struct ScheduleOptions {
  bool retry_failed = false;
  bool awaits_others = false;  ///< the schedule isn't over while other batches execute its runs
  bool keeps_failed = false;   ///< keeps the claims of failed runs
  /// Whether runs read their scenario files, which must then replace any file of the same name.
  bool reads_scenario_files = true;
};

enum class Turn : std::uint8_t {
  kWaiting,    ///< waits for a result or a branch checkpoint
  kReady,      ///< waits only for a free slot
  kElsewhere,  ///< was ready, but another process was executing it
  kClaimed,    ///< the caller is executing it
  kBlocked,    ///< needs a result that won't be produced
  kDone,       ///< has ended, successfully or not, or had nothing to do
};

/// The caller's knowledge of how a claimed run has ended.
struct RunEnding {
  RunStatus status = RunStatus::kFailed;
  std::string reason = {};
  /// Whether the run has recorded its outcome in its result, which then takes precedence.
  bool has_closed_file = false;
};

class Schedule {
 public:
  /// The runs that one call of claim_ready() has dealt with.
  struct Round {
    std::vector<std::size_t> claimed = {};  ///< the caller must execute these, and call end()
    std::vector<std::size_t> blocked = {};
    std::vector<std::size_t> spared = {};  ///< ended in other batches, or copied from equal pilots
  };

  /// `runs` and `folder` must outlive the schedule. `folder` may be null if no run has anything to
  /// do, so that finished results need no write access.
  Schedule(std::vector<PlannedRun>& runs, const SharedFolder* folder, ScheduleOptions options);

  /// Claims at most `slots` ready runs.
  Round claim_ready(std::size_t slots);
  void end(std::size_t run, const RunEnding& ending);
  bool is_over() const;
  /// Call it last. Marks runs whose results have vanished as failed, and removes the branch
  /// checkpoints if all runs have reached their goal.
  void finish();

  Turn turn(std::size_t run) const;
  /// Returns whether the run is waiting, ready or elsewhere.
  bool is_pending(std::size_t run) const;
  /// Returns whether the run is blocked or done.
  bool has_ended(std::size_t run) const {
    return !is_pending(run) && turns_[run] != Turn::kClaimed;
  }
  /// Returns the number of runs that the last claim_ready() found in other processes.
  std::size_t elsewhere() const;
  /// Returns the descriptor of a claimed run's lock.
  int claim_of(std::size_t run) const { return claims_.at(run).descriptor(); }
  /// Returns the result whose checkpoint the run starts from, or an empty path if there is none.
  std::filesystem::path trunk_of(std::size_t run) const;
  /// Returns the runs, without pilots, that this schedule hasn't claimed.
  std::vector<std::size_t> not_executed() const;

 private:
  bool is_ready(std::size_t run) const;
  void block_dependents(Round& round);
  void try_to_claim(std::size_t run, Round& round);
  void write_scenario(const PlannedRun& run) const;
  void remove_used_branch(const PlannedRun& last) const;

  std::vector<PlannedRun>& runs_;
  const SharedFolder* folder_;
  ScheduleOptions options_;
  std::vector<Turn> turns_;  ///< never kReady, which depends on files
  std::vector<bool> was_claimed_;
  std::map<std::size_t, Claim> claims_;
};

/// Returns whether the run is complete, or paused as planned.
bool has_reached_goal(const PlannedRun& run);

/// Returns the notes that the run's result has stored; none if it is missing or unreadable.
std::vector<base::Note> stored_notes(const PlannedRun& run);

/// Returns the path of the run's scenario, with which users can repeat it.
std::filesystem::path scenario_file(const PlannedRun& run);

/// Returns whether `file` is the scenario of a run that has no result yet, in the folder of a batch
/// that is running.
bool is_waiting_run(const std::filesystem::path& file);

}  // namespace consim::run
