#include "models/networks/evonorm.h"

#include <torch/csrc/autograd/autograd.h>
#include <torch/csrc/autograd/custom_function.h>

#include <cmath>
#include <numeric>

#include "models/kernels/norm_loops.h"
#include "models/torch/own_kernels.h"

namespace consim::models {
namespace {

using torch::autograd::AutogradContext;
using torch::autograd::variable_list;

constexpr double kEpsilon = 1e-5;

struct Layer {
  at::Tensor weight, bias, v;
  std::int64_t groups;
};

at::Tensor by_operators(const at::Tensor& x, const Layer& layer) {
  const auto in_groups = [&](const at::Tensor& y) {
    return y.reshape({x.size(0), layer.groups, -1});
  };
  const auto each = [](const at::Tensor& numbers) { return numbers.view({-1, 1, 1}); };
  const at::Tensor variance = in_groups(x).var(2, /*unbiased=*/false, /*keepdim=*/true);
  const at::Tensor swish = in_groups(x * at::sigmoid(each(layer.v) * x));
  const at::Tensor normalised = (swish * at::rsqrt(variance + kEpsilon)).reshape(x.sizes());
  return normalised * each(layer.weight) + each(layer.bias);
}

// Statistics of each channel's group, stored per channel.
struct Moments {
  Numbers mean, r;  ///< r = 1 / sqrt(s² + ε)
};

Moments moments_of(const FeatureMap& image, const float* x) {
  Numbers sums = image.strip_of_zeros();
  add_up(image, x, sums);
  Moments moments{gather(image, sums), {}};
  average_in_groups(image, moments.mean);
  TwoSums differences{image.strip_of_zeros(), image.strip_of_zeros()};
  add_up(image, x, spread(image, moments.mean), differences);
  moments.r = gather(image, differences.second);
  average_in_groups(image, moments.r);
  for (float& r : moments.r) r = 1 / std::sqrt(r + static_cast<float>(kEpsilon));
  return moments;
}

Evonorm strips_of(const FeatureMap& image, const Moments& moments, const Layer& layer) {
  Numbers scale = moments.r;
  for (std::size_t c = 0; c < scale.size(); ++c) scale[c] *= layer.weight.data_ptr<float>()[c];
  return {spread(image, moments.mean), spread(image, layer.v.data_ptr<float>()),
          spread(image, scale), spread(image, layer.bias.data_ptr<float>())};
}

/// Computes dx for one image, and accumulates the gradients of γ, β and v.
void differentiate(const FeatureMap& image, const EvonormBackward& numbers, const Layer& layer,
                   const Layer& grads) {
  const Moments moments = moments_of(image, numbers.x);
  EvonormSums sums{image.strip_of_zeros(), image.strip_of_zeros(), image.strip_of_zeros()};
  add_up(image, numbers, sums);
  const Numbers of_weight = gather(image, sums.weight), of_bias = gather(image, sums.bias),
                of_v = gather(image, sums.v);
  Numbers back = of_weight;
  for (std::size_t c = 0; c < back.size(); ++c) {
    const float r = moments.r[c], weight = layer.weight.data_ptr<float>()[c];
    grads.weight.data_ptr<float>()[c] += r * of_weight[c];
    grads.bias.data_ptr<float>()[c] += of_bias[c];
    grads.v.data_ptr<float>()[c] += r * weight * of_v[c];
    back[c] *= weight * r * r * r;
  }
  average_in_groups(image, back);
  differentiate(image, numbers, strips_of(image, moments, layer), spread(image, back));
}

// `parameters` has one row each for γ, β and v.
Layer layer_of(const at::Tensor& parameters, std::int64_t groups) {
  return {parameters[0], parameters[1], parameters[2], groups};
}

struct Fused : torch::autograd::Function<Fused> {
  static at::Tensor forward(AutogradContext* context, const at::Tensor& x,
                            const at::Tensor& parameters, std::int64_t groups) {
    const Layer layer = layer_of(parameters, groups);
    const FeatureMap image{x.size(1), x.size(2) * x.size(3), groups};
    const at::Tensor inputs = channels_last(x), sigmoid = at::empty_like(inputs),
                     y = at::empty_like(inputs);
    for (std::int64_t i = 0; i < inputs.numel(); i += image.size()) {
      const EvonormForward numbers{inputs.data_ptr<float>() + i, sigmoid.data_ptr<float>() + i,
                                   y.data_ptr<float>() + i};
      activate(image, numbers, strips_of(image, moments_of(image, numbers.x), layer));
    }
    context->save_for_backward({x, parameters, sigmoid});
    context->saved_data["groups"] = groups;
    return y;
  }

  static variable_list backward(AutogradContext* context, const variable_list& gradients) {
    const variable_list saved = context->get_saved_variables();
    const at::Tensor &x = saved[0], &parameters = saved[1], &sigmoid = saved[2];
    const std::int64_t groups = context->saved_data["groups"].toInt();
    const Layer layer = layer_of(parameters, groups);
    if (at::GradMode::is_enabled()) {  // double backward
      variable_list grads = torch::autograd::grad({by_operators(x, layer)}, {x, parameters},
                                                  gradients, /*retain_graph=*/true,
                                                  /*create_graph=*/true);
      grads.emplace_back();
      return grads;
    }
    const FeatureMap image{x.size(1), x.size(2) * x.size(3), groups};
    const at::Tensor inputs = channels_last(x), d = channels_last(gradients[0]),
                     dx = at::empty_like(inputs), grads = at::zeros_like(parameters);
    for (std::int64_t i = 0; i < inputs.numel(); i += image.size())
      differentiate(image,
                    {inputs.data_ptr<float>() + i, sigmoid.data_ptr<float>() + i,
                     d.data_ptr<float>() + i, dx.data_ptr<float>() + i},
                    layer, layer_of(grads, groups));
    return {dx, grads, {}};
  }
};

}  // namespace

EvonormS0::EvonormS0(std::int64_t channels) : groups(std::gcd(channels, std::int64_t{8})) {
  weight = register_parameter("weight", at::ones(channels));
  bias = register_parameter("bias", at::zeros(channels));
  v = register_parameter("v", at::ones(channels));
}

at::Tensor EvonormS0::forward(const at::Tensor& x) {
  if (needs_operators(x)) return by_operators(x, {weight, bias, v, groups});
  return Fused::apply(x, at::stack({weight, bias, v}), groups);
}

}  // namespace consim::models
