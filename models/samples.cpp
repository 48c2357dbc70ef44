#include "models/samples.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <functional>
#include <numeric>

namespace consim::models {
namespace {

using Histogram = std::array<std::uint64_t, 256>;

ChannelStatistics statistics_of(const Histogram& histogram) {
  double count = 0, sum = 0, squares = 0;
  for (std::size_t value = 0; value < histogram.size(); ++value) {
    const auto occurrences = static_cast<double>(histogram[value]);
    const auto v = static_cast<double>(value);
    count += occurrences;
    sum += occurrences * v;
    squares += occurrences * v * v;
  }
  const double mean = sum / count;
  const double variance = squares / count - mean * mean;
  return {.mean = mean, .deviation = variance > 1e-9 ? std::sqrt(variance) : 1.0};
}

}  // namespace

std::int64_t count_of(const Shape& shape) {
  return std::accumulate(shape.begin(), shape.end(), std::int64_t{1}, std::multiplies<>());
}

std::string needs_images(const DataShape& data, std::int64_t smallest_side) {
  const auto fits = [&](const ImageShape& image) {
    return std::min(image.height, image.width) >= smallest_side;
  };
  if (data.is_image() && fits(data.image())) return "";
  return fmt::format("needs images (channels × height × width) of at least {0} × {0}",
                     smallest_side);
}

std::int64_t Samples::size() const {
  if (const auto* classes = std::get_if<Classes>(&targets)) return std::ssize(*classes);
  return std::visit([](const auto& all) { return std::ssize(all); }, inputs) / count_of(shape);
}

void add_to(base::Hash64& hash, const Samples& samples) {
  const auto add = [&]<class Values>(const Values& values) {
    if constexpr (requires { values.data(); })
      hash.add_bytes(values.data(), std::span(values).size_bytes());
  };
  add(samples.shape);
  std::visit(add, samples.inputs);
  std::visit(add, samples.targets);
}

std::vector<ChannelStatistics> channel_statistics(const Samples& samples) {
  const auto* bytes = std::get_if<Bytes>(&samples.inputs);
  if (bytes == nullptr) return {};
  CONSIM_ASSERT(!bytes->empty());
  const std::size_t channels =
      samples.shape.size() == 3 ? static_cast<std::size_t>(samples.shape.front()) : 1;
  const std::size_t plane = static_cast<std::size_t>(count_of(samples.shape)) / channels;
  std::vector<Histogram> histograms(channels);
  for (std::size_t at = 0; at < bytes->size();)
    for (Histogram& histogram : histograms)
      for (const std::size_t end = at + plane; at < end; ++at) ++histogram[(*bytes)[at]];

  std::vector<ChannelStatistics> statistics;
  for (const Histogram& histogram : histograms) statistics.push_back(statistics_of(histogram));
  return statistics;
}

DataShape Dataset::shape() const {
  DataShape data{.input = train.shape, .outputs = outputs, .text = train.has_text()};
  if (data.text) --data.input.back();
  return data;
}

}  // namespace consim::models
