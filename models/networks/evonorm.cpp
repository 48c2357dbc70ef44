#include "models/networks/evonorm.h"

#include <torch/csrc/autograd/custom_function.h>

#include <cmath>
#include <numeric>

#include "models/torch/norm_loops.h"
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

// For each channel, of its group.
struct Moments {
  Numbers mean, r;  ///< r = 1 / sqrt(s² + ε)
};

Moments moments_of(const Picture& picture, const float* x) {
  Numbers sums = picture.strip_of_zeros();
  add_up(picture, x, sums);
  Moments moments{gather(picture, sums), {}};
  average_in_groups(picture, moments.mean);
  TwoSums differences{picture.strip_of_zeros(), picture.strip_of_zeros()};
  add_up(picture, x, spread(picture, moments.mean), differences);
  moments.r = gather(picture, differences.second);
  average_in_groups(picture, moments.r);
  for (float& r : moments.r) r = 1 / std::sqrt(r + static_cast<float>(kEpsilon));
  return moments;
}

Evonorm strips_of(const Picture& picture, const Moments& moments, const Layer& layer) {
  Numbers scale = moments.r;
  for (std::size_t c = 0; c < scale.size(); ++c) scale[c] *= layer.weight.data_ptr<float>()[c];
  return {spread(picture, moments.mean), spread(picture, layer.v.data_ptr<float>()),
          spread(picture, scale), spread(picture, layer.bias.data_ptr<float>())};
}

/// Adds to the gradients of γ, β and v.
void differentiate(const Picture& picture, const EvonormBackward& numbers, const Layer& layer,
                   const Layer& slopes) {
  const Moments moments = moments_of(picture, numbers.x);
  EvonormSums sums{picture.strip_of_zeros(), picture.strip_of_zeros(), picture.strip_of_zeros()};
  add_up(picture, numbers, sums);
  const Numbers of_weight = gather(picture, sums.weight), of_bias = gather(picture, sums.bias),
                of_v = gather(picture, sums.v);
  Numbers back = of_weight;
  for (std::size_t c = 0; c < back.size(); ++c) {
    const float r = moments.r[c], weight = layer.weight.data_ptr<float>()[c];
    slopes.weight.data_ptr<float>()[c] += r * of_weight[c];
    slopes.bias.data_ptr<float>()[c] += of_bias[c];
    slopes.v.data_ptr<float>()[c] += r * weight * of_v[c];
    back[c] *= weight * r * r * r;
  }
  average_in_groups(picture, back);
  differentiate(picture, numbers, strips_of(picture, moments, layer), spread(picture, back));
}

// `parameters`: γ, β and v, one row each.
Layer layer_of(const at::Tensor& parameters, std::int64_t groups) {
  return {parameters[0], parameters[1], parameters[2], groups};
}

struct Fused : torch::autograd::Function<Fused> {
  static at::Tensor forward(AutogradContext* context, const at::Tensor& x,
                            const at::Tensor& parameters, std::int64_t groups) {
    const Layer layer = layer_of(parameters, groups);
    const Picture picture{x.size(1), x.size(2) * x.size(3), groups};
    const at::Tensor inputs = side_by_side(x), sigmoid = at::empty_like(inputs),
                     y = at::empty_like(inputs);
    for (std::int64_t i = 0; i < inputs.numel(); i += picture.size()) {
      const EvonormForward numbers{inputs.data_ptr<float>() + i, sigmoid.data_ptr<float>() + i,
                                   y.data_ptr<float>() + i};
      activate(picture, numbers, strips_of(picture, moments_of(picture, numbers.x), layer));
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
    if (at::GradMode::is_enabled()) {  // the result will be differentiated too
      variable_list slopes = torch::autograd::grad({by_operators(x, layer)}, {x, parameters},
                                                   gradients, /*retain_graph=*/true,
                                                   /*create_graph=*/true);
      slopes.emplace_back();
      return slopes;
    }
    const Picture picture{x.size(1), x.size(2) * x.size(3), groups};
    const at::Tensor inputs = side_by_side(x), d = side_by_side(gradients[0]),
                     dx = at::empty_like(inputs), slopes = at::zeros_like(parameters);
    for (std::int64_t i = 0; i < inputs.numel(); i += picture.size())
      differentiate(picture,
                    {inputs.data_ptr<float>() + i, sigmoid.data_ptr<float>() + i,
                     d.data_ptr<float>() + i, dx.data_ptr<float>() + i},
                    layer, layer_of(slopes, groups));
    return {dx, slopes, {}};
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
