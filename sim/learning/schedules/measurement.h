// Metrics of the nodes: per logical step, in evaluations, and as input to an algorithm's decisions.
//
// A Measurement summarizes the parameters of all nodes at one instant, for a control decision.
//
//   G = X_c X_cᵀ,  X_c = X − 1x̄ᵀ      (n × n, in double: the Gram matrix of the centered rows)
//
// All consensus distances follow from G. Ξ² = tr G / n, and for any P whose rows sum to 1, the
// squared consensus distance of P X is tr((I − J) P G Pᵀ (I − J)) / n. A decision therefore needs
// only one pass over the parameters, however many rounds it looks ahead.
//
//   Measurement now = swarm.measure_all(step, versions);
//   now.gram[i * now.nodes + j];
#pragma once

#include <cstddef>
#include <limits>
#include <vector>

#include "sim/learning/learner/learner.h"
#include "sim/learning/operations/column_kernels.h"
#include "sim/results/rows.h"

namespace consim::sim {

// The critical consensus distance Γ_t: decentralized SGD converges at the rate of centralized SGD
// as long as Ξ_t <= Γ_t. It depends on the gradient noise, the smoothness of the loss and the
// current gradient, but not on the topology:
//
//   Γ_t² = η σ² / ((1 − μ) L n) + ‖∇f(x̄_t)‖² / (8 L²)
//
// The terms are estimated in probed steps, from the nodes' mini-batch gradients g_i and their mean
// ḡ:
//
//   σ²          the noise within one node: ‖g′ − g‖² s/(1 − s), where g is the gradient of a node's
//               mini-batch, g′ the gradient of its first half, and s that half's share of samples.
//               The nodes take turns. Both gradients use the batch-norm statistics of the whole
//               mini-batch. With a batch size of 1, S is used instead of σ².
//   S           Σ_i ‖g_i − ḡ‖² / (n − 1). Its mean is σ² + D, where D is the variance of the exact
//               gradients: Σ_i ‖∇f_i(x_i) − mean‖² / (n − 1), at most L²Ξ² n/(n − 1) for IID data
//   ‖∇f(x̄)‖²    ‖ḡ‖² − σ²/n, which can be negative by chance
//   L           ‖g″ − g‖ / ‖x″ − x‖, where g and g″ are gradients of one mini-batch at the start x
//               and the end x″ of a node's local step; a lower bound on the true L
//
// Each is smoothed by an exponential moving average over probed steps, v ← decay·v + (1 −
// decay)·(new value), initialized with its first value. A negative average counts as 0.
//
//   CriticalDistance critical(0.9);
//   critical.add({.variance = s, .mean_square = g, .probe = {.secant = l, .noise = v}}, n);
//   critical.distance({.reach = 0.1 / (1 - 0.9), .nodes = n});
//
// Accuracy: if the noise differs between nodes, the average fluctuates with the node being probed.
// With d independent coordinates of equal variance, and m = (1 + decay)/(1 − decay) effective
// probes, the relative standard deviation is sqrt(2/(d m)) for σ² and sqrt(2/((n − 1) d m)) for S.
// Γ is NaN until σ², ‖∇f‖² and L all have an estimate.
//
// Source: kong2021consensus. Complexity: O(1).

/// Placeholder for a value that was not measured.
inline constexpr double kNotMeasured = std::numeric_limits<double>::quiet_NaN();

/// Estimates from one node's extra gradients; NaN if unavailable.
struct Probe {
  double secant = kNotMeasured;  ///< ‖g″ − g‖ / ‖x″ − x‖
  double noise = kNotMeasured;   ///< ‖g′ − g‖² s/(1 − s)
};

/// Statistics of the nodes' gradients in one step; NaN if unavailable.
struct GradientSpread {
  double variance = kNotMeasured;     ///< S
  double mean_square = kNotMeasured;  ///< ‖ḡ‖²
  Probe probe = {};

  /// Returns this step's estimate of σ².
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
  /// Returns the estimate of σ².
  double noise_variance() const { return noise_; }
  /// Returns the estimate of S.
  double gradient_variance() const { return variance_; }
  double smoothness() const { return smoothness_; }
  /// Returns Γ.
  double distance(const Setting& setting) const;

  template <class Archive>
  void persist(Archive& archive) {
    archive(decay_, noise_, variance_, mean_square_, smoothness_);
  }

 private:
  double decay_;
  double noise_ = kNotMeasured;
  double variance_ = kNotMeasured;
  double mean_square_ = kNotMeasured;  ///< estimate of ‖∇f(x̄)‖²
  double smoothness_ = kNotMeasured;
};

struct Measurement {
  std::size_t nodes = 0;
  std::vector<double> gram;  ///< n × n, row-major, symmetric
  double mean_norm = 0;      ///< ‖x̄‖₂
  /// φ = sqrt((1/n) Σ ‖g_i‖²) over the gradients of this step's local updates. It is valid only if
  /// all of them are available and measured (Swarm::Config::gradients).
  double local_gradient_norm = 0;
  /// Statistics of this step's gradients, if all are available and measured
  /// (Swarm::Config::gradients).
  GradientSpread gradients = {};
  CriticalDistance::Setting setting = {};  ///< effective step size and node count of this step
  double rounding = 0;                     ///< unit roundoff of the parameters: 2⁻²⁴ or 2⁻⁵³
};

/// The columns of /steps that the Swarm fills in once a step's tensor work has finished. Values
/// that were not measured are NaN. The recorder sets the other columns.
struct StepMeasurement : results::StepRow {
  bool has_loss = true;                     ///< false if no measured node computed a gradient
  std::vector<base::NodeId> diverged = {};  ///< the nodes whose loss isn't finite, ascending
  GradientSpread gradients = {};
};

/// Per-node and per-layer metrics of an evaluation step (see moments.h); NaN if not measured. Empty
/// in other steps.
struct Spread {
  std::vector<double> layer_distance;       ///< Ξ_l
  std::vector<double> theta;                ///< θ_i
  std::vector<double> distance;             ///< δ_i
  std::vector<double> local_test_accuracy;  ///< accuracy of each local model
  std::vector<double> local_test_accuracy_before_mixing;
  template <class Archive>
  void persist(Archive& archive) {
    archive(layer_distance, theta, distance, local_test_accuracy,
            local_test_accuracy_before_mixing);
  }
};

/// The columns of /evaluations that are measured on the averaged model. The recorder sets the other
/// columns.
using Evaluation = results::EvaluationRow;

// Intermediate state that measurement and evaluation tasks write to.

/// The averaged model in the learner's dtype, and its scores on each part of the splits.
struct EvaluationState {
  std::vector<std::byte> buffers;
  Row parameters = {};
  std::vector<std::vector<std::byte>> statistics = {};  ///< recomputed buffers, by part
  std::vector<WeightedScore> train = {};
  std::vector<WeightedScore> test = {};
  /// Gradients of several parts of the gradient sample.
  std::vector<Row> gradients = {};
  std::vector<std::byte> direction = {};  ///< if set, Hessian-vector products replace gradients
  std::vector<std::int64_t> gradient_samples = {};  ///< sample count for each of `gradients`
  ModelChoice choice = {};

  std::vector<WeightedScore>& scores(Split split) { return split == Split::kTrain ? train : test; }
};

/// A Gram matrix being computed. Each part covers a range of columns and has its own n² + 1
/// outputs, the last of which is Σ_c x̄_c².
struct GramState {
  std::vector<const std::byte*> rows;
  std::vector<ColumnRange> columns;
  std::vector<std::vector<double>> parts;
};

}  // namespace consim::sim
