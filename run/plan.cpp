#include "run/plan.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <map>
#include <utility>

#include "base/files.h"
#include "run/ending.h"
#include "run/inputs/input_files.h"
#include "run/inputs/reference_run.h"
#include "run/inputs/stored_run.h"
#include "run/resume/checkpoints.h"
#include "scenarios/config/scenario.h"
#include "scenarios/loading/control_references.h"
#include "scenarios/loading/load.h"
#include "scenarios/loading/stored.h"
#include "sim/record/checkpoint_file.h"
#include "sim/record/new_file.h"
#include "sim/results/file_access.h"
#include "sim/results/reader.h"

namespace consim::run {

using namespace scenarios;
namespace {

namespace fs = std::filesystem;
using Runs = std::vector<PlannedRun>;

Runs with_pilots(std::vector<WantedRun> wanted) {
  Runs runs;
  for (std::size_t i = 0; i < wanted.size(); ++i) {
    for (Pilot& pilot : pilots(wanted[i].scenario, wanted[i].output))
      runs.push_back({.scenario = std::move(pilot.scenario),
                      .output = std::move(pilot.output),
                      .belongs_to = i,
                      .measures = std::move(pilot.reference),
                      .code = wanted[i].code});
    runs.push_back({.scenario = std::move(wanted[i].scenario),
                    .output = std::move(wanted[i].output),
                    .belongs_to = i,
                    .until = wanted[i].until,
                    .code = wanted[i].code});
  }
  return runs;
}

void collect(PlannedRun& run, const auto& check) {
  base::AllProblems found;
  found.of(check);
  run.problems.insert(run.problems.end(), found.all().begin(), found.all().end());
}

void find_needs(Runs& runs) {
  std::map<fs::path, std::size_t> made_by;
  for (std::size_t i = 0; i < runs.size(); ++i) made_by.emplace(runs[i].output, i);
  for (PlannedRun& run : runs)
    for (const ControlReference& reference : control_references(run.scenario)) {
      const auto made = made_by.find(file_of(reference, run.output));
      if (made != made_by.end() && !std::ranges::contains(run.needs, made->second))
        run.needs.push_back(made->second);
    }
}

// Detects a dependency cycle by repeatedly removing runs whose dependencies have been removed, and
// records it as a problem of a run in the cycle.
bool has_cycle(Runs& runs) {
  std::vector<bool> gone(runs.size(), false);
  const auto is_gone = [&](std::size_t i) { return gone[i]; };
  for (bool changed = true; changed;) {
    changed = false;
    for (std::size_t i = 0; i < runs.size(); ++i)
      if (!gone[i] && std::ranges::all_of(runs[i].needs, is_gone)) gone[i] = changed = true;
  }
  const auto left = std::ranges::find(gone, false);
  if (left == gone.end()) return false;
  // From any remaining run, following the remaining dependencies leads into the cycle.
  const auto next = [&](std::size_t i) {
    return *std::ranges::find_if_not(runs[i].needs, is_gone);
  };
  auto at = static_cast<std::size_t>(left - gone.begin());
  for (std::size_t i = 0; i < runs.size(); ++i) at = next(at);
  PlannedRun& run = runs[at];
  for (const ControlReference& reference : control_references(run.scenario))
    if (file_of(reference, run.output) == runs[next(at)].output)
      run.problems = {
          {.key = reference.key,
           .what = run.output.stem().string() + " waits, through references, for its own result",
           .allowed = "expected a reference with this phase's control off"}};
  return true;
}

// Returns a text that is equal for runs that are identical before `phase`.
std::string shared_prefix(std::size_t phase, const PlannedRun& run) {
  return fmt::format("{}\n{}", run.code, prefix_text(phase, run.scenario));
}

void join_equal_pilots(Runs& runs) {
  std::map<std::string, std::size_t> first;
  for (std::size_t i = 0; i < runs.size(); ++i) {
    PlannedRun& run = runs[i];
    if (!run.is_pilot()) continue;
    const auto [known, added] = first.try_emplace(shared_prefix(phases_run(run.scenario), run), i);
    if (added) continue;
    run.copy_of = known->second;
    run.needs = {known->second};
  }
}

RunStatus status_of(const results::ResultSummary& summary) {
  // A killed run's file wasn't closed. Resuming the run closes it.
  if (summary.killed()) return RunStatus::kInterrupted;
  if (summary.status == results::Status::kRunning && summary.writer_alive)
    return RunStatus::kRunning;
  if (summary.is_complete()) return RunStatus::kComplete;
  if (summary.status == results::Status::kDiverged) return RunStatus::kDiverged;
  return summary.status == results::Status::kFailed ? RunStatus::kFailed : RunStatus::kInterrupted;
}

// Returns whether the run has reached its pause point, from which a later batch may continue it. A
// killed run doesn't count as paused: it is resumed to close its file.
bool has_paused(const PlannedRun& run, const results::ResultSummary& found) {
  if (run.until == 1 || found.killed() || results::has_ended(found.status)) return false;
  return pause_step(run.until, results::read_result(run.output, results::Contents::kWithoutEvents),
                    run.scenario)
      .has_value();
}

// Returns whether a result would be kept or continued, rather than replaced or left as a failure.
bool is_reused(const PlannedRun& run, RunStatus status, bool retry_failed) {
  if (status == RunStatus::kDiverged) return !retry_failed;
  return status == RunStatus::kComplete || fs::exists(record::checkpoint_path(run.output));
}

// Returns the first former default if a result differs in nothing else, and otherwise "".
std::string former_default(const PlannedRun& run, const results::ResultFile& file) {
  const std::int64_t program = file.summary.attributes.numerics_version;
  if (run.keep_outdated || program >= base::kNumericsVersion) return "";
  const Scenario stored = stored_like(run.scenario, file);
  const std::vector<Difference> all = differences(stored, run.scenario);
  if (all.empty() ||
      !differences(stored, with_former_defaults(run.scenario, stored, program)).empty())
    return "";
  return fmt::format("the default of {} has changed from {} to {}", all[0].key, all[0].first,
                     all[0].second);
}

// Returns why a result's numerics version makes it outdated, or "".
std::string other_numerics(const PlannedRun& run, const results::ResultSummary& summary) {
  const std::int64_t version = summary.attributes.numerics_version;
  if (run.keep_outdated || version == base::kNumericsVersion) return "";
  return fmt::format("the numerics version has changed from {} to {} (see consim list numerics)",
                     version, base::kNumericsVersion);
}

RunState stored_run(const PlannedRun& run, bool retry_failed) {
  if (!fs::exists(run.output)) return {};
  const results::ResultFile found = results::read_description(run.output);
  RunState state{status_of(found.summary), found.summary.reason, found.summary.totals};
  if (found.scenario != to_toml(run.scenario))
    state.differences = differences(stored_like(run.scenario, found), run.scenario);
  if (!state.differences.empty()) {
    state.outdated = former_default(run, found);
    if (!state.outdated.empty()) state.differences.clear();
  } else if (is_reused(run, state.status, retry_failed)) {
    state.differences = changed_inputs(found.summary.attributes.input_files, run.scenario);
    if (state.differences.empty()) state.outdated = other_numerics(run, found.summary);
  }
  if (state.differences.empty() && has_paused(run, found.summary)) {
    state.status = RunStatus::kPaused;
    state.reason.clear();
  }
  return state;
}

// Returns the state of a pilot. Throws InputError with the differing keys if its files belong to
// another run. Files that match but can't be resumed are marked for replacement.
RunState stored_pilot(const PlannedRun& run) {
  const fs::path checkpoint = record::checkpoint_path(run.output);
  RunState state;
  if (fs::exists(run.output)) {
    const results::ResultFile file = results::read_description(run.output);
    state.starts_over = former_default(run, file);
    if (!state.starts_over.empty()) return state;
    const bool complete = is_complete(run.scenario, *run.measures, run.output);
    const results::ResultSummary& found = file.summary;
    state = {status_of(found), found.reason, found.totals};
    if (state.status == RunStatus::kRunning) return state;
    if (const auto changed = changed_inputs(found.attributes.input_files, run.scenario);
        !changed.empty()) {
      state.starts_over = "it has read " + changed.front().first;
      return state;
    }
    state.starts_over = other_numerics(run, found);
    if (complete || !state.starts_over.empty()) return state;
  }
  // A corrupt checkpoint throws here instead of being replaced.
  const auto version = record::checkpoint_version(checkpoint);
  if (!version || record::is_readable(*version)) record::read_checkpoint(checkpoint);
  try {
    ended_result(run.output, run.scenario);
    own_checkpoint(run.output, run.scenario);
  } catch (const base::InputError& error) {
    base::Problem why = error.problems().front();
    why.allowed.clear();
    state.starts_over = to_string(why);
  }
  return state;
}

Action action_for(const PlannedRun& run, bool retry_failed) {
  const bool has_checkpoint = fs::exists(record::checkpoint_path(run.output));
  const Action resume = has_checkpoint ? Action::kResume : Action::kAgain;
  if (!run.state.starts_over.empty()) return Action::kAgain;
  switch (run.state.status) {
    case RunStatus::kComplete:
      return Action::kSkip;
    case RunStatus::kPaused:
      return Action::kLeave;
    case RunStatus::kFailed:
      return retry_failed ? resume : Action::kLeave;
    case RunStatus::kDiverged:
      return retry_failed ? Action::kAgain : Action::kLeave;
    case RunStatus::kInterrupted:
      return resume;
    case RunStatus::kRunning:
      return Action::kResume;
    case RunStatus::kNew:
    case RunStatus::kBlocked:
      return Action::kStart;
  }
  return Action::kStart;
}

RunState stored(const PlannedRun& run, bool retry_failed) {
  return run.is_pilot() ? stored_pilot(run) : stored_run(run, retry_failed);
}

// Sets each run's state and action. Iterates backward, because pilots precede the runs that need
// them.
void read_states(Runs& runs, const Existing& existing) {
  std::vector<bool> is_read(runs.size(), false);
  for (std::size_t i = runs.size(); i-- > 0;) {
    PlannedRun& run = runs[i];
    if (run.is_pilot() && !is_read[i]) {
      run.action = Action::kSkip;
      continue;
    }
    run.keep_outdated = existing.keep_outdated;
    if (run.is_pilot() || !existing.replace) {
      collect(run, [&] { run.state = stored(run, existing.retry_failed); });
      if (existing.replace_others && !run.state.differences.empty())
        run.state = {.starts_over = "its file is the result of another scenario"};
      if (existing.replace_others && !run.state.outdated.empty())
        run.state = RunState{.starts_over = run.state.outdated};
      run.action = action_for(run, existing.retry_failed);
    }
    if (run.will_run())
      for (const std::size_t need : run.needs) is_read[need] = true;
  }
}

// Validates each run's references, both existing files and results of other planned runs. Pilots
// are skipped, because their references are also references of their main run.
void check_references(Runs& runs) {
  for (PlannedRun& run : runs)
    for (const ControlReference& reference : control_references(run.scenario)) {
      if (run.is_pilot() || !run.will_run() || reference.is_pilot() || reference.is_arm()) continue;
      const auto made = std::ranges::find_if(
          run.needs, [&](std::size_t need) { return runs[need].output == reference.path; });
      collect(run, [&] {
        if (made == run.needs.end())
          is_complete(run.scenario, reference, reference.path);
        else
          require_fit(run.scenario, reference, runs[*made].scenario);
      });
    }
}

// Blocks the runs that depend, directly or indirectly, on a run that will stay incomplete.
void block_dependents(Runs& runs) {
  for (bool changed = true; changed;) {
    changed = false;
    for (PlannedRun& run : runs)
      for (const std::size_t need : run.needs) {
        if (!run.will_run() || runs[need].action != Action::kLeave) continue;
        block(run, runs[need]);
        run.action = Action::kLeave;
        changed = true;
      }
  }
}

// Returns a topological order of the runs that otherwise keeps their given order.
std::vector<std::size_t> in_order(const Runs& runs) {
  std::vector<std::size_t> order;
  std::vector<bool> placed(runs.size(), false);
  const auto place = [&](const auto& self, std::size_t i) -> void {
    if (placed[i]) return;
    placed[i] = true;
    for (const std::size_t need : runs[i].needs) self(self, need);
    order.push_back(i);
  };
  for (std::size_t i = 0; i < runs.size(); ++i) place(place, i);
  return order;
}

// Returns whether the run may use a branch checkpoint. A diverged run is retried from step 0.
bool may_branch(const PlannedRun& run) {
  return !run.copy_of &&
         (run.action == Action::kStart ||
          (run.action == Action::kAgain && run.state.status != RunStatus::kDiverged));
}

// Returns whether the run has a usable branch checkpoint before `phase`.
bool has_kept(const PlannedRun& run, std::size_t phase) {
  bool found = false;
  base::AllProblems ignored;  // an unreadable checkpoint counts as absent
  ignored.of([&] { found = is_kept_for(run.scenario, phase, branch_path(run.output, phase)); });
  return found;
}

// Returns whether the run has yet to reach the start of `phase`. A resumed run may be past it.
bool will_reach(const PlannedRun& run, std::size_t phase) {
  if (run.action != Action::kResume) return run.will_run() && !run.copy_of;
  // Another process is executing the run, and will save its branch checkpoints.
  if (run.state.status == RunStatus::kRunning && !fs::exists(record::checkpoint_path(run.output)))
    return true;
  bool is_ahead = false;
  base::AllProblems ignored;  // the run itself will report the error
  ignored.of([&] {
    const auto found = own_checkpoint(run.output, run.scenario);
    is_ahead = found && next_phase(*found) <= phase;
  });
  return is_ahead;
}

void share_phases(Runs& runs) {
  std::map<std::string, std::size_t> first;  // first run with each prefix of phases
  for (const std::size_t i : in_order(runs)) {
    PlannedRun& run = runs[i];
    for (std::size_t phase = phases_run(run.scenario); phase-- > 1;) {
      const auto [known, added] = first.try_emplace(shared_prefix(phase, run), i);
      const bool records = !run.scenario.output.messages.empty();  // so it must run all phases
      if (added || run.begins_at || records || !may_branch(run)) continue;
      PlannedRun& other = runs[known->second];
      if (!std::ranges::contains(other.keep_phases, phase)) {
        if (!will_reach(other, phase) && !has_kept(other, phase)) {
          known->second = i;
          continue;
        }
        other.keep_phases.push_back(phase);
      }
      run.begins_at = {known->second, phase};
    }
  }
}

}  // namespace

std::string_view to_string(RunStatus status) {
  constexpr std::array<std::string_view, 8> kNames = {
      "new", "interrupted", "running", "complete", "diverged", "failed", "blocked", "paused"};
  return kNames.at(static_cast<std::size_t>(status));
}

std::string_view to_string(Action action) {
  constexpr std::array<std::string_view, 5> kNames = {"skip", "keep", "start", "resume",
                                                      "start over"};
  return kNames.at(static_cast<std::size_t>(action));
}

TrainedPart trained_part(const PlannedRun& run) {
  const double end = end_fraction(run.scenario, phases_run(run.scenario) - 1).value_or(1);
  if (run.copy_of) return {end, end};
  if (!run.begins_at) return {0, end};
  return {end_fraction(run.scenario, run.begins_at->phase - 1).value_or(0), end};
}

std::vector<PlannedRun> plan(std::vector<WantedRun> wanted, const Existing& existing) {
  Runs runs = with_pilots(std::move(wanted));
  find_needs(runs);
  join_equal_pilots(runs);
  read_states(runs, existing);
  if (!has_cycle(runs)) check_references(runs);
  block_dependents(runs);
  share_phases(runs);
  return runs;
}

void look_again(PlannedRun& run, bool retry_failed) {
  const results::Totals before = run.state.totals;
  try {
    run.state = stored(run, retry_failed);
  } catch (const base::InputError& error) {
    run.state = {.status = RunStatus::kFailed, .reason = error.what()};
  }
  if (!run.state.differences.empty()) {
    const Difference first = run.state.differences.front();
    run.state = {
        .status = RunStatus::kFailed,
        .reason = fmt::format("its file is the result of another scenario, where {} is {}, not {}",
                              first.key, first.first, first.second)};
  }
  if (!run.state.outdated.empty())
    run.state = RunState{.status = RunStatus::kFailed, .reason = run.state.outdated};
  run.action = action_for(run, retry_failed && run.state.totals == before);
}

void copy_equal_pilot(PlannedRun& run, const Runs& runs) {
  const fs::path& from = runs[*std::exchange(run.copy_of, std::nullopt)].output;
  base::AllProblems ignored;  // on failure, the pilot is executed instead
  ignored.of([&] {
    const results::LockFile lock = record::lock_output(run.output, /*overwrite=*/true);
    base::PartFile copy(run.output);
    std::error_code error;
    fs::copy_file(from, copy.path(), fs::copy_options::overwrite_existing, error);
    if (error) return;
    copy.commit();
    remove_checkpoint(run.output);
  });
  look_again(run, false);
}

void block(PlannedRun& run, const PlannedRun& needed) {
  const RunState& other = needed.state;
  const std::string_view status = to_string(other.status);
  if (!needed.is_pilot()) {
    run.state.status = RunStatus::kBlocked;
    run.state.reason = fmt::format("{} is {}", needed.output.stem().string(), status);
    return;
  }
  // A run inherits the status of its failed pilot.
  run.state = other;
  if (!run.copy_of && other.status != RunStatus::kBlocked)
    run.state.reason =
        fmt::format("the pilot of phase {} {}: {}", needed.measures->phase, status, other.reason);
}

fs::path branch_of(const Runs& runs, const PlannedRun& run) {
  return branch_path(runs[run.begins_at->run].output, run.begins_at->phase);
}

void remove_unfit_branches(const Runs& runs) {
  std::error_code ignored;  // a run that branches from the file will report it
  for (const PlannedRun& run : runs)
    for (const std::size_t phase : run.keep_phases)
      if (run.will_run() && (!run.state.starts_over.empty() || !has_kept(run, phase)))
        fs::remove(branch_path(run.output, phase), ignored);
}

void remove_branches(const Runs& runs) {
  std::error_code ignored;  // a leftover file is harmless
  for (const PlannedRun& run : runs)
    for (std::size_t phase = 1; phase < run.scenario.phase.size(); ++phase)
      fs::remove(branch_path(run.output, phase), ignored);
}

}  // namespace consim::run
