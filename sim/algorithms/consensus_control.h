// Consensus control: finds the number of gossip rounds needed to reach a target consensus distance.
//
//   smallest k >= rounds.least with Ξ_k <= target,  Ξ_k² = tr((I − J) P_k G P_kᵀ (I − J)) / n
//
// where P_k = W_{k−1} ⋯ W_0 is the product of the step's rounds, and G is the Gram matrix of the
// centered parameters (sim/learning/schedules/measurement.h). One pass over the parameters thus
// gives Ξ_k for all k. W must be row-stochastic, but needn't be doubly stochastic or symmetric.
//
// Real nodes can't observe Ξ. With an estimator, they test after k = rounds.least, rounds.least +
// every, … rounds, and stop at the first test that passes:
//
//   theta    Θ_{k−1} <= σ · target, with Θ_k² = (1/n) Σ ‖(W x)_i − x_i‖² after k rounds and σ the
//            smallest singular value of I − W on the complement of 1 (1 − λ₂ of symmetric W). Then
//            Ξ_{k−1} <= target, and Ξ_k too. One scalar per test; safe, but uses extra rounds.
//   sketch   (1/n) Σ ‖R x_i‖² − ‖mean R x_i‖² <= target², R an r × d matrix of N(0, 1/r) that all
//            nodes share. r + 1 scalars per test. The left side is an unbiased estimate of Ξ_k²
//            with standard deviation sqrt(2 tr(G_k²) / r) / n <= sqrt(2/r) Ξ_k², so the true
//            distance may exceed the target by about that much.
//
// R is never formed. Its product with the centered parameters has independent rows distributed as
// N(0, G/r), so that product is sampled directly, once per step (base::Purpose::kSketch), and mixed
// like the parameters.
//
// The actual rounds run in the parameters' floating-point type, whose rounding perturbs Ξ by about
// its resolution. A target therefore counts as met only if the prediction is below it by kMargin
// resolutions. `reached` is false if the target is below resolution · ‖x̄‖, which no number of
// rounds achieves, or if it needs more than rounds.most rounds.
//
//   const RoundsNeeded found = rounds_needed(measured, {.distance = 2.5}, {w_of_round});
//   found.rounds;  found.distance;
//
// Source: kong2021consensus (control, theta), docs/consensus-control.md.
// Complexity: O(n² degree) per round; with a sketch, O(n² r) per step and O(n degree r) per round.
#pragma once

#include <cstdint>
#include <functional>
#include <variant>
#include <vector>

#include "sim/algorithms/mixing_rounds.h"
#include "sim/learning/schedules/learning_rate.h"
#include "sim/learning/schedules/measurement.h"
#include "sim/learning/schedules/plan.h"

namespace consim::sim {

// The target consensus distance of each step.
//
//   fixed      distance
//   schedule   a function of the step: linear between its epochs, constant before the first and
//              after the last
//   critical   fraction · Γ_t, the critical consensus distance
//              (sim/learning/schedules/measurement.h) estimated since the phase's first step; no
//              target until there is an estimate
//   adaptive   fraction · φ̄_t, a moving average of the local gradient norm from the phase's first
//              step s on: φ̄_s = φ_s, φ̄_t = decay · φ̄_{t−1} + (1 − decay) · φ_t
//
//   const TargetRule rule = AdaptiveTarget{.fraction = 0.5};
//   TargetState state;
//   double target = target_of(rule, state, {step, phase_start}, measured);
//
// Each rule corresponds to a kind of the scenario's `control` table (sim/algorithms/control.h).
// Source: kong2021consensus. Complexity: O(epochs of the schedule).

struct TargetDistance {
  double distance = 0;  ///< > 0; in a scenario, 0 means exact averaging
  bool operator==(const TargetDistance&) const = default;
};

struct TargetSchedule {
  std::vector<double> epochs = {0};     ///< epochs of the run, ascending
  std::vector<double> distances = {1};  ///< > 0, one per epoch
  bool operator==(const TargetSchedule&) const = default;

