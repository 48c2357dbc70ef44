// Successive halving (scenarios/config/halving.h): decides how far each trial run trains in each
// stage.
//
//   scenarios::Trials trials = scenarios::load_trials({sweep, folder});
//   Batch batch = plan_batch(trials.points, {});
//   while (set_goals(trials, reports(batch))) {
//     batch = plan_batch(trials.points, {});
//     run_batch(batch, …);
//   }
//
// The decisions depend only on the result files. An interrupted batch therefore resumes where it
// stopped, and if candidates are added, earlier ones continue from the stage that they reached.
//
// Candidates are ranked by the metric's mean over seeds, with the training loss as the tie-breaker.
// Candidates that still tie advance together, since their runs may differ only in a later phase. A
// candidate with a diverged run is eliminated, and the next best takes its place.
#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <vector>

#include "analysis/quantity.h"
#include "run/batch/plan.h"
#include "scenarios/loading/sweep.h"

namespace consim::run {

/// Returns a trial's metric after the fraction `until` of its steps, or at its end if that came
/// first. Returns NaN if the trial diverged or hasn't reached that point. Throws InputError if the
/// result lacks the metric.
double outcome(const PointReport& trial, double until, const analysis::Quantity& quantity);

/// Returns the number of candidates in each search, keyed by SweepPoint::tunes.
std::map<std::string, std::size_t> values_tried(const scenarios::Trials& trials);

/// Sets SweepPoint::until of all trials from their results so far, and returns whether any changed.
/// `tried` has one report per point of `trials`, in the same order.
bool set_goals(scenarios::Trials& trials, const std::vector<PointReport>& tried);

}  // namespace consim::run
