#include "run/batch/tuned_batch.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <span>
#include <utility>

#include "base/errors.h"
#include "base/option_names.h"
#include "run/batch/halving.h"
#include "run/inputs/scenario_source.h"
#include "run/resume/numerics.h"
#include "scenarios/loading/control_references.h"
#include "scenarios/loading/load.h"

namespace consim::run {
namespace {

namespace fs = std::filesystem;

// Warns about other results in the directory, which a table of the directory would include.
void note_others(const Batch& batch, const fs::path& folder, const BatchRequest& request) {
  if (!fs::is_directory(folder)) return;
  std::set<fs::path> own;
  for (const PlannedRun& run : batch.runs) own.insert(run.output.filename());
  std::set<fs::path> others;
  for (const fs::directory_entry& entry : fs::directory_iterator(folder))
    if (const fs::path& file = entry.path(); file.extension() == ".h5" &&
                                             !scenarios::is_pilot_path(file) &&
                                             !own.contains(file.filename()))
      others.insert(file.filename());
  if (!others.empty())
    request.note({fmt::format("{} {} in {}, but not part of this sweep, such as {}", others.size(),
                              others.size() == 1 ? "result is" : "results are", folder.string(),
                              others.begin()->string()),
                  base::NoteKind::kOtherResults});
}

Batch checked_plan(std::vector<scenarios::SweepPoint> points, const fs::path& folder,
                   const BatchRequest& request) {
  Batch batch = request.plan(std::move(points), request.existing);
  const std::vector<base::Note> notes = request.check(batch);
  if (request.sweep.only.empty()) note_others(batch, folder, request);
  for (const base::Note& note : notes) request.note(note);
  return batch;
}

// A candidate may lose by diverging, but not because its run was killed or ran out of memory.
bool can_choose(std::span<const PointReport> tried) {
  return std::ranges::all_of(tried, [](const PointReport& point) {
    const RunStatus status = point.state.status;
    return status == RunStatus::kComplete || status == RunStatus::kDiverged ||
           status == RunStatus::kPaused;
  });
}
bool can_choose(const Batch& tried) { return can_choose(reports(tried)); }

// A trial that has failed since the sweep began isn't retried in each stage.
Existing without_retries(Existing existing) {
  existing.retry_failed = false;
  return existing;
}

// Plans the next halving stage. Returns whether any trial has to train further.
bool has_next_stage(TunedBatch& plan, const Existing& existing) {
  if (!set_goals(plan.trials, reports(plan.tried))) return false;
  plan.tried = plan.request.plan(plan.trials.points, existing);
  return plan.tried.to_run() > 0;
}

void choose_values(TunedBatch& plan) {
  plan.tuned = best_values(reports(plan.tried), plan.trials);
  scenarios::SweepRequest request = plan.request.sweep;
  request.choices = choices(plan.tuned);
  plan.batch = checked_plan(scenarios::load_sweep(request), request.directory, plan.request);
}

// Selects values for the searches that have finished, to show the remaining work. A search whose
// trials all diverged stays open, and choose_values() reports it at the end.
void choose_early(TunedBatch& plan) {
  const std::vector<PointReport> all = reports(plan.tried);
  const std::vector<scenarios::SweepPoint>& points = plan.trials.points;
  scenarios::SweepRequest request = plan.request.sweep;
  scenarios::Trials trials = plan.trials;
  for (std::size_t begin = 0, end = 0; begin < points.size(); begin = end) {
    while (end < points.size() && points[end].tunes == points[begin].tunes) ++end;
    const std::vector<PointReport> group(&all[begin], &all[begin] + (end - begin));
    trials.points.assign(&points[begin], &points[begin] + (end - begin));
    const auto is_complete = [](const PointReport& point) {
      return point.state.status == RunStatus::kComplete;
    };
    if (can_choose(group) && std::ranges::any_of(group, is_complete)) {
      request.choices.merge(choices(best_values(group, trials)));
    } else {
      plan.open.insert(points[begin].tunes);
      request.choices.insert(points[begin].name_without_seed);
    }
  }
  plan.batch = plan.request.plan(scenarios::load_sweep(request), plan.request.existing);
  plan.request.check(plan.batch);  // its notes are reported once the values are chosen
}

std::string note_on_open_choice(const Batch& tried) {
  const auto has_failed = [](const PointReport& trial) {
    return trial.state.status == RunStatus::kFailed || trial.state.status == RunStatus::kBlocked;
  };
  if (std::ranges::none_of(reports(tried), has_failed))
    return "some trial runs are incomplete, so no values are chosen yet";
  return fmt::format("some trial runs have failed, so no values are chosen yet; {} runs them again",
                     base::spelled({"--retry-failed", "retry_failed=True"}));
}

void note_grid_edges(const Tuned& tuned, std::vector<std::string>& notes) {
  const std::vector<std::string> keys = tuned.at_border();
  for (const description::Change& chosen : tuned.tried[tuned.best].values)
    if (std::ranges::contains(keys, chosen.key))
      notes.push_back(fmt::format(
          "the tuned value {}{} is at the edge of the search grid; a value beyond it may be better",
          text_of({chosen}), tuned.name.empty() ? "" : " of " + tuned.name));
}

// Results of another numerics version are kept, and its unfinished runs are resumed.
std::string note_on_kept_numerics(const Batch& batch) {
  std::vector<fs::path> complete;
  for (const PlannedRun& run : batch.runs)
    if (!run.is_pilot() && run.state.status == RunStatus::kComplete) complete.push_back(run.output);
  return mixed_numerics_in(complete);
}

}  // namespace

std::vector<scenarios::SweepPoint> load_points(const scenarios::SweepRequest& sweep,
                                               std::vector<std::string>* notes) {
  if (sweep.document) return scenarios::load_sweep(sweep, notes);
  const std::string file = sweep.file.string();
  if (is_result_file(file))
    base::refuse_file(file, "is a result, not a sweep",
                      fmt::format("consim run {} runs its scenario again", file));
  try {
    return scenarios::load_sweep(sweep, notes);
  } catch (const base::InputError&) {
    // A scenario would otherwise be reported as a sweep with only invalid keys.
    if (scenarios::file_kind(file) != scenarios::FileKind::kScenario) throw;
    base::refuse_file(file, "is a scenario, not a sweep",
                      fmt::format("expected a file with a base key; consim run {} runs it", file));
  }
}

TunedBatch plan_tuned(std::vector<scenarios::SweepPoint> points, BatchRequest request) {
  TunedBatch plan{.request = std::move(request)};
  const scenarios::SweepRequest& sweep = plan.request.sweep;
  plan.trials = scenarios::load_trials(sweep);
  if (plan.trials.points.empty()) {
    plan.batch = checked_plan(std::move(points), sweep.directory, plan.request);
    return plan;
  }
  require_number(plan.trials);
  require_own_tuning(sweep.directory);
  plan.tried = checked_plan(plan.trials.points, plan.trials.directory, plan.request);
  has_next_stage(plan, plan.request.existing);
  if (can_choose(plan.tried))
    choose_values(plan);
  else
    choose_early(plan);
  return plan;
}

bool advance(TunedBatch& plan) {
  if (!can_choose(plan.tried)) return false;
  if (!has_next_stage(plan, without_retries(plan.request.existing))) choose_values(plan);
  return true;
}

std::vector<std::string> final_notes(const TunedBatch& plan) {
  std::vector<std::string> notes;
  if (plan.is_tuning()) notes.push_back(note_on_open_choice(plan.tried));
  for (const Tuned& one : plan.tuned) note_grid_edges(one, notes);
  notes.push_back(note_on_kept_numerics(plan.is_tuning() ? plan.tried : plan.batch));
  std::erase(notes, "");
  return notes;
}

}  // namespace consim::run
