// What a batch is going to do about the points of a sweep, and what it tells of them.
//
//   Batch batch = plan_batch(load_sweep(file, folder), {.retry_failed = false});
//   check_points(batch);
//   run_batch(batch, …);
//   for (const PointReport& point : reports(batch)) …
#pragma once

#include <cstddef>
#include <filesystem>
#include <string>
#include <vector>

#include "run/plan.h"
#include "scenarios/sweep.h"

namespace consim::run {

struct RunTimes {
  double wall_seconds = 0;   ///< of its process
  double saved_seconds = 0;  ///< that another point's run had trained for it
};

struct Batch {
  std::vector<scenarios::SweepPoint> points;
  std::vector<PlannedRun> runs;  ///< all that the points take
  std::vector<RunTimes> times;   ///< of each run, in this batch

  /// Of the run, or of its pilot's run.
  const scenarios::SweepPoint& point_of(const PlannedRun& run) const {
    return points[run.belongs_to];
  }
  /// Points that this batch has to run.
  std::ptrdiff_t to_run() const;
};

/// Plans the points without looking at PlannedRun::problems and RunState::differences.
Batch unchecked_batch(std::vector<scenarios::SweepPoint> points, const Existing& existing);

/// Throws one InputError for results of other scenarios, by the keys that differ, for files that
/// aren't results, and for references and pilots that don't fit.
Batch plan_batch(std::vector<scenarios::SweepPoint> points, const Existing& existing);

/// Looks at what the points need beside their scenarios, each kind once. Throws InputError for
/// topologies that can't be made and for what they and the cluster don't allow
/// (run/problems.h). Returns notes: what keeps gossip from the average, and data that aren't
/// there, each with the first point.
std::vector<std::string> check_points(const Batch& batch);

/// Names points that differ only in a graph that their algorithm doesn't use; empty without any.
std::string note_on_unused_graphs(const Batch& batch);

struct PilotReport {
  std::size_t phase;
  std::filesystem::path file;  ///< its result
  Action action;
};

/// A point: its run and the pilots before it as one.
struct PointReport {
  std::string name;
  std::filesystem::path file;  ///< its result
  RunState state;
  Action action = Action::kStart;
  std::string begins_as = {};    ///< the point whose checkpoint it begins from
  std::size_t shared_phase = 0;  ///< before which that one was saved
  RunTimes times = {};
  std::vector<PilotReport> pilots = {};
};
std::vector<PointReport> reports(const Batch& batch);

}  // namespace consim::run
