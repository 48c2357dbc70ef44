// Plans the runs for the points of a sweep, and reports the state of each point.
//
//   Batch batch = plan_batch(load_sweep({file, folder}), {.retry_failed = false});
//   check_points(batch);
//   run_batch(batch, …);
//   for (const PointReport& point : reports(batch)) …
#pragma once

#include <cstddef>
#include <filesystem>
#include <string>
#include <vector>

#include "base/note.h"
#include "run/plan.h"
#include "scenarios/loading/sweep.h"

namespace consim::run {

struct RunTimes {
  double wall_seconds = 0;   ///< wall-clock time of the run's process
  double saved_seconds = 0;  ///< time saved by branching from another point's run
};

struct Batch {
  std::vector<scenarios::SweepPoint> points;
  std::vector<PlannedRun> runs;  ///< all runs of the points, including pilots
  std::vector<RunTimes> times;   ///< time of each run within this batch

  /// Returns the point that a run or pilot belongs to.
  const scenarios::SweepPoint& point_of(const PlannedRun& run) const {
    return points[run.belongs_to];
  }
  /// Returns the number of points that this batch has to run.
  std::ptrdiff_t to_run() const;
};

/// Plans the points. Throws one InputError that covers results of other scenarios (with the
/// differing keys), outdated results, files that aren't results, and incompatible references and
/// pilots.
Batch plan_batch(std::vector<scenarios::SweepPoint> points, const Existing& existing);

/// Returns, for each point, the fraction of its steps and those of its pilots that it doesn't have
/// to train because other points do. Assumes that no run has started.
std::vector<double> saved_fractions(const Batch& batch);

/// Validates the points' topologies and data, checking each distinct configuration once. Throws
/// InputError if a topology can't be built or a configuration is unsupported (run/problems.h).
/// Returns warnings about gossip that won't converge to the average and about missing data, each
/// with the first affected point.
std::vector<base::Note> check_points(const Batch& batch);

/// Returns a warning that names points that differ only in a topology that their algorithm doesn't
/// use, or no note.
std::vector<base::Note> notes_on_graphs(const Batch& batch);

struct PilotReport {
  std::size_t phase;
  std::filesystem::path file;  ///< the pilot's result file
  Action action;
};

/// The combined state of a point's run and its pilots.
struct PointReport {
  std::string name;
  std::filesystem::path file;  ///< the point's result file
  RunState state;
  Action action = Action::kStart;
  std::string begins_as = {};    ///< the point that it branches from
  std::size_t shared_phase = 0;  ///< the phase at which it branches
  RunTimes times = {};
  std::vector<PilotReport> pilots = {};
};
std::vector<PointReport> reports(const Batch& batch);

}  // namespace consim::run
