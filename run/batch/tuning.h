// Which of the values that trial runs have tried is best, for each of a sweep's points.
//
//   const scenarios::Trials trials = scenarios::load_trials(sweep, folder);
//   Batch batch = plan_batch(trials.points, {});
//   run_batch(batch, …);
//   const std::vector<Tuned> tuned = best_values(reports(batch), trials);
//   write_tuning(tuned, folder);                         // folder/tuning.json, for tables
//   scenarios::load_sweep(sweep, folder, choices(tuned));
//
// A value counts by the mean over its seeds. It isn't chosen if one of its runs diverged.
// Errors: InputError if that is so for all values of a point, or if a result doesn't have the
// number that decides.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

#include "run/batch/plan.h"
#include "scenarios/sweep.h"

namespace consim::run {

struct Tuned {
  struct Tried {
    std::string name;  ///< of the points, without their seed
    std::vector<description::Change> values;
    double mean = 0;  ///< NaN: one of its runs diverged
    double done = 1;  ///< with halving: after which part of the steps
  };
  std::string name;  ///< the same without these values
  std::vector<Tried> tried;
  std::size_t best = 0;

  /// Keys whose best value is the least or the greatest of several: others might be better still.
  std::vector<std::string> at_border() const;
};

/// "optimizer.learning_rate.peak = 0.1"
std::string text_of(const std::vector<description::Change>& values);

/// Throws InputError if no result has the number that decides, or, with halving, none on the way.
void require_number(const scenarios::Trials& trials, const std::string& sweep);

/// `points`: of the trials, in their order.
std::vector<Tuned> best_values(const std::vector<PointReport>& points,
                               const scenarios::Trials& trials);
scenarios::Choices choices(const std::vector<Tuned>& tuned);

/// The text of tuning.json.
std::string tuning_json(const std::vector<Tuned>& tuned);
/// Throws InputError if the folder has a tuning.json that `write_tuning` mustn't replace.
void require_own_tuning(const std::filesystem::path& folder);
/// `is_part`: what the file says of other points stays.
void write_tuning(const std::vector<Tuned>& tuned, const std::filesystem::path& folder,
                  bool is_part = false);
/// Points, by their names without the seed, that have a value at the border. Empty without
/// tuning.json; throws InputError for one that isn't from consim batch, or from a later version.
std::vector<std::string> tuned_at_border(const std::filesystem::path& folder);

}  // namespace consim::run
