#include "run/batch/schedule.h"

#include <algorithm>
#include <optional>
#include <string_view>
#include <system_error>
#include <utility>

#include "base/errors.h"
#include "scenarios/loading/load.h"
#include "scenarios/schema/secrets.h"
#include "sim/results/reader.h"

namespace consim::run {
namespace {

namespace fs = std::filesystem;

// The first line of a run's scenario file distinguishes it from the user's files.
constexpr std::string_view kScenarioMark =
    "# Written by a sweep, which replaces this file. To change it, make a copy.\n";

bool has_completed(const PlannedRun& run) { return run.state.status == RunStatus::kComplete; }

// Accepts a run that has passed its pause point, even if another batch has already resumed it.
void see_pause(PlannedRun& run) {
  PlannedRun found = run;
  look_again(found, false);
  if (found.state.status == RunStatus::kPaused) run = std::move(found);
}

// look_again() reports the result of another scenario as a failure, even if the plan replaces it.
void refresh_state(PlannedRun& run, bool retry_failed) {
  const std::string why = run.state.starts_over;
  look_again(run, retry_failed);
  if (run.is_pilot() || why.empty() || run.state.status != RunStatus::kFailed) return;
  run.state = {.starts_over = why};
  run.action = Action::kAgain;
}

RunState state_after(const PlannedRun& run, const RunEnding& ending) {
  RunState reported{.status = ending.status, .reason = ending.reason};
  if (!ending.has_closed_file) return reported;
  PlannedRun found = run;
  look_again(found, false);
  // A run that was stopped before it started has no file, or still has an earlier run's.
  if (ending.status == RunStatus::kInterrupted && found.state.status != RunStatus::kInterrupted)
    return {.status = RunStatus::kInterrupted};
  return found.state.status == RunStatus::kNew ? reported : found.state;
}

}  // namespace

Schedule::Schedule(std::vector<PlannedRun>& runs, const SharedFolder* folder,
                   ScheduleOptions options)
    : runs_(runs), folder_(folder), options_(options), was_claimed_(runs.size()) {
  remove_unfit_branches(runs_);
  for (const PlannedRun& run : runs_) {
    const bool is_blocked = run.state.status == RunStatus::kBlocked;
    turns_.push_back(run.will_run() ? Turn::kWaiting : is_blocked ? Turn::kBlocked : Turn::kDone);
    if (run.will_run() && !fs::exists(scenario_file(run))) write_scenario(run);
  }
}

Schedule::Round Schedule::claim_ready(std::size_t slots) {
  Round round;
  std::size_t spared = 0;
  do {  // a spared run may release or block earlier runs
    spared = round.spared.size();
    std::ranges::replace(turns_, Turn::kElsewhere, Turn::kWaiting);
    block_dependents(round);
    for (std::size_t i = 0; i < runs_.size() && round.claimed.size() < slots; ++i)
      if (turn(i) == Turn::kReady) try_to_claim(i, round);
  } while (round.spared.size() > spared);
  return round;
}

void Schedule::end(std::size_t i, const RunEnding& ending) {
  PlannedRun& run = runs_.at(i);
  run.state = state_after(run, ending);
  turns_[i] = Turn::kDone;
  if (!options_.keeps_failed || run.state.status != RunStatus::kFailed) claims_.erase(i);
  remove_used_branch(run);
}

bool Schedule::is_over() const {
  return std::ranges::all_of(turns_, [this](Turn one) {
    return one == Turn::kDone || one == Turn::kBlocked ||
           (one == Turn::kElsewhere && !options_.awaits_others);
  });
}

void Schedule::finish() {
  const auto is_settled = [](const PlannedRun& run) {
    return run.is_pilot() || has_reached_goal(run);
  };
  if (std::ranges::all_of(runs_, is_settled)) remove_branches(runs_);
  for (PlannedRun& run : runs_)
    if (!run.is_pilot() && has_completed(run) && !fs::exists(run.output))
      run.state = {.status = RunStatus::kFailed,
                   .reason = "its result has been removed; repeat the sweep to recreate it"};
}

Turn Schedule::turn(std::size_t i) const {
  return turns_[i] == Turn::kWaiting && is_ready(i) ? Turn::kReady : turns_[i];
}

bool Schedule::is_pending(std::size_t i) const {
  return turns_[i] == Turn::kWaiting || turns_[i] == Turn::kElsewhere;
}

std::size_t Schedule::elsewhere() const {
  return static_cast<std::size_t>(std::ranges::count(turns_, Turn::kElsewhere));
}

fs::path Schedule::trunk_of(std::size_t i) const {
  const PlannedRun& run = runs_[i];
  const bool is_saved = run.begins_at && fs::exists(branch_of(runs_, run));
  return is_saved ? runs_[run.begins_at->run].output : fs::path();
}

std::vector<std::size_t> Schedule::not_executed() const {
  std::vector<std::size_t> all;
  for (std::size_t i = 0; i < runs_.size(); ++i)
    if (!was_claimed_[i] && !runs_[i].is_pilot()) all.push_back(i);
  return all;
}

bool Schedule::is_ready(std::size_t i) const {
  const PlannedRun& run = runs_[i];
  // A pilot that starts over still has its old, complete result.
  const auto is_there = [&](std::size_t need) {
    return has_ended(need) && has_completed(runs_[need]);
  };
  if (!std::ranges::all_of(run.needs, is_there)) return false;
  return !run.begins_at || has_ended(run.begins_at->run) || !trunk_of(i).empty();
}

// Blocks, transitively, all runs that read a run that will not complete.
void Schedule::block_dependents(Round& round) {
  const auto is_lost = [&](std::size_t i) { return has_ended(i) && !has_completed(runs_[i]); };
  for (bool changed = true; changed;) {
    changed = false;
    for (std::size_t i = 0; i < runs_.size(); ++i) {
      const auto lost = std::ranges::find_if(runs_[i].needs, is_lost);
      if (!is_pending(i) || lost == runs_[i].needs.end()) continue;
      turns_[i] = Turn::kBlocked;
      changed = true;
      block(runs_[i], runs_[*lost]);
      remove_used_branch(runs_[i]);
      round.blocked.push_back(i);
    }
  }
}

// Another batch may be executing the run, or may have finished it since it was planned.
void Schedule::try_to_claim(std::size_t i, Round& round) {
  PlannedRun& run = runs_[i];
  std::optional<Claim> claim = folder_->claim(run.output);
  if (claim)
    refresh_state(run, options_.retry_failed);
  else if (run.until < 1)
    see_pause(run);
  const bool is_free = claim && run.state.status != RunStatus::kRunning;
  if (is_free && run.copy_of && run.will_run()) copy_equal_pilot(run, runs_);
  if (!run.will_run()) {
    turns_[i] = Turn::kDone;
    round.spared.push_back(i);
  } else if (!is_free) {
    turns_[i] = Turn::kElsewhere;
    run.state.status = RunStatus::kRunning;
  } else {
    write_scenario(run);
    turns_[i] = Turn::kClaimed;
    was_claimed_[i] = true;
    claims_.emplace(i, std::move(*claim));
    round.claimed.push_back(i);
  }
}

void Schedule::write_scenario(const PlannedRun& run) const {
  const fs::path path = scenario_file(run);
  const std::string text = std::string(kScenarioMark) + to_toml(without_secrets(run.scenario));
  if (fs::exists(path)) {
    if (!options_.reads_scenario_files && !file_starts_with(path, kScenarioMark)) return;
    if (fs::file_size(path) == text.size() && file_starts_with(path, text)) return;
  }
  replace_file(path, text);
}

// Deletes a pilot's checkpoint after its last use, since it is as large as the full training state.
void Schedule::remove_used_branch(const PlannedRun& last) const {
  const RunStatus status = last.state.status;
  if (!last.begins_at || !runs_[last.begins_at->run].is_pilot() ||
      status == RunStatus::kInterrupted || status == RunStatus::kFailed)
    return;
  for (std::size_t i = 0; i < runs_.size(); ++i)
    if (runs_[i].begins_at == last.begins_at && !has_ended(i)) return;
  std::error_code ignored;  // a leftover file is harmless
  fs::remove(branch_of(runs_, last), ignored);
}

bool has_reached_goal(const PlannedRun& run) {
  return has_completed(run) || run.state.status == RunStatus::kPaused;
}

std::vector<base::Note> stored_notes(const PlannedRun& run) {
  std::vector<base::Note> notes;
  base::AllProblems ignored;  // the run's status says why it has no readable result
  ignored.of([&] { notes = results::read_description(run.output).notes; });
  return notes;
}

fs::path scenario_file(const PlannedRun& run) {
  return fs::path(run.output).replace_extension(".toml");
}

bool is_waiting_run(const fs::path& file) {
  std::error_code gone;
  if (file.extension() != ".toml" || fs::exists(fs::path(file).replace_extension(".h5"), gone))
    return false;
  const fs::path folder = fs::absolute(file, gone).lexically_normal().parent_path();
  const bool has_batch = is_batch_running(folder) ||
                         (folder.filename() == "trials" && is_batch_running(folder.parent_path()));
  return has_batch && file_starts_with(file, kScenarioMark);
}

}  // namespace consim::run
