#include "analysis/aligned_text.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <limits>

#include "analysis/statistics.h"
#include "base/check.h"
#include "base/printable.h"

namespace consim::analysis {

std::string aligned(const std::vector<std::vector<std::string>>& lines, Side side) {
  std::vector<std::size_t> widths;
  for (const auto& line : lines) {
    widths.resize(line.size());
    for (std::size_t i = 0; i < line.size(); ++i)
      widths[i] = std::max(widths[i], base::columns(line[i]));
  }
  std::string text;
  for (const auto& line : lines) {
    for (std::size_t i = 0; i < line.size(); ++i) {
      const std::string padding(widths[i] - base::columns(line[i]), ' ');
      const bool is_left = i == 0 || side == Side::kLeft;
      if (i > 0) text += "  ";
      text += is_left ? line[i] + padding : padding + line[i];
    }
    text.resize(text.find_last_not_of(' ') + 1);
    text += '\n';
  }
  return text;
}

namespace {

constexpr std::array kBlocks = {"▁", "▂", "▃", "▄", "▅", "▆", "▇", "█"};

// Returns the mean of the finite values in [begin, end), or NaN if there are none.
double mean_between(const std::vector<double>& values, std::size_t begin, std::size_t end) {
  std::vector<double> finite;
  for (std::size_t i = begin; i < end; ++i)
    if (std::isfinite(values[i])) finite.push_back(values[i]);
  return mean_of(finite);
}

}  // namespace

std::string sparkline(const std::vector<double>& values, std::size_t width) {
  CONSIM_ASSERT(width >= 1);
  const std::size_t columns = std::min(width, values.size());
  std::vector<double> heights;
  for (std::size_t i = 0; i < columns; ++i)
    heights.push_back(
        mean_between(values, i * values.size() / columns, (i + 1) * values.size() / columns));
  double least = std::numeric_limits<double>::infinity(), greatest = -least;
  for (const double height : heights)
    if (std::isfinite(height)) {
      least = std::min(least, height);
      greatest = std::max(greatest, height);
    }
  std::string text;
  for (const double height : heights) {
    if (!std::isfinite(height)) {
      text += ' ';
      continue;
    }
    const double part = greatest > least ? (height - least) / (greatest - least) : 0;
    text += kBlocks[static_cast<std::size_t>(std::lround(part * (kBlocks.size() - 1)))];
  }
  return text;
}

}  // namespace consim::analysis
