// The `control` table of a gossip algorithm, which sets the number of gossip rounds per step.
//
//   none             gossip_rounds
//   a target         enough to keep the consensus distance Ξ at or below the target, between
//                    gossip_rounds and max_rounds (sim/algorithms/consensus_control.h)
//   fraction_of_max  likewise, with a fraction of another run's maximum Ξ as the target
//   budget           as many as fit into a budget of bytes or time
//
//   const Control control{.by = TargetDistance{2.5}, .estimator = Sketch{.rows = 512}};
//   if (const auto* target = control.get<TargetDistance>()) target->distance;
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>

#include "base/description/forward.h"
#include "base/quantity.h"
#include "base/time.h"
#include "sim/algorithms/consensus_control.h"
#include "sim/learning/schedules/plan.h"

namespace consim::sim {

// The consensus step size γ_t and its scenario keys. A gossip round computes
// x <- x + γ_t (W − I) x, so the effective mixing matrix is I + γ_t (W − I).
//
//   γ_t = value                                          without `from_epoch`
//   γ_t = 1                                              before the first step E of that epoch
//   γ_t = least + (1 − least) (η_t / η_E)^power          from then on; η is the learning rate
//
// `least` is the key `minimum`. Consensus control can only reduce the consensus distance, whereas a
// smaller γ increases it. Source: the last line, with power = 3 and combine then adapt, is DSGD-AC.
//
//   const MixingScale scale{.from_epoch = 5, .least = 0.1};
//   scale.at(300, rate);
//
// Requires η_E > 0. Complexity: O(number of learning rate decays).

struct MixingScale {
  double value = 1;  ///< in (0, 1]
  std::optional<double> from_epoch = {};
  double least = 0.1;  ///< in [0, 1]
  double power = 3;    ///< ≥ 0
  bool operator==(const MixingScale&) const = default;

  /// Returns γ_t.
  double at(std::uint32_t step, const LearningRate& rate) const {
    return from_epoch ? decayed(step, rate) : value;
  }
  static description::Format<MixingScale> format();

 private:
  double decayed(std::uint32_t step, const LearningRate& rate) const;
};

struct NoControl {
  bool operator==(const NoControl&) const = default;
};

/// Targets a fraction of the maximum consensus distance that a reference run has in the same phase.
/// The reference has no control in that phase, and is otherwise identical.
struct FractionOfMax {
  /// References other than files: a pilot run that is made first, and a named arm of a sweep.
  static constexpr std::string_view kPilot = "pilot", kArm = "arm:";

  double fraction = 1;    ///< 0: exact averages
  std::string reference;  ///< absolute path of a result; "{seed}" stands for the seed
  bool operator==(const FractionOfMax&) const = default;
};

/// Limits the rounds of a step by the bytes that a node sends or by time. Exactly one is set.
struct RoundBudget {
  std::optional<base::Bytes> bytes;
  std::optional<base::Duration> time;
  bool operator==(const RoundBudget&) const = default;
};

struct Control {
  std::variant<NoControl, TargetDistance, FractionOfMax, TargetSchedule, AdaptiveTarget,
               CriticalTarget, RoundBudget>
      by = NoControl{};
  Estimator estimator = Oracle{};  ///< used by the controls that have a target
  std::uint32_t max_rounds = 1000;
  bool operator==(const Control&) const = default;

  /// Returns the control as `Kind`, or null if it is of another kind.
  template <class Kind>
  const Kind* get() const {
    return std::get_if<Kind>(&by);
  }
  /// Returns whether the number of rounds is fixed.
  bool none() const { return get<NoControl>() != nullptr; }
  /// Returns the rule for each step's target, or nothing if the control has no target. `distance`
  /// is the target of a FractionOfMax, which is known only once its reference has been read.
  std::optional<TargetRule> target(double distance = 0) const;
  /// Returns a summary such as "fraction_of_max 0.5 by theta"; empty without control.
  std::string text() const;

  static description::Format<Control> format();
};

}  // namespace consim::sim
