#include "models/kernels/fused_norm.h"

#include <algorithm>
#include <cmath>
#include <utility>

namespace consim::models {
namespace {

// The images that are normalized together: one for group norm, the whole batch for batch norm.
struct Set {
  explicit Set(const NormLayer& layer)
      : image{layer.channels, layer.pixels, layer.groups > 0 ? layer.groups : layer.channels},
        count(layer.groups > 0 ? 1 : layer.images) {}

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

double inverse_std(const NormLayer& layer, double variance) {
  return 1 / std::sqrt(variance + layer.epsilon);
}

}  // namespace

void normalize(const NormLayer& layer, const NormForward& numbers, const float* mean,
               const float* variance) {
  const FeatureMap all = Set(layer).all();
  Numbers factor(static_cast<std::size_t>(layer.channels)), offset = factor;
  for (std::size_t c = 0; c < factor.size(); ++c) {
    const double by = layer.weight[c] * inverse_std(layer, variance[c]);
    factor[c] = static_cast<float>(by);
    offset[c] = static_cast<float>(layer.bias[c] - by * mean[c]);
  }
  scale(all, numbers, {spread(all, factor), spread(all, offset), layer.minimum});
}

void normalize(const NormLayer& layer, const NormForward& numbers, float* moments) {
  const Set set(layer);
  const auto [x, added, y] = numbers;
  for (std::int64_t i = 0; i < layer.size(); i += set.size()) {
    const auto [mean, variance] = moments_of(set, x + i);
    normalize(layer, {x + i, added != nullptr ? added + i : nullptr, y + i}, mean.data(),
              variance.data());
    moments = std::ranges::copy(mean, moments).out;
    moments = std::ranges::copy(variance, moments).out;
  }
}

// With d the gradient before the ReLU, r = 1 / sqrt(variance + ε), and means over a set:
//   dx = r (γ d − mean(γ d) − r² (x − x̄) mean(γ d (x − x̄)))
void differentiate(const NormLayer& layer, const NormBackward& numbers, const float* moments,
                   float* of_parameters) {
  const Set set(layer);
  float *of_weight = of_parameters, *of_bias = of_weight + layer.channels;
  const auto at = [&n = numbers](std::int64_t i) {
    return NormBackward{n.x + i, n.y + i, n.dy + i, n.minimum, n.d + i, n.dx + i};
  };
  for (std::int64_t i = 0; i < layer.size(); i += set.size(), moments += 2 * layer.channels) {
    const Numbers mean = spread(set.image, moments);
    auto [offset, back] = set.add_up_all(
        [&](std::int64_t k, TwoSums& to) { add_up(set.image, at(i + k), mean, to); });
    Numbers factor(offset.size());
    for (std::size_t c = 0; c < factor.size(); ++c) {
      const auto r = static_cast<float>(inverse_std(layer, moments[factor.size() + c]));
      of_bias[c] += offset[c];
      of_weight[c] += r * back[c];
      factor[c] = layer.weight[c] * r;
      offset[c] *= factor[c];
      back[c] *= factor[c] * r * r;
    }
    average_in_groups(set.all(), offset);
    average_in_groups(set.all(), back);
    const Back by{mean, spread(set.image, factor), spread(set.image, offset),
                  spread(set.image, back)};
    differentiate(set.all(), at(i), by);
  }
}

}  // namespace consim::models
