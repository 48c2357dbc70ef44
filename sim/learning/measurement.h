// What is measured of the nodes: after each logical step, in evaluations, and for decisions.
//
// A Measurement is the operand of a control decision: what is known of all nodes' parameters at an
// instant.
//
//   G = X_c X_cᵀ,  X_c = X − 1x̄ᵀ      (n × n, in double: the Gram matrix of the centred rows)
//
// All consensus distances follow from it: Ξ² = tr G / n, and for any P whose rows sum to 1 that of
// P X is tr((I − J) P G Pᵀ (I − J)) / n. So a decision needs one pass over the state, however many
// rounds it looks ahead.
//
//   Measurement now = swarm.measure_all(step, versions);
//   now.gram[i * now.nodes + j];
#pragma once

#include <cstddef>
#include <limits>
#include <vector>

#include "sim/learning/column_kernels.h"
#include "sim/learning/learner.h"
#include "sim/results/rows.h"

namespace consim::sim {

// The critical consensus distance Γ_t: decentralized SGD keeps the rate of centralized SGD while
// Ξ_t <= Γ_t. It depends on the noise of the gradients, the smoothness of the loss and the gradient
// where training is, not on the topology:
//
//   Γ_t² = η σ² / ((1 − μ) L n) + ‖∇f(x̄_t)‖² / (8 L²)
//
// estimated in probed steps, with g_i node i's mini-batch gradient and ḡ their mean:
//
//   σ²          the noise within one node: ‖g′ − g‖² s/(1 − s), where g is the gradient of a node's
//               mini-batch, g′ that of its first half, and s the share of the samples in that half.
//               The nodes take turns. Both gradients use the batch-norm statistics of the whole
//               mini-batch. If a mini-batch has one sample, S takes the place of σ².
//   S           Σ_i ‖g_i − ḡ‖² / (n − 1). Its mean is σ² + D, D the variance of the nodes' exact
//               gradients: Σ_i ‖∇f_i(x_i) − mean‖² / (n − 1), at most L²Ξ² n/(n − 1) for iid data
//   ‖∇f(x̄)‖²    ‖ḡ‖² − σ²/n, which can be less than 0 by chance
//   L           ‖g″ − g‖ / ‖x″ − x‖, where g and g″ are gradients of one mini-batch at the start x
//               and the end x″ of a node's local step; at most L
//
// each averaged over probed steps, v ← decay v + (1 − decay) (this step's), from the first step
// that has one; what is below 0 then counts as 0.
//
//   CriticalDistance critical(0.9);
//   critical.add({.variance = s, .mean_square = g, .probe = {.secant = l, .noise = v}}, n);
//   critical.distance({.reach = 0.1 / (1 - 0.9), .nodes = n});
//
// Errors: where the nodes' own noise differs, the average follows whose turn it is. With d
// independent coordinates of equal variance and an average over m = (1 + decay)/(1 −
// decay) probes' worth, a relative standard deviation of sqrt(2/(d m)) for σ², of
// sqrt(2/((n − 1) d m)) for S. NaN until all three have been seen. Source: kong2021consensus.
// Complexity: O(1).

/// Stands for what isn't measured.
inline constexpr double kNotMeasured = std::numeric_limits<double>::quiet_NaN();

/// What one node's further gradients tell; NaN where they don't.
struct Probe {
  double secant = kNotMeasured;  ///< ‖g″ − g‖ / ‖x″ − x‖
  double noise = kNotMeasured;   ///< ‖g′ − g‖² s/(1 − s)
};

/// What the gradients of one step tell; NaN where they don't.
struct GradientSpread {
  double variance = kNotMeasured;     ///< S
  double mean_square = kNotMeasured;  ///< ‖ḡ‖²
  Probe probe = {};

  /// σ² of this step.
  double noise() const { return probe.noise >= 0 ? probe.noise : variance; }
};

class CriticalDistance {
 public:
  struct Setting {
    double reach = 0;  ///< η/(1 − μ)
    int nodes = 1;
  };

  /// Requires decay in [0, 1).
  explicit CriticalDistance(double decay = 0.9) : decay_(decay) {}

  void add(const GradientSpread& step, int nodes);
  /// σ².
  double noise_variance() const { return noise_; }
  /// S.
  double gradient_variance() const { return variance_; }
  double smoothness() const { return smoothness_; }
  /// Γ.
  double distance(const Setting& setting) const;

  template <class Archive>
  void persist(Archive& archive) {
    archive(decay_, noise_, variance_, mean_square_, smoothness_);
  }

 private:
  double decay_;
  double noise_ = kNotMeasured;
  double variance_ = kNotMeasured;
  double mean_square_ = kNotMeasured;  ///< of ∇f(x̄)
  double smoothness_ = kNotMeasured;
};

struct Measurement {
  std::size_t nodes = 0;
  std::vector<double> gram;  ///< n², row by row; symmetric
  double mean_norm = 0;      ///< ‖x̄‖₂
  /// φ = sqrt((1/n) Σ ‖g_i‖²) of the gradients that this step's local updates were made with; NaN
  /// if they aren't all there, or aren't measured (Swarm::Config::gradients).
  double local_gradient_norm = 0;
  /// Of this step's gradients, where they are all there and measured (Swarm::Config::gradients).
  GradientSpread gradients = {};
  CriticalDistance::Setting setting = {};  ///< of this step
  double rounding = 0;                     ///< of the parameters' numbers: 2⁻²⁴ or 2⁻⁵³
};

/// The columns of /steps that the Swarm measures, when a step's tensor work is done. What wasn't
/// measured is NaN. The recorder sets the other columns.
struct StepMeasurement : results::StepRow {
  bool has_loss = true;  ///< false: nobody who is measured has computed a gradient
  GradientSpread gradients = {};
};

/// The nodes one by one, and the layers one by one, in an evaluated step; NaN where it wasn't
/// measured. Empty in other steps.
struct Spread {
  std::vector<double> layer_distance;       ///< Ξ_l
  std::vector<double> theta;                ///< θ_i
  std::vector<double> distance;             ///< δ_i
  std::vector<double> local_test_accuracy;  ///< of the nodes' own models
  std::vector<double> local_test_accuracy_before_mixing;
  template <class Archive>
  void persist(Archive& archive) {
    archive(layer_distance, theta, distance, local_test_accuracy,
            local_test_accuracy_before_mixing);
  }
};

/// The columns of /evaluations that are measured of the averaged model. The recorder sets the
/// others.
using Evaluation = results::EvaluationRow;

// What tasks of measuring and evaluation write into while they are under way.

/// The averaged model in the learner's number type, and the scores of its parts.
struct EvaluationState {
  std::vector<std::byte> parameters;
  std::vector<std::byte> buffers;
  std::vector<std::vector<std::byte>> statistics = {};  ///< of each part, if there are any
  std::vector<WeightedScore> train = {};
  std::vector<WeightedScore> test = {};
  std::vector<std::vector<std::byte>> gradients = {};  ///< of some parts of the gradient sample
  std::vector<std::byte> direction = {};  ///< there: products with the Hessian, not gradients
  std::vector<std::int64_t> gradient_samples = {};  ///< in these parts

  std::vector<WeightedScore>& scores(Split split) { return split == Split::kTrain ? train : test; }
};

/// A Gram matrix under way: its parts, each of its own columns and with n² + 1 numbers of its own,
/// the last of which is Σ_c x̄_c².
struct GramState {
  std::vector<const std::byte*> rows;
  std::vector<ColumnRange> columns;
  std::vector<std::vector<double>> parts;
};

}  // namespace consim::sim
