// A quadratic objective for each node, with closed-form gradients. It serves to check theory and to
// simulate very many nodes.
//
//   f_i(x) = ½ Σ_j h_j (x_j − b_ij)²
//   gradient: h_j (x_j − b_ij) + ξ_ij, with ξ_ij ~ N(0, s²) drawn independently at each step
//   f(x) = (1/n) Σ_i f_i(x) = ½ Σ_j h_j x_j² + ½ Σ_j h_j (1/n) Σ_i b_ij², as Σ_i b_ij = 0
//
// Requirements: n ≥ 1, d ≥ 1, h_j finite, s, heterogeneity, initial ≥ 0 and finite, steps_per_epoch
// ≥ 1, n·d ≤ 2^32. h_j may be 0 (a flat direction) or negative (a saddle); the caller is
// responsible for stability.
//
// Everything is computed in double precision. The reported loss is f_i(x), without noise. The b_ij
// are drawn from N(0, heterogeneity²) and then centered over the nodes without rescaling, so that
// Σ_i b_ij = 0 up to rounding. Each coordinate of a node's initial point is drawn independently
// from N(0, initial²). All draws depend only on (seed, node, step).
//
// The training split is evaluated as a single sample with loss f(x) and `correct` = NaN; there is
// no test split. The evaluated gradient is the exact gradient of f, h_j x_j. A stochastic gradient
// is treated as the mean of two half-batch gradients; the first is h_j (x_j − b_ij) + ξ_ij + ζ_ij,
// with ζ_ij ~ N(0, s²).
//
// Complexity: O(d) per gradient, less than 1.5 µs for d = 64. Storing b takes n·d numbers unless
// heterogeneity is 0.
//
//   Quadratic learner({.seed = 1, .nodes = 32, .dimension = 64, .curvature = {1.0}, .noise = 1.0});
//   auto worker = learner.make_worker();
//   worker->loss_and_gradient({.node = 3, .step = 7}, x, buffers, gradient);
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "base/description/forward.h"
#include "base/errors.h"
#include "sim/learning/learner/learner.h"

namespace consim::models {

struct QuadraticConfig {
  std::uint64_t seed = 1;
  int nodes = 1;
  std::int64_t dimension = 1;             ///< d
  std::vector<double> curvature = {1.0};  ///< h_j: one value for all coordinates, or d values
  double noise = 0;                       ///< s: standard deviation of the gradient noise
  double heterogeneity = 0;               ///< standard deviation of b_ij before centering
  double initial = 0;                     ///< standard deviation of the initial parameters
  std::int64_t steps_per_epoch = 1;       ///< number of local steps that count as an epoch
  bool operator==(const QuadraticConfig&) const = default;
  /// Returns the scenario keys. `seed` and `nodes` aren't among them, since the run sets both.
  static description::Part<QuadraticConfig> part();
};

/// Returns all problems of the configuration. Keys are scenario keys without the table name.
std::vector<base::Problem> check(const QuadraticConfig& config);

class Quadratic final : public sim::Learner {
 public:
  /// Throws InputError with all problems of `check`.
  explicit Quadratic(QuadraticConfig config);

  const QuadraticConfig& config() const { return config_; }
  /// Returns the d curvatures h_j.
  std::span<const double> curvature() const { return curvature_; }
  /// Returns b_i, the d coordinates of the node's minimizer.
  std::span<const double> minimum(sim::NodeId node) const;
  /// Returns f(x).
  double global_loss(std::span<const double> x) const;

  const sim::ParameterLayout& layout() const override { return layout_; }
  int nodes() const override { return config_.nodes; }
  std::int64_t steps_per_epoch() const override { return config_.steps_per_epoch; }
  std::int64_t batch_size() const override { return 1; }
  double half_batch_share() const override { return 0.5; }
  void initial_point(sim::NodeId node, sim::Row parameters, sim::Row buffers) const override;
  std::int64_t evaluation_parts(sim::Split split) const override;
  std::int64_t gradient_parts() const override { return 1; }
  sim::StepWork work() const override;
  /// The learner must outlive the returned worker.
  std::unique_ptr<sim::LearnerWorker> make_worker() const override;
  std::span<const double> optimum(sim::NodeId node) const override { return minimum(node); }

 private:
  void draw_minima();

  QuadraticConfig config_;
  sim::ParameterLayout layout_;
  std::vector<double> curvature_;
  std::vector<double> minima_;  // n × d, or one row of zeros shared by all nodes
  double loss_at_mean_ = 0;     // ½ Σ_j h_j (1/n) Σ_i b_ij²
};

}  // namespace consim::models
