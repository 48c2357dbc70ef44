// Finds the method that reaches the baseline's accuracy soonest, or is most accurate on a budget.
//
//   ComparisonTrials trials(design, folder, execute);
//   const ComparisonAnswer answer = search_methods(design, trials);
//
// Tuning is the same for every method and length. From the baseline's best rate, it climbs the grid
// of rates with one seed, on validation samples, until both neighbors are worse. All seeds then
// choose between that rate and the next lower one, if it is close. A length
// above the given one starts from the method's own best rate there.
//
// Without a budget, the target is the tuned baseline at the given length, minus the tolerance. The
// baseline looks for its own shortest run first, and the others follow from the quickest per step.
// Each gets only the lengths at which it would beat or tie the best so far, and walks up or down
// from the given length. A length passes if the mean difference over the search's seeds, less its
// standard error, is within the tolerance. Fresh seeds must then show that it is harmless on the
// test samples (analysis/verdict.h); if they don't, the next length gets an attempt. The search
// assumes that longer runs aren't less accurate.
//
// With a budget, each method gets the most steps that fit. The search's seeds choose a leader, and
// the fresh seeds decide which of the others are worse by more than the tolerance.
//
// The answer depends on the results alone, not on which of them the folder had before.
// Errors: those of trials.h, and InputError if the baseline doesn't train.
#pragma once

#include <cstddef>
#include <cstdint>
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
  kBehind,    ///< it was measured, and is slower or less accurate
  kRuledOut,  ///< it can't reach the target in time to win
  kMissed,    ///< it misses the target even at the greatest length
  kDiverged,  ///< with a budget: at every rate, or with a fresh seed
  kTooCostly  ///< with a budget: its shortest run doesn't fit
};

struct MethodAnswer {
  const Method* method = nullptr;  ///< one of the design's
  MethodStatus status = MethodStatus::kBehind;
  std::optional<Measured> measured = {};
  double value = results::kNone;  ///< the mean over the fresh seeds
  /// That value minus the reference's, and half the width of its 95 % interval.
  double difference = results::kNone, margin = results::kNone;
  double least_seconds = results::kNone;  ///< if it is ruled out, the time of the next length
  bool is_rate_at_edge = false, is_shortest_length = false;
  int attempts = 0;  ///< lengths that were tested with fresh seeds
};

struct ComparisonAnswer : Criterion {
  /// The baseline at the given length, or on the budget.
  MethodAnswer reference = {};
  std::vector<MethodAnswer> methods = {};  ///< from the best to the worst
  std::vector<std::string> notes = {};     ///< sentences

  const MethodAnswer& baseline() const;
};

/// Searches the methods that `design` lists; see with_all_methods().
ComparisonAnswer search_methods(const ComparisonDesign& design, Trials& trials);

/// The cost of a search, in trainings of the scenario's length.
struct SearchEffort {
  std::size_t methods = 0;  ///< with all built-in ones that may be tried
  double least = 0;         ///< of the baseline alone, if its rate is already the best
  double usual = 0;         ///< if every method costs as much
};
SearchEffort usual_effort(const ComparisonDesign& design);

}  // namespace consim::run
