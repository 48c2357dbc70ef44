#include "python/engine/cpu_kernels.h"

#include <nanobind/ndarray.h>
#include <nanobind/stl/array.h>
#include <nanobind/stl/optional.h>
#include <nanobind/stl/vector.h>

#include <algorithm>
#include <bit>
#include <limits>

#include "base/check.h"
#include "models/kernels/fused_norm.h"
#include "models/kernels/mlp_gradient.h"
#include "models/kernels/selection.h"

namespace consim::python {
namespace {

namespace nb = nanobind;
using Sizes = std::array<std::int64_t, 4>;  // N, C, H, W
using WithoutGil = nb::call_guard<nb::gil_scoped_release>;
template <std::size_t Count>
using Addresses = std::array<std::uintptr_t, Count>;
template <class T>
using Array = nb::ndarray<T, nb::c_contig, nb::device::cpu>;

template <std::size_t Count>
std::array<float*, Count> pointers(const Addresses<Count>& addresses) {
  return std::bit_cast<std::array<float*, Count>>(addresses);
}

struct ConvolutionKernel {
  static std::optional<ConvolutionKernel> find(Sizes x, Sizes y, int size, int stride,
                                               int padding) {
    const models::kernels::Layer wanted{
        {x[0], x[2], x[3], x[1]}, {y[0], y[2], y[3], y[1]}, size, stride, padding, nullptr};
    const auto* best = models::method_for(wanted);
    return best != nullptr ? std::optional(ConvolutionKernel{wanted, best}) : std::nullopt;
  }
  std::int64_t memory() const { return method->memory(layer); }
  void forward(const Addresses<4>& addresses) const {
    const auto [x, filters, y, scratch] = pointers(addresses);
    method->forward(with(filters), x, y, scratch);
  }
  void backward(const Addresses<6>& addresses) const {
    const auto [x, filters, dy, dx, of_filters, scratch] = pointers(addresses);
    method->backward(with(filters), x, {dy, dx, of_filters}, scratch);
  }
  models::kernels::Layer with(const float* filters) const {
    return {layer.x, layer.y, layer.size, layer.stride, layer.padding, filters};
  }

  models::kernels::Layer layer;
  const models::kernels::Convolution* method;
};

struct NormKernel {
  NormKernel(Sizes x, int groups, double epsilon, bool has_relu)
      : layer{x[0],        x[1],
              x[2] * x[3], groups,
              nullptr,     nullptr,
              epsilon,     has_relu ? 0 : -std::numeric_limits<float>::infinity()} {}
  // Also updates the running statistics of batch norm, if there are any.
  void forward(const Addresses<8>& addresses, float momentum) const {
    const auto [x, shortcut, y, weight, bias, moments, mean, variance] = pointers(addresses);
    normalize(with(weight, bias), {x, shortcut, y}, moments);
    const auto count = static_cast<float>(layer.images * layer.pixels);
    for (std::int64_t c = 0; c < layer.channels && mean != nullptr; ++c) {
      mean[c] = (1 - momentum) * mean[c] + momentum * moments[c];
      variance[c] = (1 - momentum) * variance[c] +
                    momentum * count / (count - 1) * moments[layer.channels + c];
    }
  }
  void backward(const Addresses<8>& addresses) const {
    const auto [x, y, dy, of_shortcut, dx, weight, moments, of_parameters] = pointers(addresses);
    std::fill_n(of_parameters, 2 * layer.channels, 0.0F);
    differentiate(with(weight, nullptr), {x, y, dy, layer.minimum, of_shortcut, dx}, moments,
                  of_parameters);
  }
  models::NormLayer with(const float* weight, const float* bias) const {
    models::NormLayer result = layer;
    result.weight = weight;
    result.bias = bias;
    return result;
  }

