// Selects the best hyperparameter values for each point of a sweep from its trial runs.
//
//   const scenarios::Trials trials = scenarios::load_trials({sweep, folder});
//   Batch batch = plan_batch(trials.points, {});
//   run_batch(batch, …);
//   const std::vector<Tuned> tuned = best_values(reports(batch), trials);
//   write_tuning(tuned, folder);                         // folder/tuning.json, for tables
//   scenarios::load_sweep({sweep, folder, choices(tuned)});
//
// Candidates are ranked by the metric's mean over seeds, and one with a diverged run is never
// selected. Errors: InputError if that eliminates all candidates of a point, or if a result lacks
// the metric.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

#include "run/batch/plan.h"
#include "scenarios/loading/sweep.h"

namespace consim::run {

/// The outcome of one hyperparameter search.
struct Tuned {
  struct Tried {
    std::string name;  ///< name of the points, without the seed
    std::vector<description::Change> values;
    double mean = 0;  ///< NaN: one of its runs diverged
    double done = 1;  ///< fraction of the steps trained; below 1 if halving stopped it
  };
  std::string name;  ///< name of the points without the seed and the tuned values
  std::vector<Tried> tried;
  std::size_t best = 0;

  /// Returns the keys whose best value is at the edge of the search grid, so a better one may lie
  /// outside.
  std::vector<std::string> at_border() const;
};

/// Formats values as "optimizer.learning_rate.peak = 0.1".
std::string text_of(const std::vector<description::Change>& values);

/// Throws InputError if the metric is unknown, or if halving is used and the metric is available
/// only at the end of a run, or if the trials would be compared on the test samples.
void require_number(const scenarios::Trials& trials);

/// Selects the best candidates. `points` has one report per point of `trials`, in the same order.
std::vector<Tuned> best_values(const std::vector<PointReport>& points,
                               const scenarios::Trials& trials);
scenarios::Choices choices(const std::vector<Tuned>& tuned);

/// Returns the contents of tuning.json.
std::string tuning_json(const std::vector<Tuned>& tuned);
/// Throws InputError if the folder has a tuning.json that `write_tuning` mustn't replace.
void require_own_tuning(const std::filesystem::path& folder);
/// Writes tuning.json. With `is_part`, existing entries for other points are kept.
void write_tuning(const std::vector<Tuned>& tuned, const std::filesystem::path& folder,
                  bool is_part = false);
/// Returns the names, without the seed, of points whose tuned value is at the edge of the search
/// grid; empty if there is no tuning.json. Throws InputError if the file wasn't written by consim
/// batch or comes from a newer version.
std::vector<std::string> tuned_at_border(const std::filesystem::path& folder);

}  // namespace consim::run
