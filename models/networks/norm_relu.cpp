#include "models/networks/norm_relu.h"

#include <ATen/ops/batch_norm.h>
#include <ATen/ops/group_norm.h>
#include <torch/csrc/autograd/autograd.h>
#include <torch/csrc/autograd/custom_function.h>

#include <limits>

#include "models/kernels/fused_norm.h"
#include "models/torch/own_kernels.h"

namespace consim::models {
namespace {

using torch::autograd::AutogradContext;
using torch::autograd::variable_list;

constexpr double kNormEpsilon = 1e-5;

/// Options of a normalization layer.
struct NormKind {
  std::int64_t groups;  ///< number of channel groups; 0: batch norm
  bool has_relu;

  float minimum() const { return has_relu ? 0 : -std::numeric_limits<float>::infinity(); }
};

using Shortcut = c10::optional<at::Tensor>;

// Adds the shortcut and applies the ReLU, if there are any.
at::Tensor finished(at::Tensor y, const Shortcut& shortcut, const NormKind& kind) {
  if (shortcut) y += *shortcut;
  return kind.has_relu ? y.relu_() : y;
}

at::Tensor by_operators(const at::Tensor& x, const variable_list& parameters, std::int64_t groups) {
  return groups > 0
             ? at::group_norm(x.contiguous(), groups, parameters[0], parameters[1], kNormEpsilon)
             : at::batch_norm(x, parameters[0], parameters[1], {}, {}, /*training=*/true,
                              /*momentum=*/0, kNormEpsilon, /*cudnn_enabled=*/false);
}

// `parameters` has one row each for the weight and the bias.
NormLayer norm_layer(const at::Tensor& x, const at::Tensor& parameters, const NormKind& kind) {
  const float* weight = data_of(parameters);
  return {x.size(0), x.size(1),          x.size(2) * x.size(3), kind.groups,
          weight,    weight + x.size(1), kNormEpsilon,          kind.minimum()};
}

// Applies batch norm in evaluation mode, without gradients.
at::Tensor by_running_moments(const BatchNormRelu& norm, const at::Tensor& given,
                              const Shortcut& shortcut, const NormKind& kind) {
  const at::Tensor x = channels_last(given), y = at::empty_like(x),
                   added = shortcut ? channels_last(*shortcut) : at::Tensor();
  normalize(norm_layer(x, at::stack({norm.weight, norm.bias}), kind),
            {data_of(x), data_of(added), data_of(y)}, data_of(norm.running_mean),
            data_of(norm.running_var));
  return y;
}

struct NormTask {
  NormKind kind;
  at::Tensor moments;  ///< output: see fused_norm.h
};

struct FusedNormRelu : torch::autograd::Function<FusedNormRelu> {
  // `inputs` holds x, the stacked weight and bias, and optionally a shortcut.
  static at::Tensor forward(AutogradContext* context, at::TensorList inputs, const NormTask& task) {
    const auto& [kind, moments] = task;
    const bool has_shortcut = inputs.size() > 2;
    const at::Tensor &given = inputs[0], &parameters = inputs[1];
    const at::Tensor x = channels_last(given), y = at::empty_like(x),
                     added = has_shortcut ? channels_last(inputs[2]) : at::Tensor();
    normalize(norm_layer(x, parameters, kind), {data_of(x), data_of(added), data_of(y)},
              data_of(moments));
    // Without a ReLU, y isn't needed and may later be modified in place, so it isn't saved.
    context->save_for_backward({given, parameters, kind.has_relu ? y : given, moments});
    context->saved_data["groups"] = kind.groups;
    context->saved_data["has_relu"] = kind.has_relu;
    context->saved_data["has_shortcut"] = has_shortcut;
    return y;
  }

  static variable_list backward(AutogradContext* context, const variable_list& gradients) {
    const variable_list saved = context->get_saved_variables();
    const NormKind kind{context->saved_data["groups"].toInt(),
                        context->saved_data["has_relu"].toBool()};
    const bool has_shortcut = context->saved_data["has_shortcut"].toBool();
    variable_list grads = at::GradMode::is_enabled()
                              ? differentiable(saved, kind, gradients[0])
                              : differentiated(saved, kind, gradients[0], has_shortcut);
    if (!has_shortcut) grads.pop_back();
    grads.emplace_back();  // no gradient for `task`
    return grads;
  }

