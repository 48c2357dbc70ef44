// Draws results as a figure, for `consim plot` and `consim.plot`.
//
//   plot_results({.results = {"results/"}, .output = "loss.pdf", .against = "step"}, print);
//
// Errors: InputError, also for a file that exists unless `overwrite` is set.
#pragma once

#include <string>
#include <vector>

#include "run/results/compared_runs.h"

namespace consim::run {

/// The options of `consim plot`. An empty text or list selects the default.
struct FigureRequest {
  std::vector<std::string> results;  ///< files or folders; at least one
  std::string output = {};           ///< empty: no file
  std::vector<std::string> values = {};
  std::string against = {};
  std::vector<std::string> by = {};
  std::string columns = {};
  std::vector<std::string> labels = {};  ///< "OLD=NEW"
  std::string logarithmic = {};          ///< "x", "y" or "xy"
  std::string shown = {};                ///< the range of y, "80:95"
  std::string script = {};               ///< file for a matplotlib script
  std::string timeline = {};  ///< the steps of a timeline that replaces the curves, "0:3"
  bool by_phase = false;
  bool separate = false;
  bool wide = false;
  bool overwrite = false;
};

/// Writes the requested files, and returns the figure as SVG.
std::string plot_results(const FigureRequest& options, const Notify& note);

}  // namespace consim::run
