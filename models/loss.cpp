#include "models/loss.h"

#include <algorithm>
#include <cmath>
#include <limits>

#include "base/check.h"
#include "base/description/tagged.h"

namespace consim::models {
namespace {

constexpr std::size_t kTop = 5;

std::size_t argmax(std::span<const float> row) {
  return static_cast<std::size_t>(std::max_element(row.begin(), row.end()) - row.begin());
}

}  // namespace

description::Part<CrossEntropy> CrossEntropy::part() {
  using namespace description;
  Fields<CrossEntropy> keys;
  keys.add(
      &CrossEntropy::label_smoothing, number({.least = 0, .below = 1}),
      {.name = "label_smoothing",
       .doc = "label smoothing: the fraction of each training target that is spread evenly over "
              "all classes"});
  return {"cross_entropy", "cross-entropy, for classification and text", keys};
}

description::Part<SquaredError> SquaredError::part() {
  return {"squared_error", "squared error, averaged over the model's outputs"};
}

sim::Score cross_entropy(std::span<const float> outputs, std::span<const std::int64_t> classes) {
  CONSIM_ASSERT(!classes.empty() && outputs.size() % classes.size() == 0, outputs.size(),
                classes.size());
  const std::size_t width = outputs.size() / classes.size();
  sim::Score score{.samples = std::ssize(classes)};
  if (width <= kTop) score.among_5 = std::numeric_limits<double>::quiet_NaN();
  for (std::size_t i = 0; i < classes.size(); ++i) {
    const auto row = outputs.subspan(i * width, width);
    const auto label = static_cast<std::size_t>(classes[i]);
    CONSIM_ASSERT(label < width, label, width);
    const std::size_t answer = argmax(row);
    const auto largest = static_cast<double>(row[answer]);
    double sum = 0;
    for (const float value : row) sum += std::exp(static_cast<double>(value) - largest);
    const double loss = std::log(sum) + largest - static_cast<double>(row[label]);
    score.loss += loss;
    if (!std::isfinite(loss)) continue;
    const auto better = std::ranges::count_if(row, [&](float value) { return value > row[label]; });
    score.correct += answer == label ? 1 : 0;
    score.among_5 += better < std::ptrdiff_t{kTop} ? 1 : 0;
  }
  return score;
}

sim::Score squared_error(std::span<const float> outputs, std::span<const float> targets,
                         std::int64_t width) {
  CONSIM_ASSERT(outputs.size() == targets.size(), outputs.size(), targets.size());
  sim::Score score{.among_5 = std::numeric_limits<double>::quiet_NaN(),
                   .samples = std::ssize(targets) / width};
  const auto size = static_cast<std::size_t>(width);
  for (std::size_t at = 0; at < targets.size(); at += size) {
    const auto row = outputs.subspan(at, size), target = targets.subspan(at, size);
    double sum = 0;
    for (std::size_t j = 0; j < size; ++j)
      sum += std::pow(static_cast<double>(row[j]) - static_cast<double>(target[j]), 2);
    score.loss += sum / static_cast<double>(width);
    const bool right = argmax(row) == argmax(target);
    score.correct += right && std::isfinite(sum) ? 1 : 0;
  }
  return score;
}

}  // namespace consim::models