  models::NormLayer layer;
};

// Each factor has rows, columns and two strides.
void multiply_matrices(const Addresses<4>& addresses, Sizes a, Sizes b) {
  const auto [left, right, bias, out] = pointers(addresses);
  models::cpu_kernels().product({left, a[0], a[1], a[2], a[3]}, {right, b[0], b[1], b[2], b[3]},
                                bias, out);
}

struct MlpKernel {
  static std::optional<MlpKernel> find(const std::vector<std::int64_t>& widths, double smoothing) {
    const models::kernels::Multiply multiply = models::cpu_kernels().product;
    std::int64_t count = 0;
    for (std::size_t l = 1; l < widths.size(); ++l) {
      const std::int64_t weights = widths[l - 1] * widths[l];
      if (multiply == nullptr || weights == 0 || weights > models::kernels::kLargestFactor)
        return {};
      count += weights + widths[l];
    }
    return MlpKernel{{widths, multiply}, widths.front(), widths.back(), count, {smoothing}};
  }
  // Returns the loss, or nothing if the batch doesn't fit the model.
  std::optional<double> operator()(const Array<const float>& x,
                                   const Array<const std::int64_t>& labels,
                                   const Array<const float>& parameters, const Array<float>& out) {
    CONSIM_ASSERT(std::ssize(parameters) == dimension && std::ssize(out) == dimension, dimension);
    const std::span classes(labels.data(), labels.size());
    if (classes.empty() || std::ssize(x) != std::ssize(classes) * inputs ||
        std::ranges::min(classes) < 0 || std::ranges::max(classes) >= outputs)
      return {};
    const nb::gil_scoped_release others;
    return gradient({{x.data(), x.size()}, classes, loss}, parameters.data(), out.data());
  }

  models::MlpGradient gradient;
  std::int64_t inputs, outputs, dimension;
  models::CrossEntropy loss;
};

}  // namespace

BuiltInMlp::BuiltInMlp(nb::handle kernel, const models::Dataset& data,
                       const models::NetworkLearnerConfig& config)
    : config_(config),
      assembler_(data.train, data.statistics),
      gradient_(nb::cast<const MlpKernel&>(kernel).gradient),
      loss_(nb::cast<const MlpKernel&>(kernel).loss),
      width_(static_cast<std::size_t>(models::count_of(data.shape().input))) {}

double BuiltInMlp::operator()(sim::BatchPlace place, std::span<const std::int64_t> samples,
                              sim::ConstRow parameters, sim::Row gradient) {
  inputs_.resize(samples.size() * width_);
  classes_.resize(samples.size());
  assembler_.inputs(samples, inputs_);
  assembler_.targets(samples, classes_);
  if (config_.augmentation) assembler_.augment({}, config_.seed, place, inputs_);
  return gradient_({inputs_, classes_, loss_}, parameters.as<float>().data(),
                   gradient.as<float>().data());
}

void bind_kernels(nb::module_& module) {
  using namespace nb::literals;
  module.attr("largest_factor") =
      models::cpu_kernels().product ? models::kernels::kLargestFactor : 0;
  module.def("multiply", &multiply_matrices, "addresses"_a, "left"_a, "right"_a, WithoutGil());
  nb::class_<ConvolutionKernel>(module, "ConvolutionKernel")
      .def_static("find", &ConvolutionKernel::find, "x"_a, "y"_a, "size"_a, "stride"_a, "padding"_a)
      .def_prop_ro("memory", &ConvolutionKernel::memory)
      .def("forward", &ConvolutionKernel::forward, "addresses"_a, WithoutGil())
      .def("backward", &ConvolutionKernel::backward, "addresses"_a, WithoutGil());
  nb::class_<NormKernel>(module, "NormKernel")
      .def(nb::init<Sizes, int, double, bool>(), "x"_a, "groups"_a, "epsilon"_a, "has_relu"_a)
      .def("forward", &NormKernel::forward, "addresses"_a, "momentum"_a, WithoutGil())
      .def("backward", &NormKernel::backward, "addresses"_a, WithoutGil());
  nb::class_<MlpKernel>(module, "MlpKernel")
      .def_static("find", &MlpKernel::find, "widths"_a, "label_smoothing"_a)
      .def("__call__", &MlpKernel::operator(), "inputs"_a, "labels"_a, "parameters"_a,
           "gradient"_a);
}

}  // namespace consim::python
