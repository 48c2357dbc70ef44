// The kernels of models/kernels, for python/consim/_gradients/kernels.py.
#pragma once

#include <nanobind/nanobind.h>

#include <functional>
#include <optional>
#include <span>
#include <vector>

#include "models/batch_assembly.h"
#include "models/kernels/mlp_gradient.h"
#include "models/network_learner.h"

namespace consim::python {

/// Computes gradients of a plain MLP on samples in memory, without the GIL.
class MlpWithData {
 public:
  /// Reads a built-in dataset. `kernel` is the model's MlpKernel. Requires the GIL, and keeps
  /// references to the rest.
  MlpWithData(nanobind::handle kernel, const models::Dataset& data,
              const models::NetworkLearnerConfig& config);
  /// Reads the arrays of a PlainMlp (python/consim/_gradients/plain_mlp.py). Requires the GIL.
  MlpWithData(nanobind::handle kernel, nanobind::handle arrays);
  /// Returns the mean loss, or nullopt if a label is no class of the model.
  std::optional<double> operator()(sim::BatchPlace place, std::span<const std::int64_t> samples,
                                   sim::ConstRow parameters, sim::Row gradient);

 private:
  using Read = std::function<void(sim::BatchPlace, std::span<const std::int64_t> samples,
                                  std::span<float> inputs, std::span<std::int64_t> classes)>;
  MlpWithData(Read read, nanobind::handle kernel);

  Read read_;
  models::MlpGradient gradient_;
  models::CrossEntropy loss_;
  std::int64_t width_, outputs_;
  std::vector<float> inputs_;
  std::vector<std::int64_t> classes_;
};

/// Defines ConvolutionKernel, NormKernel, multiply and MlpKernel. The first three take the
/// addresses of float32 tensors, or 0 for none, whose sizes and layout the caller must have
/// checked.
void bind_kernels(nanobind::module_& module);

}  // namespace consim::python
