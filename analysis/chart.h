// Draws curves in a grid of panels with shared axes, sized for a paper.
//
// Panels in a row share the y axis, and all panels share the x axis. A curve's color, line style
// and marker depend on the index of its label in `labels`: 30 curves, or 10 sets of points, differ
// even in grayscale. The shaded band around a curve spans `low` to `high`.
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
  std::vector<double> low = {}, high = {};  ///< same size as y, or empty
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

  const std::vector<Curve>& at(std::size_t row, std::size_t column) const {
    return curves[row * columns.size() + column];
  }
};

/// Returns an SVG document. Requires an entry of `curves` per panel, and a drawable point in each
/// row.
std::string draw(const Chart& chart);

/// Returns the labels that the legend has no room for. It has the preconditions of draw().
std::vector<std::string> omitted_labels(const Chart& chart);

/// Returns a Python script that draws the chart with matplotlib and saves it to `file`.
std::string matplotlib_script(const Chart& chart, const std::string& file);

}  // namespace consim::analysis