  /// Returns the target at a step. If two epochs begin at the same step, the later one applies.
  double at(std::uint32_t step, const RunLength& run = {}) const;
};

struct AdaptiveTarget {
  double fraction = 1;  ///< > 0
  double decay = 0.9;   ///< in [0, 1)
  bool operator==(const AdaptiveTarget&) const = default;
};

struct CriticalTarget {
  double fraction = 1;  ///< > 0
  double decay = 0.9;   ///< decay rate of the moving averages, in [0, 1)
  bool operator==(const CriticalTarget&) const = default;
};

using TargetRule = std::variant<TargetDistance, TargetSchedule, AdaptiveTarget, CriticalTarget>;

/// The moving averages that a target rule keeps during its phase.
struct TargetState {
  double gradient_norm = 0;  ///< φ̄
  CriticalDistance critical;
  template <class Archive>
  void persist(Archive& archive) {
    archive(gradient_norm, critical);
  }
};

struct StepInPhase {
  std::uint32_t step = 0;
  std::uint32_t start = 0;  ///< first step of the phase
  RunLength run = {};
};

/// Returns a step's target, or NaN if there is none. Call it once per step, in order; a phase's
/// first step resets `state`. A target of 0 becomes the smallest positive number, which no run
/// reaches.
double target_of(const TargetRule& rule, TargetState& state, const StepInPhase& at,
                 const Measurement& measured);

/// Observes Ξ exactly, at no cost.
struct Oracle {
  bool operator==(const Oracle&) const = default;
};

struct Theta {
  std::uint32_t every = 1;
  double smallest = 0;  ///< σ > 0, set by the run; requires a fixed doubly stochastic W
  bool operator==(const Theta&) const = default;
};

struct Sketch {
  std::uint32_t rows = 256;  ///< r
  std::uint32_t every = 1;
  std::uint64_t seed = 0;  ///< seed of R, set to the run's seed
  bool operator==(const Sketch&) const = default;
};

using Estimator = std::variant<Oracle, Theta, Sketch>;

struct RoundLimits {
  std::uint32_t least = 1;
  std::uint32_t most = 1000;
};

/// Runs as many rounds in each step as its target requires.
struct ConsensusControl {
  TargetRule target;
  RoundLimits rounds = {};
  Estimator estimator = Oracle{};
  /// False if rounds don't follow W, as with Byzantine nodes. The estimator must then be the
  /// oracle, which measures the distance after every round instead of predicting it.
  bool is_predictable = true;
  /// If set, it returns the rounds of each step, as an earlier run has recorded them. Nothing is
  /// measured then, so the run can be timed without training.
  std::function<std::uint32_t(std::uint32_t step)> recorded = {};
};

/// The target of one step, and how it is tested.
struct Wanted {
  double distance = 0;  ///< the step's target, > 0
  RoundLimits rounds = {};
  Estimator estimator = Oracle{};
  std::uint32_t step = 0;  ///< selects the random numbers of a sketch
};

struct RoundsNeeded {
  std::uint32_t rounds = 0;
  double distance = 0;  ///< estimated Ξ after these rounds, or at the last failed test
  bool reached = false;
  bool resolved = true;  ///< false if the target is below the floating-point resolution
};

/// The matrices W_k of a step's rounds. Round k mixes with I + scale (W_k − I).
struct StepRounds {
  std::function<const Neighbours&(std::uint32_t k)> round;
  double scale = 1;
};

/// Returns the number of rounds between two tests; 1 for an oracle.
std::uint32_t every(const Estimator& estimator);
/// Returns the number of rounds that a step has run when the nodes are measured.
std::uint32_t rounds_before_measurement(const Estimator& estimator, const RoundLimits& rounds);
/// Returns whether the nodes test after `made` rounds of a step. An oracle never tests.
bool tests_after(const Estimator& estimator, const RoundLimits& rounds, std::uint32_t made);
/// Returns the number of tests in a step that ended after `made` rounds.
std::uint32_t tests_in(const Estimator& estimator, const RoundLimits& rounds, std::uint32_t made);
/// Returns the bytes that each node contributes to a test, 8 per scalar; 0 for an oracle.
std::int64_t bytes_of_test(const Estimator& estimator);

/// Predicts the rounds that a step needs. Calls `rounds.round(k)` in order, starting at
/// rounds_before_measurement, and only as far as needed. Requires 1 <= least <= most, distance > 0.
RoundsNeeded rounds_needed(const Measurement& measured, const Wanted& wanted,
                           const StepRounds& rounds);
/// Checks whether the measured state itself meets the target `distance`, in 0 rounds.
RoundsNeeded check_distance(const Measurement& measured, double distance);

}  // namespace consim::sim
