#include "models/networks/norm_relu.h"

#include <ATen/ops/batch_norm.h>
#include <ATen/ops/group_norm.h>
#include <torch/csrc/autograd/autograd.h>
#include <torch/csrc/autograd/custom_function.h>

#include <cmath>
#include <limits>

#include "models/torch/norm_loops.h"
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

// The images that are normalized together: one for group norm, the whole batch for batch norm.
struct Set {
  Set(const at::Tensor& x, std::int64_t groups)
      : image{x.size(1), x.size(2) * x.size(3), groups > 0 ? groups : x.size(1)},
        count(groups > 0 ? 1 : x.size(0)) {}

  FeatureMap all() const { return {image.channels, image.pixels * count, image.groups}; }
  std::int64_t size() const { return all().size(); }
  // Calls `add_up_one` for each image and returns the per-channel totals.
  template <class AddUp>
  TwoSums add_up_all(const AddUp& add_up_one) const {
    TwoSums sums{Numbers(static_cast<std::size_t>(image.channels)),
                 Numbers(static_cast<std::size_t>(image.channels))};
    for (std::int64_t i = 0; i < size(); i += image.size()) {
      TwoSums strips{image.strip_of_zeros(), image.strip_of_zeros()};
      add_up_one(i, strips);
      const auto add = [&](const Numbers& strip, Numbers& to) {
        const Numbers channels = gather(image, strip);
        for (std::size_t c = 0; c < to.size(); ++c) to[c] += channels[c];
      };
      add(strips.first, sums.first);
      add(strips.second, sums.second);
    }
    return sums;
  }

  FeatureMap image;
  std::int64_t count;
};

// Per-channel mean and variance.
struct SetMoments {
  Numbers mean, variance;
};

// Sums are shifted by the first image's mean, to avoid cancellation in the variance.
SetMoments moments_of(const Set& set, const float* x) {
  Numbers strip = set.image.strip_of_zeros();
  add_up(set.image, x, strip);
  Numbers mean = gather(set.image, strip);
  average_in_groups(set.image, mean);
  const Numbers point = spread(set.image, mean);
  auto [sums, squares] =
      set.add_up_all([&](std::int64_t i, TwoSums& to) { add_up(set.image, x + i, point, to); });
  average_in_groups(set.all(), sums);
  average_in_groups(set.all(), squares);
  for (std::size_t c = 0; c < mean.size(); ++c) {
    mean[c] += sums[c];
    squares[c] -= sums[c] * sums[c];
  }
  return {std::move(mean), std::move(squares)};
}

double inverse_std(double variance) { return 1 / std::sqrt(variance + kNormEpsilon); }

// `parameters` has one row each for the weight and the bias.
Scaling scaling_of(const FeatureMap& image, const SetMoments& moments, const at::Tensor& parameters,
                   const NormKind& kind) {
  const float *weights = parameters.data_ptr<float>(), *biases = weights + image.channels;
  Numbers factor = moments.variance, offset = moments.mean;
  for (std::size_t c = 0; c < factor.size(); ++c) {
    const double by = weights[c] * inverse_std(moments.variance[c]);
    factor[c] = static_cast<float>(by);
    offset[c] = static_cast<float>(biases[c] - by * moments.mean[c]);
  }
  return {spread(image, factor), spread(image, offset), kind.minimum()};
}

// Applies batch norm in evaluation mode, without gradients.
at::Tensor by_running_moments(const BatchNormRelu& norm, const at::Tensor& given,
                              const Shortcut& shortcut, const NormKind& kind) {
  const auto numbers = [](const at::Tensor& row) {
    return Numbers(data_of(row), data_of(row) + row.numel());
  };
  const at::Tensor x = channels_last(given), y = at::empty_like(x),
                   added = shortcut ? channels_last(*shortcut) : at::Tensor();
  const FeatureMap all = Set(x, 0).all();
  const Numbers mean = numbers(norm.running_mean), variance = numbers(norm.running_var);
  scale(all, {data_of(x), data_of(added), data_of(y)},
        scaling_of(all, {mean, variance}, at::stack({norm.weight, norm.bias}), kind));
  return y;
}

struct NormTask {
  NormKind kind;
  at::Tensor moments;  ///< output: a row of means and a row of variances for each Set
};

struct FusedNormRelu : torch::autograd::Function<FusedNormRelu> {
  // `inputs` holds x, the stacked weight and bias, and optionally a shortcut.
  static at::Tensor forward(AutogradContext* context, at::TensorList inputs, const NormTask& task) {
    const auto& [kind, moments] = task;
    const bool has_shortcut = inputs.size() > 2;
    const at::Tensor &given = inputs[0], &parameters = inputs[1];
    const at::Tensor x = channels_last(given), y = at::empty_like(x),
                     added = has_shortcut ? channels_last(inputs[2]) : at::Tensor();
    const Set set(x, kind.groups);
    float* row = moments.data_ptr<float>();
    for (std::int64_t i = 0; i < x.numel(); i += set.size()) {
      const SetMoments found = moments_of(set, x.data_ptr<float>() + i);
      const Scaling scaling = scaling_of(set.image, found, parameters, kind);
      scale(set.all(),
            {x.data_ptr<float>() + i, has_shortcut ? added.data_ptr<float>() + i : nullptr,
             y.data_ptr<float>() + i},
            scaling);
      row = std::ranges::copy(found.mean, row).out;
      row = std::ranges::copy(found.variance, row).out;
    }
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

  // Computes the gradients with fused loops. With d the gradient before the ReLU, r = 1 /
  // sqrt(variance + ε), and means over a Set:
  //   dx = r (γ d − mean(γ d) − r² (x − x̄) mean(γ d (x − x̄)))
  static variable_list differentiated(const variable_list& saved, const NormKind& kind,
                                      const at::Tensor& given, bool has_shortcut) {
    const at::Tensor x = channels_last(saved[0]), y = channels_last(saved[2]),
                     dy = channels_last(given), dx = at::empty_like(x),
                     d = has_shortcut ? at::empty_like(x) : dx,
                     of_parameters = at::zeros_like(saved[1]);
    const Set set(x, kind.groups);
    const float *weights = saved[1].data_ptr<float>(), *row = saved[3].data_ptr<float>();
    float *of_weight = of_parameters.data_ptr<float>(), *of_bias = of_weight + x.size(1);
    for (std::int64_t i = 0; i < x.numel(); i += set.size(), row += 2 * set.image.channels) {
      const Numbers mean = spread(set.image, row);
      const auto backward_at = [&](std::int64_t k) {
        const auto in = [&](const at::Tensor& all) { return all.data_ptr<float>() + i + k; };
        return NormBackward{in(x), in(y), in(dy), kind.minimum(), in(d), in(dx)};
      };
      auto [offset, back] = set.add_up_all(
          [&](std::int64_t k, TwoSums& to) { add_up(set.image, backward_at(k), mean, to); });
      Numbers factor(offset.size());
      for (std::size_t c = 0; c < factor.size(); ++c) {
        const auto r = static_cast<float>(inverse_std(row[set.image.channels + std::int64_t(c)]));
        of_bias[c] += offset[c];
        of_weight[c] += r * back[c];
        factor[c] = weights[c] * r;
        offset[c] *= factor[c];
        back[c] *= factor[c] * r * r;
      }
      average_in_groups(set.all(), offset);
      average_in_groups(set.all(), back);
      const Back by{mean, spread(set.image, factor), spread(set.image, offset),
                    spread(set.image, back)};
      differentiate(set.all(), backward_at(0), by);
    }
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
