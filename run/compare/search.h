// Finds the method that reaches the baseline's accuracy soonest, or is most accurate on a budget.
//
//   ComparisonTrials trials(design, folder, execute);
//   const ComparisonAnswer answer = search_methods(design, trials);
//
// The target is the tuned baseline's final score at the given length, minus the tolerance. A run's
// time to the target ends at the evaluation from which it stays there. The baseline looks for its
// own fastest run first, in three stages. The others all take the first stage, from the quickest
// per step, and then the other two, from the most promising:
//
// 1. One seed tunes the method (tuner.h) at the given length, and if it misses the target, with as
//    much time as could still win. While it meets the target, it is tuned again with less time.
// 2. The settings on that way and their longer runs get all seeds of the search, from the fastest.
//    One passes if its mean difference, less the standard error, is within the tolerance.
// 3. Fresh seeds must show on the test samples that it is harmless (analysis/verdict.h). They test
//    the evaluations from the last one back to the search's choice, and stop at the first failure.
//    That is a fixed-sequence test, so all of them together err in at most 2.5 %. An undecided run
//    that could win gets twice as many seeds, once.
//
// A method without such a run is measured at its best setting, so every row describes real runs.
// The search assumes that longer runs aren't less accurate.
//
// With a budget, each variant gets the most steps that fit. The search's seeds choose a leader, and
// the fresh seeds decide which of the others are worse by more than the tolerance.
//
// The answer depends on the results alone, not on which of them the folder had before.
// Errors: those of the trials, and InputError if the baseline doesn't train.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "run/compare/design.h"
#include "run/compare/trials.h"

namespace consim::run {

/// Methods whose times are within this factor of the best one tie with it.
inline constexpr double kTieFactor = 1.1;

enum class MethodStatus : std::uint8_t {
  kWinner,
  kTie,       ///< with at least one other, for the first place
  kBehind,    ///< it reaches the target later, or on a budget is less accurate
  kNotShown,  ///< its interval contains the target
  kMissed,    ///< its interval is below the target
  kRuledOut,  ///< it wasn't trained, since its shortest run takes too long
  kDiverged,  ///< at every rate, or with a fresh seed
  kTooCostly  ///< with a budget: its shortest run doesn't fit
};

struct MethodAnswer {
  Setting setting;  ///< of one of the design's methods
  MethodStatus status = MethodStatus::kBehind;
  std::optional<Measured> measured = {};
  std::size_t stop = 0;                             ///< the evaluation at which the run ends
  RunCost cost = {results::kNone, results::kNone};  ///< until then
  double value = results::kNone;                    ///< the mean over the fresh seeds
  /// The mean difference to the reference's runs with the same seeds, and half the width of its 95
  /// % interval.
  double difference = results::kNone, margin = results::kNone;
  int attempts = 0;  ///< settings that were tested with fresh seeds

  const Method& method() const { return *setting.method; }
  bool is_confirmed() const { return status <= MethodStatus::kBehind; }
  /// Returns the steps until the run ends.
  std::int64_t steps() const {
    return measured ? evaluation_steps(setting)[stop] : setting.steps();
  }
  double time_to_target() const { return is_confirmed() ? cost.seconds : INFINITY; }
};

struct ComparisonAnswer : Criterion {
  /// The baseline at the end of the given length, or on the budget.
  MethodAnswer reference = {};
  std::vector<MethodAnswer> methods = {};  ///< from the best to the worst
  std::vector<std::string> notes = {};     ///< sentences

  const MethodAnswer& baseline() const;
};

/// Receives the estimated share of the search that is done, and a phrase with the best so far.
using SearchProgress = std::function<void(double fraction, const std::string& state)>;

/// Searches the methods that `design` lists; see with_all_methods().
ComparisonAnswer search_methods(const ComparisonDesign& design, Trials& trials,
                                const SearchProgress& progress = {});

/// The cost of a search, in trainings of the scenario's length.
struct SearchEffort {
  std::size_t methods = 0;  ///< with all built-in ones that may be tried
  double least = 0;         ///< of the baseline alone, if its rate is already the best
  double usual = 0;  ///< if every method costs as much, besides the budget for its hyperparameters
};
SearchEffort usual_effort(const ComparisonDesign& design);

}  // namespace consim::run
