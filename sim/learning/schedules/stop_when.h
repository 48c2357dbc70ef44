// Early stopping: StopWhen ends a run as soon as one of its conditions is met.
//
// Time and traffic are checked in every step, and the other conditions in every evaluation but that
// of the initial model. The last step is evaluated, and ends its round (run/early_end.h), except
// that `steps` leaves the run exactly as a longer one is at that evaluation.
//
//   const StopWhen stop{.test_accuracy = 0.9};
//   stop.reached({.test_accuracy = 0.912}) == "test_accuracy is 0.912";
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/description/forward.h"
#include "base/quantity.h"
#include "base/time.h"
#include "sim/learning/schedules/measurement.h"

namespace consim::sim {

/// The metrics of an evaluation that stopping conditions test; NaN if not measured.
struct Reached {
  double test_accuracy = kNotMeasured;
  double test_loss = kNotMeasured;
  double train_loss = kNotMeasured;
  base::Time simulated_time = {};
  std::int64_t bytes_sent = 0;   ///< total over all nodes
  double metric = kNotMeasured;  ///< the custom metric that StopWhen::metric names
  std::int64_t steps = 0;
};

struct StopWhen {
  std::optional<double> test_accuracy = {};  ///< at least
  std::optional<double> test_loss = {};      ///< at most
  std::optional<double> train_loss = {};     ///< at most
  std::optional<base::Duration> simulated_time = {};
  std::optional<base::Bytes> bytes_sent = {};
  std::optional<std::string> metric = {};  ///< a custom metric, with one or both of these bounds
  std::optional<double> at_least = {}, at_most = {};
  std::optional<std::int64_t> steps = {};
  bool operator==(const StopWhen&) const = default;

  bool has_budget() const { return simulated_time || bytes_sent; }
  bool needs_evaluations() const { return test_accuracy || test_loss || train_loss || metric; }
  /// Describes the first condition that is met, or returns an empty string if none is.
  std::string reached(const Reached& now) const;
  static description::Format<StopWhen> format();
};

}  // namespace consim::sim
