// Draws curves in a grid of panels with shared axes, sized for a paper.
//
// Panels in a row share the y axis, and by default all panels share the x axis. A curve's color,
// line style and marker depend on the index of its label in `labels`: 30 curves, or 10 sets of
// points, differ even in grayscale. A shaded band or error bars span `low` to `high`.
//
// No text is smaller than 5 points: long titles are wrapped, and long category names are rotated.
//
// The legend, above the panels, lists the labels that occur, in at most a fifth of the height. To
// make it fit, its font shrinks, then the panels grow, and finally it ends with "and 3 more".
//
//   Chart chart{.x = {"epoch"}, .y = {{"test accuracy [%]"}}, .columns = {""}, .labels = {"ring"}};
//   chart.curves = {{{.label = "ring", .x = {1, 2, 3}, .y = {40, 52, 58}}}};
//   std::string svg = draw(chart);             // 3.25 in wide, for a two-column layout
//
// Requires finite numbers, and positive ones on a logarithmic axis. Complexity: O(points).
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

namespace consim::analysis {

struct Axis {
  std::string label;
  bool logarithmic = false;
  bool bytes = false;                   ///< ticks are "2 GB"
  std::vector<std::string> names = {};  ///< categorical axis: the labels of 0, 1, …
};

struct Curve {
  std::string label;
  std::vector<double> x = {}, y = {};
  std::vector<double> low = {}, high = {};    ///< same size as y, or empty
  std::vector<double> left = {}, right = {};  ///< horizontal error bars; same size as x, or empty
};

/// Reference values that a panel shows behind its curves.
struct Guides {
  struct Band {
    double low = 0, middle = 0, high = 0;
  };
  std::optional<Band> band = {};    ///< a range of y, with a line at its middle
  std::optional<double> mark = {};  ///< a value of x, as a dashed line
};

struct Chart {
  static constexpr double kColumnWidth = 234, kPageWidth = 486;  ///< points, 3.25 and 6.75 inches

  Axis x = {};
  std::vector<Axis> y = {};                     ///< one per row
  std::vector<std::string> columns = {};        ///< titles; {""} for one untitled column
  std::vector<std::string> labels = {};         ///< labels of all curves
  std::vector<std::vector<Curve>> curves = {};  ///< by row, then by column
  bool lines = true;                            ///< false: scatter plot
  double width = kColumnWidth;
  bool error_bars = false;                       ///< lines get error bars instead of a band
  bool shares_x = true;                          ///< false: each column has its own range of x
  std::vector<Guides> guides = {};               ///< ordered like `curves`, or empty
  std::string band_label = {}, mark_label = {};  ///< legend entries of the guides

  bool has_error_bars() const { return error_bars || !lines; }
  const std::vector<Curve>& at(std::size_t row, std::size_t column) const {
    return curves[row * columns.size() + column];
  }
};

/// Returns an SVG document. Requires an entry of `curves` per panel, and a drawable point in each
/// row, and in each column that has its own range.
std::string draw(const Chart& chart);

/// Returns the labels that the legend omits or shortens. It has the preconditions of draw().
std::vector<std::string> omitted_labels(const Chart& chart);

/// Returns k if a categorical axis has room only for every k-th name, and otherwise 1. It has the
/// preconditions of draw().
std::size_t names_per_label(const Chart& chart);

/// Returns a Python script that draws the chart with matplotlib and saves it to `file`.
std::string matplotlib_script(const Chart& chart, const std::string& file);

}  // namespace consim::analysis
