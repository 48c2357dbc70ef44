// Drives a sweep from its first tuning trial to its last point. `consim batch` and Python's
// consim.sweep share this code, so they plan the same runs and select the same hyperparameters;
// they differ only in how they execute the runs that a Schedule claims (schedule.h).
//
//   TunedBatch plan = plan_tuned(scenarios::load_sweep(sweep), {.sweep = sweep});
//   while (plan.is_tuning()) {
//     execute(plan.tried);                // and update the states of its runs
//     if (!advance(plan)) return;         // a trial has failed
//   }
//   write_tuning(plan.tuned, sweep.directory);
//   execute(plan.batch);
//
// The plan follows from the result files alone, so an interrupted sweep resumes in any stage.
// Errors: InputError, as in plan.h and tuning.h.
#pragma once

#include <functional>
#include <set>
#include <string>
#include <vector>

#include "run/batch/plan.h"
#include "run/batch/tuning.h"
#include "scenarios/loading/sweep.h"

namespace consim::run {

struct BatchRequest {
  scenarios::SweepRequest sweep;
  Existing existing = {};
  /// Plans the trials or the points. A caller with a custom model puts it into the scenarios here.
  std::function<Batch(std::vector<scenarios::SweepPoint>, const Existing&)> plan = plan_batch;
  /// Validates what was planned, and returns notes.
  std::function<std::vector<base::Note>(const Batch&)> check = check_points;
  /// Receives notes for the user.
  std::function<void(const base::Note&)> note = [](const base::Note&) {};
};

/// A batch and the trial runs that choose its hyperparameters.
struct TunedBatch {
  BatchRequest request;
  scenarios::Trials trials = {};
  Batch tried = {};                 ///< the trial runs, up to the end of the current stage
  std::vector<Tuned> tuned = {};    ///< selected values; empty until the trials end
  std::set<std::string> open = {};  ///< SweepPoint::tunes of the points whose trials haven't ended
  Batch batch = {};                 ///< the points; open ones use their first candidate

  bool is_tuning() const { return !trials.points.empty() && tuned.empty(); }
  /// Returns the runs to execute now: the trials, or else the points.
  Batch& stage() { return is_tuning() ? tried : batch; }
};

/// Returns load_sweep(sweep, notes). If the file is a result or a scenario, the error says so.
std::vector<scenarios::SweepPoint> load_points(const scenarios::SweepRequest& sweep,
                                               std::vector<std::string>* notes = nullptr);

/// Plans the trials and the points. `points` is load_sweep(request.sweep).
TunedBatch plan_tuned(std::vector<scenarios::SweepPoint> points, BatchRequest request);

/// After a stage of trials: plans the next stage, or chooses the values and plans the points.
/// Returns false if a trial has failed or was interrupted. Requires is_tuning().
bool advance(TunedBatch& plan);

/// Returns the notes on a sweep that has ended: that no values are chosen, that a chosen value is
/// at the edge of its grid, and that results have different numerics versions.
std::vector<std::string> final_notes(const TunedBatch& plan);

}  // namespace consim::run
