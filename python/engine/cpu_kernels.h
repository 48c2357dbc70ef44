// The kernels of models/kernels, for python/consim/_gradients/kernels.py.
#pragma once

#include <nanobind/nanobind.h>

#include <span>
#include <vector>

#include "models/batch_assembly.h"
#include "models/kernels/mlp_gradient.h"
#include "models/network_learner.h"

namespace consim::python {

/// Computes gradients of the built-in MLP on a built-in dataset, without the GIL.
class BuiltInMlp {
 public:
  /// `kernel` is the model's MlpKernel. Requires the GIL, and keeps references to the rest.
  BuiltInMlp(nanobind::handle kernel, const models::Dataset& data,
             const models::NetworkLearnerConfig& config);
  /// Returns the mean loss.
  double operator()(sim::BatchPlace place, std::span<const std::int64_t> samples,
                    sim::ConstRow parameters, sim::Row gradient);

 private:
  const models::NetworkLearnerConfig& config_;
  models::BatchAssembler assembler_;
  models::MlpGradient gradient_;
  models::CrossEntropy loss_;
  std::size_t width_;
  std::vector<float> inputs_;
  std::vector<std::int64_t> classes_;
};

/// Defines ConvolutionKernel, NormKernel, multiply and MlpKernel. The first three take the
/// addresses of float32 tensors, or 0 for none, whose sizes and layout the caller must have
/// checked.
void bind_kernels(nanobind::module_& module);

}  // namespace consim::python