 private:
  // Computes the gradients with autograd, so that they can be differentiated again.
  static variable_list differentiable(const variable_list& saved, const NormKind& kind,
                                      const at::Tensor& dy) {
    const at::Tensor d = kind.has_relu ? dy * (saved[2] > 0) : dy;
    variable_list grads =
        torch::autograd::grad({by_operators(saved[0], {saved[1][0], saved[1][1]}, kind.groups)},
                              {saved[0], saved[1]}, {d},
                              /*retain_graph=*/true, /*create_graph=*/true);
    grads.push_back(d);
    return grads;
  }

  // Computes the gradients with fused loops.
  static variable_list differentiated(const variable_list& saved, const NormKind& kind,
                                      const at::Tensor& given, bool has_shortcut) {
    const at::Tensor x = channels_last(saved[0]), y = channels_last(saved[2]),
                     dy = channels_last(given), dx = at::empty_like(x),
                     d = has_shortcut ? at::empty_like(x) : dx,
                     of_parameters = at::zeros_like(saved[1]);
    differentiate(norm_layer(x, saved[1], kind),
                  {data_of(x), data_of(y), data_of(dy), kind.minimum(), data_of(d), data_of(dx)},
                  data_of(saved[3]), data_of(of_parameters));
    return {dx, of_parameters, d};
  }
};

}  // namespace

GroupNormRelu::GroupNormRelu(std::int64_t number, std::int64_t channels, bool with_relu)
    : groups(number),
      has_relu(with_relu),
      weight(register_parameter("weight", at::ones(channels))),
      bias(register_parameter("bias", at::zeros(channels))) {}

at::Tensor GroupNormRelu::forward(const at::Tensor& x) {
  const NormKind kind{groups, has_relu};
  if (needs_operators(x)) return finished(by_operators(x, {weight, bias}, groups), {}, kind);
  return FusedNormRelu::apply(at::TensorList{x, at::stack({weight, bias})},
                              NormTask{kind, at::empty({x.size(0), 2, x.size(1)}, x.options())});
}

BatchNormRelu::BatchNormRelu(std::int64_t channels, bool with_relu)
    : has_relu(with_relu),
      weight(register_parameter("weight", at::ones(channels))),
      bias(register_parameter("bias", at::zeros(channels))),
      running_mean(register_buffer("running_mean", at::zeros(channels))),
      running_var(register_buffer("running_var", at::ones(channels))),
      num_batches_tracked(register_buffer("num_batches_tracked", at::zeros({}, at::kLong))) {}

at::Tensor BatchNormRelu::forward_with(const at::Tensor& x, const Shortcut& shortcut) {
  constexpr double kMomentum = 0.1;
  const NormKind kind{0, has_relu || shortcut.has_value()};
  TORCH_CHECK(!is_training() || x.numel() > x.size(1),
              "batch norm needs more than one value per channel: use a larger batch, and no "
              "micro-batch of one sample");
  if (!needs_operators(x) && !is_training() && !at::GradMode::is_enabled())
    return by_running_moments(*this, x, shortcut, kind);
  if (needs_operators(x) || !is_training() || !at::GradMode::is_enabled()) {
    if (is_training()) num_batches_tracked += 1;  // as in PyTorch, so that its cost is included
    const at::Tensor y = at::batch_norm(x, weight, bias, running_mean, running_var, is_training(),
                                        kMomentum, kNormEpsilon, /*cudnn_enabled=*/true);
    return finished(y, shortcut, kind);
  }
  const at::Tensor moments = at::empty({2, x.size(1)}, x.options());
  variable_list inputs = {x, at::stack({weight, bias})};
  if (shortcut) inputs.push_back(*shortcut);
  const at::Tensor y = FusedNormRelu::apply(at::TensorList(inputs), NormTask{kind, moments});
  const at::NoGradGuard guard;
  const auto count = static_cast<double>(x.numel() / x.size(1));
  running_mean.mul_(1 - kMomentum).add_(moments[0], kMomentum);
  running_var.mul_(1 - kMomentum).add_(moments[1], kMomentum * count / (count - 1));
  return y;
}

}  // namespace consim::models
