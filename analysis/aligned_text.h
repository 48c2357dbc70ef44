// Formats rows of cells as text with aligned columns.
//
//   aligned({{"graph", "rounds"}, {"ring", "179"}}) == "graph  rounds\nring      179\n"
#pragma once

#include <concepts>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

namespace consim::analysis {

/// Alignment of all columns but the first, which is always left-aligned.
enum class Side : std::uint8_t { kRight, kLeft };

/// All lines must have the same number of cells, and only printable text (base/printable.h).
std::string aligned(const std::vector<std::vector<std::string>>& lines, Side side = Side::kRight);

/// Returns a formatted number followed by a noun, which gets an "s" unless the number is "1".
inline std::string count_text(const std::string& number, const std::string& noun) {
  return number + " " + noun + (number == "1" ? "" : "s");
}
std::string count_text(std::integral auto count, const std::string& noun) {
  return count_text(std::to_string(count), noun);
}

// A sparkline: a curve in one line of a terminal.
//
//   sparkline({1, 2, 4, 8}, 40) == "▁▂▄█"

/// Draws one block character per value, scaled between the minimum and maximum, and a space for
/// non-finite values. If there are more than `width` values, adjacent ones are averaged. Requires
/// width >= 1.
std::string sparkline(const std::vector<double>& values, std::size_t width);

}  // namespace consim::analysis
