// Builds charts from results: training curves, or final values.
//
// Runs with the same label and column are treated as seeds of one configuration. Their curve is the
// mean, with a shaded band from the minimum to the maximum. The x axis is one of:
//
//   Progress     training progress: epochs, steps, simulated seconds or bytes sent
//   KeyAxis      a scenario key, such as topology.nodes; numeric or categorical
//   Quantity     another per-run value, for a scatter plot
//
// The last two use complete runs only. In a scatter plot, the seeds of a ChartRun::config form one
// point, with error bars in both directions, and a line joins the points that share a label.
//
//   std::vector<ChartRun> runs = {{&ring, "ring"}, {&torus, "torus"}};
//   const std::vector<Quantity> values = {parse_quantity("test_accuracy")};
//   RunChart made = chart_of(runs, {.values = values, .against = Progress{"simulated_time"}});
//   std::string svg = draw(made.chart);
//
// Seeds are aggregated as described in analysis/result_table.h: each point of a long curve averages
// `rows_a_point` rows. Accuracies are in percent.
//
// Throws InputError if no run has data for one of the values. Complexity: O(rows).
#pragma once

#include <array>
#include <cstddef>
#include <limits>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "analysis/chart.h"
#include "analysis/quantity.h"
#include "analysis/svg.h"

namespace consim::analysis {

struct ChartRun {
  const results::ResultFile* file = nullptr;
  std::string label;                     ///< label of its curve
  std::string column = {};               ///< title of its column of panels
  std::string key = {};                  ///< its value of KeyAxis::key
  std::optional<Quantity> against = {};  ///< replaces the quantity of a scatter plot's x axis
  /// Equal for runs that differ only in their seeds. A scatter plot averages them, unless it is
  /// empty, and a curve aligns them part by part.
  std::string config = {};
  ResultFiles earlier = {};  ///< results that `file` continues, which begin a curve over Progress
};

inline constexpr std::array kProgressColumns = {"epoch", "step", "round", "simulated_time",
                                                "bytes_sent"};
struct Progress {
  std::string column = "epoch";  ///< one of kProgressColumns
};

struct KeyAxis {
  std::string key;
  std::string label = {};  ///< default: the key
  std::string last = {};   ///< a value that is placed after all others
};

struct ChartRequest {
  std::vector<Quantity> values;  ///< one row of panels each
  std::variant<Progress, KeyAxis, Quantity> against = Progress{};
  bool log_x = false, log_y = false;  ///< percentages stay linear
  double width = Chart::kColumnWidth;
  /// The y range in display units (percent for accuracies). Points outside it are dropped, and the
  /// band over seeds is clipped to it.
  Range shown = {-std::numeric_limits<double>::infinity(), std::numeric_limits<double>::infinity()};
};

struct RunChart {
  Chart chart;
  std::size_t rows_a_point = 1;            ///< rows averaged per point
  std::vector<std::string> left_out = {};  ///< curves with points omitted by a log axis
  std::size_t without = 0;                 ///< complete runs that lack a requested value
  std::vector<std::string> notes = {};     ///< on curves whose runs have different lengths
};

RunChart chart_of(const std::vector<ChartRun>& runs, const ChartRequest& request);

/// Returns the maximum consensus distance of a phase, counted from 0.
Quantity distance_in_phase(std::size_t phase);
/// Plots the values against that distance, with a column of panels for each phase. The runs' own
/// columns and `request.against` are ignored.
RunChart chart_by_phase(const std::vector<ChartRun>& runs, ChartRequest request);

/// Returns the title of an axis, such as "mean test accuracy of the nodes [%]". Tables use
/// label_of(), which stays close to the column's name. Bytes have their unit in the ticks.
std::string title_of(const Quantity& quantity);

}  // namespace consim::analysis
