// Inner loops of the normalization layers, for channels-last feature maps.
//
// They are compiled without LibTorch's headers and with full optimization. For vectorization, sums
// and per-channel coefficients are kept in "strips": arrays that span a whole number of pixels, so
// that element i belongs to channel i mod channels.
//
//   const FeatureMap image{.channels = 16, .pixels = 1024, .groups = 2};
//   Numbers sums = image.strip_of_zeros();
//   add_up(image, x, sums);
//   Numbers means = gather(image, sums);             // one value per channel
//   average_in_groups(image, means);
//   const Numbers strip = spread(image, means);
#pragma once

#include <cstdint>
#include <vector>

namespace consim::models {

using Numbers = std::vector<float>;

struct FeatureMap {
  std::int64_t channels, pixels, groups;

  std::int64_t size() const { return channels * pixels; }
  std::int64_t strip() const { return (256 / channels + 1) * channels; }
  Numbers strip_of_zeros() const { return Numbers(static_cast<std::size_t>(strip())); }
};

/// Returns a strip that repeats the per-channel values.
Numbers spread(const FeatureMap& image, const float* channels);
inline Numbers spread(const FeatureMap& image, const Numbers& channels) {
  return spread(image, channels.data());
}
/// Reduces a strip to one sum per channel.
Numbers gather(const FeatureMap& image, const Numbers& strip);
/// Replaces each per-channel sum by the mean over all elements of its group.
void average_in_groups(const FeatureMap& image, Numbers& channels);

void add_up(const FeatureMap& image, const float* x, Numbers& sums);

/// Two strips of sums that are accumulated in one pass.
struct TwoSums {
  Numbers first, second;
};
/// Accumulates x − point and (x − point)².
void add_up(const FeatureMap& image, const float* x, const Numbers& point, TwoSums& to);

// Normalization with an optional ReLU: y = max(a x + b + added, minimum), where `minimum` is 0 with
// a ReLU and −∞ without.

struct Scaling {
  Numbers factor, offset;  ///< strips of a and b
  float minimum;
};
struct NormForward {
  const float *x, *added;  ///< `added` may be null
  float* y;
};
void scale(const FeatureMap& image, const NormForward& numbers, const Scaling& by);

struct NormBackward {
  const float *x, *y, *dy;
  float minimum;
  float *d, *dx;  ///< d is dy where y > minimum, and 0 elsewhere; dx may alias d
};
/// Writes d, and accumulates d and d (x − mean).
void add_up(const FeatureMap& image, const NormBackward& numbers, const Numbers& mean, TwoSums& to);

/// Strips of the coefficients in dx = factor · d − offset − back · (x − mean).
struct Back {
  Numbers mean, factor, offset, back;
};
void differentiate(const FeatureMap& image, const NormBackward& numbers, const Back& by);

// EvoNorm-S0 (models/networks/evonorm.h), y = scale x z + bias with z = σ(v x).

struct Evonorm {
  Numbers mean, v, scale, bias;  ///< strips
};
struct EvonormForward {
  const float* x;
  float *z, *y;
};
void activate(const FeatureMap& image, const EvonormForward& numbers, const Evonorm& layer);

struct EvonormBackward {
  const float *x, *z, *d;  ///< d is the gradient with respect to y
  float* dx;
};
/// Strips of Σ d x z, Σ d and Σ d x² z (1 − z).
struct EvonormSums {
  Numbers weight, bias, v;
};
void add_up(const FeatureMap& image, const EvonormBackward& numbers, EvonormSums& sums);
/// Computes dx = d scale z (1 + v x (1 − z)) − back (x − mean).
void differentiate(const FeatureMap& image, const EvonormBackward& numbers, const Evonorm& layer,
                   const Numbers& back);

}  // namespace consim::models
