#include "models/kernels/norm_loops.h"

#include <algorithm>
#include <bit>
#include <functional>
#include <numeric>

#include "sim/learning/operations/vector_clones.h"

namespace consim::models {

Numbers spread(const FeatureMap& image, const float* channels) {
  Numbers strip = image.strip_of_zeros();
  for (auto pixel = strip.begin(); pixel != strip.end(); pixel += image.channels)
    std::copy_n(channels, image.channels, pixel);
  return strip;
}

CONSIM_WIDE_VECTOR_CLONES
Numbers gather(const FeatureMap& image, const Numbers& strip) {
  Numbers channels(static_cast<std::size_t>(image.channels));
  for (auto pixel = strip.begin(); pixel != strip.end(); pixel += image.channels)
    std::transform(channels.begin(), channels.end(), pixel, channels.begin(), std::plus());
  return channels;
}

void average_in_groups(const FeatureMap& image, Numbers& channels) {
  const auto members = static_cast<std::size_t>(image.channels / image.groups);
  for (auto group = channels.begin(); group != channels.end(); group += members)
    std::fill_n(
        group, members,
        std::accumulate(group, group + members, 0.0F) / static_cast<float>(members * image.pixels));
}

namespace {

// Computes σ(t) = 1 / (1 + exp(-t)) to a few ulps. It has no calls or branches, so loops that use
// it vectorize. With -|t| = n ln 2 + r, exp(-|t|) is 2ⁿ times the Taylor series of exp(r), whose
// terms are grouped for instruction-level parallelism.
[[gnu::always_inline]] inline float sigmoid(float t) {
  constexpr float kLn2 = 0x1.62e4p-1F, kRestOfLn2 = 0x1.7f7d1cp-20F;
  constexpr float kRound = 0x1.8p23F;  // adding this rounds to an integer
  constexpr float kPerLn2 = 1.44269504F;
  const float size = std::bit_cast<float>(
      std::min(std::bit_cast<std::uint32_t>(t) & 0x7FFFFFFFU, std::bit_cast<std::uint32_t>(87.0F)));
  const float shifted = kRound - size * kPerLn2, n = shifted - kRound;
  const float r = -size - n * kLn2 - n * kRestOfLn2, r2 = r * r;
  const float first = 1 + r + r2 * (1 / 2.0F), next = 1 / 6.0F + r * (1 / 24.0F),
              last = 1 / 120.0F + r * (1 / 720.0F);
  const float series = first + r2 * r * (next + r2 * last);
  const float e =
      series * std::bit_cast<float>((std::bit_cast<std::uint32_t>(shifted) + 127) << 23);
  return (t < 0 ? e : 1) / (1 + e);
}

// Calls each(i, index in the strip) for every element i of an image. The loops are memory-bound,
// so this prefetches the `arrays` that `each` reads or writes. Null arrays are skipped.
// Prefetching beyond an array's end is harmless.
template <std::size_t Count, class Each>
[[gnu::always_inline]] inline void for_each_number(const FeatureMap& image,
                                                   const float* const (&arrays)[Count],
                                                   const Each& each) {
  constexpr std::int64_t kCacheLine = 16, kAhead = 512;  // in floats
  const std::int64_t strip = image.strip(), size = image.size();
  for (std::int64_t first = 0; first < size; first += strip) {
    const std::int64_t count = std::min(strip, size - first);
    for (std::int64_t place = 0; place < count; place += kCacheLine)
      for (const float* array : arrays)
        if (array != nullptr) __builtin_prefetch(array + first + place + kAhead);
#pragma GCC ivdep
    for (std::int64_t place = 0; place < count; ++place) each(first + place, place);
  }
}

}  // namespace

CONSIM_WIDE_VECTOR_CLONES
void add_up(const FeatureMap& image, const float* x, Numbers& sums) {
  for_each_number(image, {x},
                  [=, to = sums.data()](std::int64_t i, std::int64_t place) { to[place] += x[i]; });
}

CONSIM_WIDE_VECTOR_CLONES
void add_up(const FeatureMap& image, const float* x, const Numbers& point, TwoSums& to) {
  const float* from = point.data();
  float *sums = to.first.data(), *squares = to.second.data();
  for_each_number(image, {x}, [=](std::int64_t i, std::int64_t place) {
    const float difference = x[i] - from[place];
    sums[place] += difference;
    squares[place] += difference * difference;
  });
}

CONSIM_WIDE_VECTOR_CLONES
void scale(const FeatureMap& image, const NormForward& numbers, const Scaling& by) {
  const auto [x, added, y] = numbers;
  const float *factor = by.factor.data(), *offset = by.offset.data(), minimum = by.minimum;
  for_each_number(image, {x, added, y}, [=](std::int64_t i, std::int64_t place) {
    float value = factor[place] * x[i] + offset[place];
    if (added != nullptr) value += added[i];
    y[i] = value < minimum ? minimum : value;
  });
}

CONSIM_WIDE_VECTOR_CLONES
void add_up(const FeatureMap& image, const NormBackward& numbers, const Numbers& mean,
            TwoSums& to) {
  const auto [x, y, dy, minimum, d, dx] = numbers;
  const float* from = mean.data();
  float *sums = to.first.data(), *products = to.second.data();
  for_each_number(image, {x, y, dy, d}, [=](std::int64_t i, std::int64_t place) {
    const float given = dy[i], grad = y[i] > minimum ? given : 0;
    sums[place] += grad;
    products[place] += grad * (x[i] - from[place]);
    d[i] = grad;
  });
}

CONSIM_WIDE_VECTOR_CLONES
void differentiate(const FeatureMap& image, const NormBackward& numbers, const Back& by) {
  const auto [x, y, dy, minimum, d, dx] = numbers;
  const float *mean = by.mean.data(), *factor = by.factor.data(), *offset = by.offset.data(),
              *back = by.back.data();
  for_each_number(image, {x, d, dx}, [=](std::int64_t i, std::int64_t place) {
    dx[i] = factor[place] * d[i] - offset[place] - back[place] * (x[i] - mean[place]);
  });
}

CONSIM_WIDE_VECTOR_CLONES
void activate(const FeatureMap& image, const EvonormForward& numbers, const Evonorm& layer) {
  const auto [x, z, y] = numbers;
  const float *v = layer.v.data(), *scale = layer.scale.data(), *bias = layer.bias.data();
  for_each_number(image, {x, z, y}, [=](std::int64_t i, std::int64_t place) {
    z[i] = sigmoid(v[place] * x[i]);
    y[i] = scale[place] * x[i] * z[i] + bias[place];
  });
}

CONSIM_WIDE_VECTOR_CLONES
void add_up(const FeatureMap& image, const EvonormBackward& numbers, EvonormSums& sums) {
  const auto [x, z, d, unused] = numbers;
  float *of_weight = sums.weight.data(), *of_bias = sums.bias.data(), *of_v = sums.v.data();
  for_each_number(image, {x, z, d}, [=](std::int64_t i, std::int64_t place) {
    const float swish = d[i] * x[i] * z[i];
    of_weight[place] += swish;
    of_bias[place] += d[i];
    of_v[place] += swish * x[i] * (1 - z[i]);
  });
}

CONSIM_WIDE_VECTOR_CLONES
void differentiate(const FeatureMap& image, const EvonormBackward& numbers, const Evonorm& layer,
                   const Numbers& back_strip) {
  const auto [x, z, d, dx] = numbers;
  const float *v = layer.v.data(), *scale = layer.scale.data(), *mean = layer.mean.data(),
              *back = back_strip.data();
  for_each_number(image, {x, z, d, dx}, [=](std::int64_t i, std::int64_t place) {
    dx[i] = scale[place] * d[i] * z[i] * (1 + v[place] * x[i] * (1 - z[i])) -
            back[place] * (x[i] - mean[place]);
  });
}

}  // namespace consim::models
