// Tunes one method of a comparison by coordinate ascent on its final score with one seed.
//
//   Tuner tuner(design, trials, bar);
//   const Setting best = tuner.tuned(start, tuner.within(/*seconds=*/60));
//
// Variants are compared at equal cost: a `Fit` gives each the greatest length that it can afford.
// The learning rate climbs its grid until both neighbors are worse. Each hyperparameter then does
// the same, or tries all its candidates if they have no order. That repeats while a value changes,
// and until the trainings add up to kTuningBudget runs of the given length.
#pragma once

#include <cmath>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <set>
#include <utility>
#include <vector>

#include "run/compare/design.h"
#include "run/compare/trials.h"

namespace consim::run {

inline constexpr double kTuningBudget = 40;

/// Final scores with the first seed, once the baseline has set them.
struct Bar {
  double target = -INFINITY;
  double near_miss = -INFINITY;  ///< a score above it may miss the target only by bad luck
  double tolerance = 0;
};

class Tuner {
 public:
  /// Returns the length for a setting's variant and rate, or 0 if it can afford none.
  using Fit = std::function<std::int64_t(const Setting&)>;

  /// Keeps all references.
  Tuner(const ComparisonDesign& design, Trials& trials, const Bar& bar)
      : design_(design), trials_(trials), bar_(bar) {}

  /// Returns the best setting near `start`, or the first one whose score is `enough`. Its length is
  /// 0 if no variant fits.
  Setting tuned(const Setting& start, const Fit& fit, double enough = INFINITY);
  /// Chooses with all seeds between the rate and lower ones, since one seed favors rates at the
  /// edge of stability.
  Setting steadied(Setting setting);
  /// Steps to ever slower variants, which communicate more, while their longest run takes at most
  /// `seconds`.
  Setting slowed(Setting setting, double seconds);

  /// Returns the fit of the greatest length of the grid whose estimated time is within `seconds`.
  Fit within(double seconds, std::int64_t longest = INT64_MAX);
  /// Estimates the time of the whole run, in proportion to that of the given length.
  double seconds(const Setting& setting);

  /// Returns the scores for each seed.
  std::vector<Series> scores(const Setting& setting, const Seeds& seeds);
  double score(const Setting& setting) { return final_scores({setting}).front(); }
  /// Returns the training so far, in runs of the given length.
  double spent() const { return spent_; }

 private:
  std::vector<double> final_scores(const std::vector<Setting>& settings);
  void count(const std::vector<Setting>& settings, const Seeds& seeds);
  Setting with_best_rate(const Setting& start);
  Setting along(Setting best, std::size_t hyperparameter, const Fit& fit, double enough);
  bool is_done(const Setting& best, double enough);

  const ComparisonDesign& design_;
  Trials& trials_;
  const Bar& bar_;
  std::set<std::pair<Setting, std::uint64_t>> trained_;
  double spent_ = 0;
};

}  // namespace consim::run
