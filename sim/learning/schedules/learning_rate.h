// Learning rate schedules, as a function of the local step, and their scenario keys.
//
//   warm-up       η_t = from + (peak − from)·t/T_w,  for t < T_w
//   steps         η_t = peak · factor^(number of fractions f in decay_at with t ≥ f·T)
//   cosine        η_t = end + (peak − end) (1 + cos(π (t − T_w)/(T − T_w)))/2
//   linear        η_t = end + (peak − end) (T − t)/(T − T_w)
//   wsd           η_t = end + (peak − end) min(1, (T − t)/T_d),  T_d = decay_fraction · T
//   inverse_sqrt  η_t = peak · sqrt(max(1, T_w)/max(1, t))
//
// T_w is warmup_steps, or else warmup_epochs · steps_per_epoch. T is the total number of steps, so
// f is also a fraction of all training samples seen. The rate is recomputed for each step, in
// O(decays).
//
//   LearningRate rate{.peak = 1.6, .warmup_from = 0.1, .warmup_epochs = 5, .decay_at = {0.5}};
//   rate.run = {.steps_per_epoch = 40, .steps = 4000};
//   rate.at(0) == 0.1;  rate.at(2000) == 0.16;
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "base/description/forward.h"

namespace consim::sim {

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
enum class Decay : std::uint8_t { kSteps, kCosine, kInverseSqrt, kLinear, kWarmupStableDecay };

struct LearningRate {
  double peak = 0.1;
  double warmup_from = 0;
  double warmup_epochs = 0;           ///< 0: no warm-up
  std::vector<double> decay_at = {};  ///< fractions of the run, ascending
  double decay_factor = 0.1;
  Decay schedule = Decay::kSteps;
  double end = 0;                                 ///< final rate of cosine, linear and wsd
  RunLength run = {};                             ///< set by the run; not a scenario key
  std::optional<std::int64_t> warmup_steps = {};  ///< replaces warmup_epochs
  double decay_fraction = 0.1;                    ///< the part of the run in which wsd decays
  /// If set, the rate of each step, from the caller's scheduler; not a scenario key.
  std::shared_ptr<const std::vector<double>> given = {};
  bool operator==(const LearningRate&) const = default;

  bool has_warmup() const { return warmup_steps ? *warmup_steps > 0 : warmup_epochs > 0; }
  /// Whether the rate decays to `end` at the end of the run.
  bool has_end() const { return schedule != Decay::kSteps && schedule != Decay::kInverseSqrt; }
  double at(std::int64_t step) const;
  static description::Format<LearningRate> format();
};

}  // namespace consim::sim
