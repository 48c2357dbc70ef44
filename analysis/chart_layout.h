// The decisions that a chart's SVG drawing and its matplotlib script have in common.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "analysis/chart.h"
#include "analysis/legend.h"
#include "analysis/svg.h"

namespace consim::analysis {

inline constexpr std::string_view kGuideColor = "#777777";
inline constexpr double kGuideOpacity = 0.18;

struct SeriesStyle {
  std::string_view colour;
  Dashes dashes = Dashes::kNone;
  Marker marker;
};

/// Cycles through 3 line styles and 10 markers, which gives 30 different pairs.
SeriesStyle series_style(std::size_t index);

struct ChartLayout {
  double height = 0;  ///< points
  Legend legend;
  int name_angle = 0;                    ///< rotation of the category names, in degrees
  double name_size = 0;                  ///< font size of the category names
  std::size_t name_every = 1;            ///< only every so many category names have room
  std::vector<std::string> titles = {};  ///< of the columns, with their line breaks
  double title_size = 0;                 ///< the smallest font size of the titles
  /// Indices of the points that get a marker, for each curve of each panel in turn.
  std::vector<std::vector<std::size_t>> marked = {};
};

/// Has the preconditions of draw().
ChartLayout layout_of(const Chart& chart);

}  // namespace consim::analysis
