// How far each trial run of a sweep goes, stage by stage (scenarios/halving.h).
//
//   scenarios::Trials trials = scenarios::load_trials(sweep, folder);
//   Batch batch = plan_batch(trials.points, {});
//   while (set_goals(trials, reports(batch))) {
//     batch = plan_batch(trials.points, {});
//     run_batch(batch, …);
//   }
//
// This follows from the results alone. So a batch goes on where it was interrupted, and the best of
// more values go on from the stage that they were left at.
//
// A value counts by the mean over its seeds, among equal ones by the loss. Those with equal losses
// go on together: their runs may differ only in a later phase. If a run diverges, its value is out,
// and the next best takes its place.
#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <vector>

#include "analysis/quantity.h"
#include "run/batch/plan.h"
#include "scenarios/sweep.h"

namespace consim::run {

/// The number of a trial run when it had done its part `until` of the steps, or had ended. NaN if
/// it has diverged or hasn't come so far. Throws InputError if the result doesn't have it.
double outcome(const PointReport& trial, double until, const analysis::Quantity& quantity);

/// How many values each choice has, by SweepPoint::tunes.
std::map<std::string, std::size_t> values_tried(const scenarios::Trials& trials);

/// Sets SweepPoint::until of all trials, by what is there of them. Returns whether one has changed.
/// `tried`: of the trials' points, in their order.
bool set_goals(scenarios::Trials& trials, const std::vector<PointReport>& tried);

}  // namespace consim::run
