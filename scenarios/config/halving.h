// Successive halving (jamieson2016nonstochastic): a hyperparameter search that stops most trial
// runs early.
//
// All candidate values start training. After each stage, only the best 1/`factor` continue, and the
// last stage trains to the end. With 8 candidates, 3 stages and a factor of 2:
//
// 8 train for a quarter of the steps, 4 for half of the steps, and 2 to the end.
//
//   Halving halving{.stages = 3};
//   halving.end_of(0) == 0.25;  halving.values_in(2, 8) == 2;  halving.whole_runs(8) == 4;
#pragma once

#include <cstddef>
#include <string>

#include "base/description/forward.h"

namespace consim::scenarios {

struct RunConfig;

struct Halving {
  int stages = 1;  ///< 1: all runs are trained to the end
  int factor = 2;
  bool operator==(const Halving&) const = default;

  bool has_stages() const { return stages > 1; }
  /// Returns the fraction of a run's steps after which `stage` ends. Stages count from 0.
  double end_of(int stage) const;
  /// Returns how many of `values` candidates reach `stage`. Each stage divides the count by
  /// `factor`, rounding up.
  std::size_t values_in(int stage, std::size_t values) const;
  /// Returns the total cost of searching `values` candidates, in units of one full run.
  double whole_runs(std::size_t values) const;
  /// Returns why a stage wouldn't end at its own evaluation, if that is known without the data.
  std::string problem_with(const RunConfig& run) const;

  /// Returns the format of the key `tune.halving`, which requires at least two stages.
  static description::Format<Halving> format();
};

}  // namespace consim::scenarios
