// Lays out a chart's legend in columns, within a given width and height.
//
//   Legend legend = fit_legend({"ring", "torus"}, 226, 40);    // one row, in the largest font
//
// Entries fill one column after another, as in matplotlib. Lengths are in points.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "analysis/svg.h"

namespace consim::analysis {

struct Legend {
  /// Length of an entry's line, the gaps after it and between columns, and the height of a row,
  /// all as multiples of the font size.
  static constexpr double kHandle = 2.6, kPad = 0.4, kColumnGap = 1, kRow = 1.25;

  std::vector<std::string> texts = {};    ///< ends with "and 3 more" if labels are omitted
  std::vector<Point> places = {};         ///< left end of each entry's baseline
  std::vector<std::string> omitted = {};  ///< labels that don't fit
  std::size_t columns = 1;
  double font = 8, width = 0, height = 0;
};

/// Returns the layout with the largest font that fits, from `max_font` down to 6 points. If none
/// fits, the last labels are omitted, but never the first. A single column may exceed `width`.
Legend fit_legend(const std::vector<std::string>& labels, double width, double height,
                  int max_font = 8);

}  // namespace consim::analysis
