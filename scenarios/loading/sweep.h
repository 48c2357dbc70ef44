// A sweep is a base scenario plus the keys to vary. It expands to points, one scenario per run,
// which `consim batch` executes (docs/sweeps.md).
//
//   base = "ring-32.toml"                       # relative to the sweep file, or an example
//   [axes]                                      # grid; seed varies fastest, then the last axis
//   "algorithm.gossip_rounds" = [1, 4]
//   seed = [1, 2, 3]
//   [[arms]]                                    # optional: named variants, each run on the grid
//   name = "controlled"
//   set = { "phase.0.algorithm.control" = { kind = "fraction_of_max", reference = "arm:free" } }
//   [arms.axes]                                 # extra outer axes for this arm only
//   "phase.0.algorithm.control.fraction" = [0.5, 0.25]
//
//   std::vector<SweepPoint> points = load_sweep({"sweep.toml", "results"});
//   points[0].name                              // "controlled,fraction=0.5,gossip_rounds=1,seed=1"
//
// Values override the base scenario in this order: the sweep's `set`, the arm's `set`, the axes.
// Keys are dotted paths, quoted or not; an inline table in braces is a single value. Paths are
// relative to the directory of the base scenario. The reference "arm:NAME" stands for the result of
// the point in that arm that has the same values on all shared axes. That point must be identical
// up to the end of the phase, except for its consensus control (control_references.h).
//
// A sweep can tune hyperparameters. For each point (ignoring its seed), trial runs with separate
// seeds try all values of [tune.axes]. The points then run with the best values, which also appear
// in their names:
//
//   [tune]
//   seeds = [101]
//   highest = "test_accuracy"                   # or lowest = "test_loss"
//   set = { workload.validation_samples = 5000 }     # applies only to the trials
//   halving = 3                                 # optional: successive halving (halving.h)
//   [tune.axes]
//   optimizer.learning_rate.peak = [0.05, 0.1, 0.2]
//
//   const Trials trials = load_trials({"sweep.toml", "results"});   // in results/trials
//   load_sweep({"sweep.toml", "results", {"ring,peak=0.1"}});
//
// Command-line options can override keys in all points and select a subset of the points:
//
//   load_sweep({.file = "sweep.toml", .directory = "results", .overrides = {"run.epochs=1"},
//               .only = {"controlled,seed=1"}});
//
// Guarantees: points are valid scenarios in file order, each with a unique name and output path.
// Reference runs are checked later, by run/plan.h. Unless `name` is set, a point's scenario is
// named after its result file without the seed, so runs that differ only in the seed share a name.
// If that has only tuned values, they follow the base's own `name`, as in "proposed,peak=0.1".
//
// Errors: one InputError with all problems, first in the sweep file's structure and then in the
// points' scenarios. A problem that several points share is reported once; unless all points have
// it, the message names the first one that does.
#pragma once

#include <cstddef>
#include <filesystem>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/description/document.h"
#include "base/description/overrides.h"
#include "base/errors.h"
#include "scenarios/config/halving.h"
#include "scenarios/config/scenario.h"
#include "scenarios/loading/examples.h"

namespace consim::scenarios {

// Collects the problems of a sweep's points and merges duplicates.
//
//   PointProblems problems("sweep.toml");
//   problems.add("noise=1,seed=2", {.file = "base.toml", .key = "seed", .what = "…"});
//   problems.throw_if_any(points);          // "… (in noise=1,seed=2 and 3 more)"

class PointProblems {
 public:
  /// `sweep` is the path of the sweep file. Its problems are listed after the base scenario's.
  explicit PointProblems(std::string sweep);

  void add(const std::string& point, const base::Problem& problem);
  void add(const std::string& point, const base::InputError& error);

  /// Throws InputError with each distinct problem once. Unless all `points` have the problem, the
  /// message names the first point that does.
  void throw_if_any(std::size_t points) const;

 private:
  struct Seen {
    base::Problem problem;
    std::string first;  ///< name of the first point with this problem
    std::size_t count = 0;
  };
  std::string sweep_;
  std::vector<Seen> problems_;
  std::map<std::string, std::size_t> index_;
};

/// Names (without the seed) of the points that tuning has selected. If the set is empty, the first
/// value of each tuned axis is used.
using Choices = std::set<std::string>;

struct SweepPoint {
  std::string name;   ///< result file name without ".h5"
  Scenario scenario;  ///< its output is `directory`/`name`.h5, absolute
  /// Returns a Problem with the key and its file, line and column in the sweep or base scenario.
  std::function<base::Problem(const std::string& key)> place_of = {};
  std::string name_without_seed = {};
  std::string tunes = {};                       ///< name without seed and tuned values
  std::vector<description::Change> tuned = {};  ///< the tuned hyperparameter values
  double until = 1;      ///< fraction of the steps after which a trial pauses
  std::string arm = {};  ///< name of its arm; empty in a sweep without arms
  std::size_t code = 0;  ///< the caller's number for its custom code, as in run::WantedRun
};

/// The trial runs of a hyperparameter search.
struct Trials {
  std::vector<SweepPoint> points;   ///< empty if there are no values to choose from
  std::filesystem::path directory;  ///< directory of the trials' results
  std::string value;                ///< name of the metric that trials are ranked by
  bool highest = true;              ///< whether the metric is maximized or minimized
  Halving halving = {};
  base::Problem place = {};  ///< locates the table [tune]
};

inline constexpr std::size_t kMaxSweepPoints = 10'000;

/// Specifies which sweep to load, and how to modify and filter it.
struct SweepRequest {
  std::filesystem::path file;
  std::filesystem::path directory;  ///< directory of the result files
  Choices choices = {};
  /// "key=value" overrides, applied after the `set` tables of the sweep and its arms.
  std::vector<std::string> overrides = {};
  /// Filters: "ring,seed=1" selects the points whose names contain these components, plus their
  /// reference runs. Several filters select the union. Without a filter, all points run.
  std::vector<std::string> only = {};
  /// The contents of `file` and of its base, for a caller that has built them. Paths in them are
  /// still relative to the folders of these files.
  std::optional<description::Document> document = {}, base = {};
  /// Returns "key=value" changes that complete the base, before the sweep changes anything.
  std::function<std::vector<std::string>(const description::Value& base)> complete_base = {};
  /// Likewise for the document of each point of an arm, after all changes.
  std::function<std::vector<std::string>(const std::string& arm, const description::Value& point)>
      complete_point = {};
  bool arms_last = false;   ///< whether an arm's `set` applies after `overrides` instead of before
  bool is_retimed = false;  ///< the caller uses the trainings, but not their stored times
};

/// Expands a sweep to its points. Parses one scenario per point, about 1 ms each. `notes` works as
/// in load_scenario().
std::vector<SweepPoint> load_sweep(const SweepRequest& request,
                                   std::vector<std::string>* notes = nullptr);
/// Returns the trial runs for the requested points. They use the seeds in [tune].
Trials load_trials(const SweepRequest& request);

/// Adds the source location to a problem that names only a key, such as one found while the point's
/// run is assembled. Any other problem is returned unchanged.
base::Problem locate(const base::Problem& problem, const SweepPoint& point);

}  // namespace consim::scenarios
