#include "models/datasets/synthetic_images.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>

#include "base/description/tagged.h"
#include "base/random.h"

namespace consim::models {
namespace {

constexpr int kLargestNumberOfClasses = 1000;
constexpr int kPatterns = 3;  // per class
constexpr int kGrid = 5;
constexpr std::int64_t kMaxSamples = 100'000'000;

enum Stream : std::uint64_t { kTrainStream = 0, kTestStream = 1, kPatternStream = 2 };

struct Drawn {
  std::uint64_t seed;
  SyntheticImages config;
};

base::RandomStream stream(const Drawn& drawn, Stream which, std::uint64_t index) {
  return {drawn.seed, base::Purpose::kSyntheticData, {index, which}};
}

// A smooth surface with values in [−1, 1] per channel, interpolated from kGrid × kGrid random
// points.
using Pattern = std::vector<double>;

double at(const double* grid, double row, double column) {
  const auto r = std::min(static_cast<std::size_t>(row), std::size_t{kGrid - 2});
  const auto c = std::min(static_cast<std::size_t>(column), std::size_t{kGrid - 2});
  const double down = row - static_cast<double>(r);
  const double right = column - static_cast<double>(c);
  const double* corner = grid + r * kGrid + c;
  return (1 - down) * ((1 - right) * corner[0] + right * corner[1]) +
         down * ((1 - right) * corner[kGrid] + right * corner[kGrid + 1]);
}

Pattern draw_pattern(const Drawn& drawn, std::uint64_t index) {
  auto random = stream(drawn, kPatternStream, index);
  Pattern pattern(static_cast<std::size_t>(drawn.config.channels * kGrid * kGrid));
  for (double& value : pattern) value = 2 * random.uniform() - 1;
  return pattern;
}

// Returns the grid coordinate of each pixel along one side.
std::vector<double> places_on_grid(int side) {
  std::vector<double> places;
  for (int pixel = 0; pixel < side; ++pixel)
    places.push_back(static_cast<double>(pixel * (kGrid - 1)) / (side - 1));
  return places;
}

class Painter {
 public:
  explicit Painter(const Drawn& drawn)
      : drawn_(drawn),
        rows_(places_on_grid(drawn.config.height)),
        columns_(places_on_grid(drawn.config.width)),
        patterns_(static_cast<std::size_t>(drawn.config.classes) * kPatterns) {}

  void paint(Stream which, std::int64_t index, std::uint8_t* pixels) {
    auto random = stream(drawn_, which, static_cast<std::uint64_t>(index));
    const auto label = static_cast<std::size_t>(index % drawn_.config.classes);
    const Pattern& own = pattern(label * kPatterns + random.below(kPatterns));
    const Pattern& other = pattern(random.below(patterns_.size()));
    const SyntheticImages& shape = drawn_.config;
    const int down = shift(random, shape.height);
    const int right = shift(random, shape.width);
    const double contrast = 60 + 40 * random.uniform();
    const double veil = 50 * random.uniform();
    const double *rows = rows_.data(), *columns = columns_.data();
    for (int channel = 0; channel < shape.channels; ++channel) {
      const double* own_grid = own.data() + channel * kGrid * kGrid;
      const double* other_grid = other.data() + channel * kGrid * kGrid;
      for (int row = 0; row < shape.height; ++row)
        for (int column = 0; column < shape.width; ++column) {
          const double shown = at(own_grid, rows[(row + down) % shape.height],
                                  columns[(column + right) % shape.width]);
          const double noise = (static_cast<double>(random()) * 0x1p-32 - 0.5) * 120;
          const double value =
              127.5 + contrast * shown + veil * at(other_grid, rows[row], columns[column]) + noise;
          *pixels++ = static_cast<std::uint8_t>(std::clamp(std::floor(value + 0.5), 0.0, 255.0));
        }
    }
  }

 private:
  const Pattern& pattern(std::size_t index) {
    if (patterns_[index].empty()) patterns_[index] = draw_pattern(drawn_, index);
    return patterns_[index];
  }

  static int shift(base::RandomStream& random, int side) {
    const int most = side / 8;
    const auto drawn = static_cast<int>(random.below(2 * static_cast<std::uint64_t>(most) + 1));
    return (drawn - most + side) % side;
  }

  Drawn drawn_;
  std::vector<double> rows_, columns_;  ///< results of places_on_grid
  std::vector<Pattern> patterns_;       ///< unused patterns stay empty
};

Samples paint_all(const Drawn& drawn, Stream which, std::int64_t count) {
  Painter painter(drawn);
  const SyntheticImages& config = drawn.config;
  const std::int64_t size = config.pixels();
  Bytes pixels(static_cast<std::size_t>(count * size));
  Classes labels;
  for (std::int64_t i = 0; i < count; ++i) {
    painter.paint(which, i, pixels.data() + i * size);
    labels.push_back(static_cast<std::int32_t>(i % config.classes));
  }
  return {{config.channels, config.height, config.width}, std::move(pixels), std::move(labels)};
}

}  // namespace

description::Part<SyntheticImages> SyntheticImages::part() {
  using namespace description;
  const auto samples = integer<std::int64_t>(1, kMaxSamples);
  Fields<SyntheticImages> keys;
  keys.add(&SyntheticImages::train_samples, samples,
           {.name = "train_samples", .doc = "number of training images"})
      .add(&SyntheticImages::test_samples, samples,
           {.name = "test_samples", .doc = "number of test images"})
      .add(&SyntheticImages::channels, integer<int>(1, 16),
           {.name = "channels", .doc = "number of channels"})
      .add(&SyntheticImages::height, integer<int>(4, 512),
           {.name = "height", .doc = "height in pixels"})
      .add(&SyntheticImages::width, integer<int>(4, 512),
           {.name = "width", .doc = "width in pixels"})
      .add(&SyntheticImages::classes, integer<int>(2, kLargestNumberOfClasses),
           {.name = "classes", .doc = "number of classes"});
  return {"synthetic_images", "synthetic images; needs no files", keys};
}

std::vector<base::Problem> check(const SyntheticImages& config) {
  std::vector<base::Problem> problems;
  base::require_between(problems, "train_samples", config.train_samples, {1, kMaxSamples});
  base::require_between(problems, "test_samples", config.test_samples, {1, kMaxSamples});
  base::require_between(problems, "channels", config.channels, {1, 16});
  base::require_between(problems, "height", config.height, {4, 512});
  base::require_between(problems, "width", config.width, {4, 512});
  base::require_between(problems, "classes", config.classes, {2, kLargestNumberOfClasses});
  const std::int64_t images = config.train_samples + config.test_samples;
  const std::int64_t pixels = config.pixels();
  if (problems.empty() && images > kMaxSyntheticBytes / pixels)
    problems.push_back(
        {.key = "train_samples",
         .what = fmt::format("{} images of {} bytes are too large", images, pixels),
         .allowed = fmt::format("expected at most {} bytes in total", kMaxSyntheticBytes)});
  return problems;
}

Dataset SyntheticImages::all_samples(std::uint64_t seed) const {
  if (auto problems = check(*this); !problems.empty()) throw base::InputError(std::move(problems));
  const Drawn drawn{seed, *this};
  return {.outputs = classes,
          .train = paint_all(drawn, kTrainStream, train_samples),
          .test = paint_all(drawn, kTestStream, test_samples)};
}

}  // namespace consim::models
