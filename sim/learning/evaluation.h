// Evaluates the averaged model: losses, accuracies, the norm of its gradient and its sharpness.
//
// The model is evaluated with the mean of the nodes' buffers, or, for a learner with
// statistics_parts, with buffers recomputed on training data. Splits are evaluated in parts, in
// parallel, and added in order.
//
//   if (auto scores = evaluate(work, lock, {measures.mean(), …}, measures.mean_buffers())) …
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include "sim/learning/schedules/measurement.h"
#include "sim/learning/tasks/tensor_work.h"

namespace consim::sim {

// Sharpness of a minimum: the largest eigenvalue and the trace of a Hessian H, estimated from
// Hessian-vector products.
//
//   eigenvalue   Lanczos iteration from a random vector, until the residual is below 1 % of the
//                eigenvalue: 15 to 40 products. It converges much faster than power iteration, and
//                to the largest eigenvalue even if a negative one has a larger magnitude. With
//                fewer products it might stop at the second largest, if the random vector is nearly
//                orthogonal to the top eigenvector.
//   trace        mean of zᵀHz over 16 Rademacher vectors z (Hutchinson's estimator), reported with
//                its standard error. It is exact for a diagonal H.
//
// Both depend only on H, because the random vectors are fixed. Memory: a few vectors of d doubles.
// Sources: lanczos1950iteration, hutchinson1989stochastic; for neural networks, yao2020pyhessian.
//
//   const Sharpness found = sharpness([&](std::vector<double>& v) { v = hessian * v; }, d);

/// Values that were not measured are NaN.
struct Sharpness {
  double eigenvalue = kNotMeasured;  ///< largest eigenvalue
  double trace = kNotMeasured;
  double trace_error = kNotMeasured;  ///< standard error of the trace
};

/// Replaces v by H·v.
using HessianProduct = std::function<void(std::vector<double>& v)>;

/// Estimates the sharpness. Requires dimension ≥ 1. The result is NaN if a product is not finite.
Sharpness sharpness(const HessianProduct& multiply, std::int64_t dimension);

struct AveragedModel {
  const std::vector<double>& parameters;
  const std::vector<WeightedScore>&
      local_test;  ///< scores of the local models; empty if not evaluated
  const std::vector<WeightedScore>& local_test_before_mixing;  ///< their scores before mixing
  bool measure_sharpness = false;
  results::MetricRow* metrics = nullptr;  ///< receives the custom metrics, except for the step
  ModelChoice choice = {};
};

/// Evaluates the averaged model. `buffers` holds the mean of the nodes' buffers, and is overwritten
/// if the learner recomputes them. If a stop is requested first (work.is_stopped), returns nullopt
/// and leaves `buffers` unchanged. Requires the lock, and blocks.
std::optional<Evaluation> evaluate(TensorWork& work, TensorWork::Lock& lock,
                                   const AveragedModel& model, std::vector<double>& buffers);

}  // namespace consim::sim
