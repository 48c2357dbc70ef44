// Converts results for other tools: to CSV, one HDF5 file, TensorBoard logs, a model, a method or a
// trace.
//
//   export_results({.results = {"results/"}, .csv = "tables"}, print).tables.front().folder
//
// Errors: InputError, also for a file that exists unless `overwrite` is set. An unreadable result
// in a folder is skipped with a note.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "run/results/compared_runs.h"

namespace consim::run {

struct ExportRequest {
  std::vector<std::string> results;  ///< files or folders; at least one
  /// Where to write each format; empty for those that aren't wanted.
  std::string model = {}, csv = {}, hdf5 = {}, tensorboard = {};
  std::optional<std::int64_t> node = {};  ///< its model replaces the averaged model
  bool overwrite = false;
  std::string pytorch = {};  ///< for pytorch_method.h, whose source may also be a scenario
};

struct Exported {
  std::int64_t step = 0;  ///< after which the model was stored
  /// The model's inputs are (byte − mean) / deviation, per channel. Empty if they aren't images.
  std::vector<double> input_mean = {}, input_deviation = {};
  struct Tables {
    std::string folder;
    std::vector<std::string> names;
  };
  std::vector<Tables> tables = {};     ///< the CSV files of each result
  std::size_t runs = 0;                ///< number of runs in the HDF5 file
  std::vector<std::string> keys = {};  ///< the keys that describe them there
  std::vector<std::string> logs = {};  ///< the TensorBoard folder of each result
};

Exported export_results(const ExportRequest& request, const Notify& note);

/// Reads the result of a run with output.trace = true. Throws InputError if it has no trace.
results::ResultFile read_traced(const std::string& result);
/// Writes the timeline of such a run (analysis/timeline.h). Returns the number of its events.
std::size_t export_trace(const std::string& result, const std::string& output, bool overwrite);

// Figures are written in the format of the file extension: .svg directly, .pdf and .png via
// librsvg.
//
//   require_figure_name("-o", "figure.pdf");
//   write_figure("figure.pdf", draw(chart), false);

/// Throws InputError for any other extension.
void require_figure_name(const std::string& option, const std::string& path);

/// Throws InputError as write_file does.
void write_figure(const std::string& path, const std::string& svg, bool overwrite);

}  // namespace consim::run
