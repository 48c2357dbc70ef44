// The schedule of a run: recording and evaluation intervals, the learning rate, and early stopping.
//
// A Plan says which logical steps are recorded and evaluated. Steps count from 0; a row in the
// results is labeled with the number of completed steps, step + 1.
//
//   Plan plan{.steps = 400, .record_every = 10, .evaluate_every = 40};
//   plan.recorded(9);  plan.evaluated(39);  plan.evaluated(399);   // the last step is always both
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/description/forward.h"
#include "base/quantity.h"
#include "base/time.h"
#include "sim/learning/measurement.h"

namespace consim::sim {

// Learning rate schedules, as a function of the local step, and their scenario keys.
//
//   warm-up       η_t = from + (peak − from)·t/T_w,  for t < T_w = warmup_epochs · steps_per_epoch
//   steps         η_t = peak · factor^(number of fractions f in decay_at with t ≥ f·T)
//   cosine        η_t = end + (peak − end) (1 + cos(π (t − T_w)/(T − T_w)))/2
//   inverse_sqrt  η_t = peak · sqrt(max(1, T_w)/max(1, t))
//
// T is the total number of steps, so f is also a fraction of all training samples seen. The rate is
// recomputed for each step, in O(decays).
//
//   LearningRate rate{.peak = 1.6, .warmup_from = 0.1, .warmup_epochs = 5, .decay_at = {0.5}};
//   rate.run = {.steps_per_epoch = 40, .steps = 4000};
//   rate.at(0) == 0.1;  rate.at(2000) == 0.16;

/// Converts a schedule's epochs and fractions to steps. By default both are measured in steps.
struct RunLength {
  double steps_per_epoch = 1;
  std::int64_t steps = 1;
  bool operator==(const RunLength&) const = default;

  /// Returns the first step t ≥ f·T. A product within a relative 1e-9 of an integer counts as that
  /// integer, because 0.55 · 100, for example, is not exactly 55 in double precision.
  std::int64_t step_at(double fraction) const;
  /// Returns the step at which an epoch starts, rounded to the nearest and at most 2³² − 1.
  std::uint32_t step_of_epoch(double epoch) const;
};

/// The schedule after the warm-up.
enum class Decay : std::uint8_t { kSteps, kCosine, kInverseSqrt };

struct LearningRate {
  double peak = 0.1;
  double warmup_from = 0;
  double warmup_epochs = 0;           ///< 0: no warm-up
  std::vector<double> decay_at = {};  ///< fractions of the run, ascending
  double decay_factor = 0.1;
  Decay schedule = Decay::kSteps;
  double end = 0;      ///< final rate of the cosine schedule
  RunLength run = {};  ///< set by the run; not a scenario key
  bool operator==(const LearningRate&) const = default;

  double at(std::int64_t step) const;
  static description::Format<LearningRate> format();
};

// Early stopping: StopWhen ends a run as soon as an evaluation meets one of its conditions.
//
// A run can stop early only at an evaluation, so its last recorded step is always evaluated. The
// evaluation of the initial model is ignored.
//
//   const StopWhen stop{.test_accuracy = 0.9};
//   stop.reached({.test_accuracy = 0.912}) == "test_accuracy is 0.912";

/// The metrics of an evaluation that stopping conditions test; NaN if not measured.
struct Reached {
  double test_accuracy = kNotMeasured;
  double test_loss = kNotMeasured;
  double train_loss = kNotMeasured;
  base::Time simulated_time = {};
  std::int64_t bytes_sent = 0;  ///< total over all nodes
};

struct StopWhen {
  std::optional<double> test_accuracy = {};  ///< at least
  std::optional<double> test_loss = {};      ///< at most
  std::optional<double> train_loss = {};     ///< at most
  std::optional<base::Duration> simulated_time = {};
  std::optional<base::Bytes> bytes_sent = {};
  bool operator==(const StopWhen&) const = default;

  /// Describes the first condition that is met, or returns an empty string if none is.
  std::string reached(const Reached& now) const;
  static description::Format<StopWhen> format();
};

/// When the nodes' local models are evaluated, in addition to the averaged model.
enum class LocalModels : std::uint8_t { kNever, kEnd, kAlways };

/// Which gradient statistics are measured. kRecorded: only in recorded steps. kNorms: gradient
/// norms in every step. kSpread: also a GradientSpread every kProbeEvery steps, starting with the
/// first; for this, the nodes take turns computing two extra gradients of their mini-batch.
enum class Gradients : std::uint8_t { kRecorded, kNorms, kSpread };

/// Selects the gradient statistics from step `start` on.
struct WatchedGradients {
  std::int64_t start = 0;
  Gradients gradients = Gradients::kRecorded;
};

struct Plan {
  static constexpr std::int64_t kProbeEvery = 4;

  std::int64_t steps = 1;
  std::int64_t record_every = 1;
  std::int64_t evaluate_every = 0;  ///< 0: only at the end
  LocalModels local_models = LocalModels::kNever;
  bool before_mixing = false;      ///< also evaluate local models before mixing
  bool sharpness = false;          ///< evaluations measure the Hessian
  bool may_stop = false;           ///< early stopping is enabled
  bool measures_all_steps = true;  ///< false: only those that measured() names

  bool last(std::int64_t step) const { return step + 1 == steps; }
  bool recorded(std::int64_t step) const {
    return (step + 1) % record_every == 0 || last(step) || (may_stop && evaluated(step));
  }
  bool evaluated(std::int64_t step) const {
    return (evaluate_every > 0 && (step + 1) % evaluate_every == 0) || last(step);
  }
  /// Whether the step's parameters are measured. A recorded step needs the mean of the step before
  /// it for its update norm.
  bool measured(std::int64_t step) const {
    return measures_all_steps || recorded(step) || evaluated(step) || recorded(step + 1);
  }
  bool evaluated_locally(std::int64_t step) const {
    if (local_models == LocalModels::kNever) return false;
    const bool any_evaluation = local_models == LocalModels::kAlways || may_stop;
    return any_evaluation ? evaluated(step) : last(step);
  }
};

}  // namespace consim::sim
