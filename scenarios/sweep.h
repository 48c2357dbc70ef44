// A sweep: a scenario and what varies in it, expanded to the points that `consim batch` runs
// (docs/batch.md).
//
//   base = "ring-32.toml"                       # relative to the sweep's file; or an example
//   [axes]                                      # a grid, the last axis fastest, the seed innermost
//   "algorithm.gossip_rounds" = [1, 4]
//   seed = [1, 2, 3]
//   [[arms]]                                    # optional: named variants, each with the grid
//   name = "controlled"
//   set = { "phase.0.algorithm.control" = { kind = "fraction_of_max", reference = "arm:free" } }
//   [arms.axes]                                 # of this arm alone, outside of the sweep's
//   "phase.0.algorithm.control.fraction" = [0.5, 0.25]
//
//   std::vector<SweepPoint> points = load_sweep("sweep.toml", "results");
//   points[0].name                              // "controlled,fraction=0.5,gossip_rounds=1,seed=1"
//
// Values replace what the scenario has under their key, first those of `set`, then an arm's, then
// the axes'. A key is dotted, with or without quotation marks; what is in braces is a value. Paths
// are relative to the base's folder. A reference "arm:NAME" is the result of that arm's point that
// has the same values on the axes that both have, and is the same up to the end of the phase but
// for its control (control_references.h).
//
// A sweep can tune. For each point without its seed, trial runs with other seeds try all values of
// [tune.axes]; the points then run with the best, which their names have too:
//
//   [tune]
//   seeds = [101]
//   highest = "test_accuracy"                   # or lowest = "test_loss"
//   set = { workload.validation_samples = 5000 }     # of the trials alone
//   halving = 3                                 # optional: stages (halving.h)
//   [tune.axes]
//   optimizer.learning_rate.peak = [0.05, 0.1, 0.2]
//
//   const Trials trials = load_trials("sweep.toml", "results");   // in results/trials
//   load_sweep("sweep.toml", "results", {"ring,peak=0.1"});
//
// A command line can change all points, and choose some:
//
//   load_sweep({.file = "sweep.toml", .directory = "results", .overrides = {"run.epochs=1"},
//               .only = {"controlled,seed=1"}});
//
// Guarantees: points are valid scenarios, in the file's order, each with a name and an output of
// its own. Whether references fit is told by run/plan.h. Where the name isn't set, a point is
// called as its file without the seed, so that runs that differ in their seed share it.
//
// Errors: one InputError with all problems, of the sweep's form first, then of all points'
// scenarios. One that several points share is told once, with the first of them if it isn't all.
#pragma once

#include <cstddef>
#include <filesystem>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/description/overrides.h"
#include "base/errors.h"
#include "scenarios/examples.h"
#include "scenarios/halving.h"
#include "scenarios/scenario.h"

namespace consim::scenarios {

// Problems of the points of a sweep, of which many have one in common.
//
//   PointProblems problems("sweep.toml");
//   problems.add("noise=1,seed=2", {.file = "base.toml", .key = "seed", .what = "…"});
//   problems.throw_if_any(points);          // "… (in noise=1,seed=2 and 3 more)"

class PointProblems {
 public:
  /// The sweep's file, whose problems come after the base's.
  explicit PointProblems(std::string sweep);

  void add(const std::string& point, const base::Problem& problem);
  void add(const std::string& point, const base::InputError& error);

  /// Each once, with the first point that has it if it isn't one of all `points`.
  void throw_if_any(std::size_t points) const;

 private:
  struct Seen {
    base::Problem problem;
    std::string first;  ///< point
    std::size_t count = 0;
  };
  std::string sweep_;
  std::vector<Seen> problems_;
  std::map<std::string, std::size_t> index_;
};

/// The tuned points that run, by name without the seed; if none is named, those with the values
/// that are tried first.
using Choices = std::set<std::string>;

struct SweepPoint {
  std::string name;   ///< of its files, without ".h5"
  Scenario scenario;  ///< its output is `directory`/`name`.h5, absolute
  /// The key with the file, line and column that give it, in the sweep or its base.
  std::function<base::Problem(const std::string& key)> place_of = {};
  std::string name_without_seed = {};
  std::string tunes = {};                       ///< the same without what is tuned
  std::vector<description::Change> tuned = {};  ///< these values
  double until = 1;  ///< of a trial: the part of its steps after which it pauses
};

struct Trials {
  std::vector<SweepPoint> points;   ///< none: the sweep has no values to choose from
  std::filesystem::path directory;  ///< of their results
  std::string value;                ///< the number of results that decides
  bool highest = true;              ///< or the lowest
  Halving halving = {};
};

inline constexpr std::size_t kMostPoints = 10'000;

/// What is asked of a sweep.
struct SweepRequest {
  std::filesystem::path file;
  std::filesystem::path directory;  ///< of the results
  Choices choices = {};
  std::vector<std::string> overrides = {};  ///< "key=value": replace what the file and its arms set
  /// "ring,seed=1" selects the points whose names have these parts, and the points that they take
  /// references from. Several select more points. Without any, all points run.
  std::vector<std::string> only = {};
  /// The contents of `file` and of its base, for a caller that has them in memory. The names still
  /// appear in messages, and paths are relative to their folders.
  std::optional<std::string> text = {}, base_text = {};
  /// Returns "key=value" changes that complete the base, before the sweep changes anything.
  std::function<std::vector<std::string>(const NamedText& base)> complete_base = {};
};

/// Complexity: one reading of a scenario a point, about 1 ms. `notes` as for load_scenario.
std::vector<SweepPoint> load_sweep(const SweepRequest& request,
                                   std::vector<std::string>* notes = nullptr);
/// The trial runs for the points that are asked for; their seeds are the sweep's.
Trials load_trials(const SweepRequest& request);

std::vector<SweepPoint> load_sweep(const std::filesystem::path& file,
                                   const std::filesystem::path& directory,
                                   const Choices& choices = {},
                                   std::vector<std::string>* notes = nullptr);
Trials load_trials(const std::filesystem::path& file, const std::filesystem::path& directory);

/// A problem that names only a key, found when the point's scenario was assembled, with the place
/// of that key; another as it is.
base::Problem locate(const base::Problem& problem, const SweepPoint& point);

}  // namespace consim::scenarios
