// The mean and the standard deviation of a few values, such as one for each seed.
//
//   mean_of({1, 2, 3})          // 2
//   deviation_of({1, 2, 3})     // 1
#pragma once

#include <algorithm>
#include <cmath>
#include <numeric>
#include <vector>

namespace consim::analysis {

/// Adds the values in their order, so that the mean is bitwise reproducible. NaN if there are none.
inline double mean_of(const std::vector<double>& values) {
  return std::accumulate(values.begin(), values.end(), 0.0) / static_cast<double>(values.size());
}

/// The mean, minimum and maximum over seeds.
struct Spread {
  double mean, low, high;
};

/// Requires at least one value.
inline Spread spread_of(const std::vector<double>& values) {
  const auto [low, high] = std::ranges::minmax(values);
  return {mean_of(values), low, high};
}

/// Returns the sample standard deviation, √(Σ (x_i − mean)² / (n − 1)). No square overflows.
inline double deviation_of(const std::vector<double>& values) {
  double norm = 0;
  for (const double mean = mean_of(values); const double value : values)
    norm = std::hypot(norm, value - mean);
  return norm / std::sqrt(static_cast<double>(values.size()) - 1);
}

}  // namespace consim::analysis
