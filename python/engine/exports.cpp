// Python bindings for the library functions behind `consim plot`, `report`, `diff`, `export` and
// `trace`.
#include "run/results/exports.h"

#include <nanobind/stl/optional.h>
#include <nanobind/stl/string.h>
#include <nanobind/stl/vector.h>

#include <optional>
#include <string>
#include <vector>

#include "python/engine/bindings.h"
#include "python/engine/callback.h"
#include "run/results/run_diff.h"
#include "run/results/run_figure.h"
#include "run/study/html_report.h"

namespace consim::python {
namespace {

// Returns the text, the rows of Diff.keys and Diff.rows, and whether the trajectories are the same.
nb::tuple diff_tuple(const std::string& first, const std::string& second, nb::handle warn) {
  const run::RunDiff diff = run::diff_runs(first, second, notes_to(warn));
  nb::list keys, rows;
  for (const auto& [key, a, b] : diff.keys) keys.append(nb::make_tuple(key, a, b));
  for (const analysis::FirstDifference& one : diff.tables) {
    if (one.columns.empty())
      rows.append(nb::make_tuple(one.group, "", "rows", std::to_string(one.first),
                                 std::to_string(one.second), one.row));
    for (const auto& [name, a, b] : one.columns)
      rows.append(nb::make_tuple(one.group, one.place, name, a, b, one.row));
  }
  return nb::make_tuple(to_text(diff), keys, rows, diff.same_trajectory);
}

void bind_figures(nb::module_& module) {
  using namespace nb::literals;
  using run::FigureRequest;
  nb::class_<FigureRequest>(module, "FigureRequest")
      .def(nb::init<>())
      .def_rw("results", &FigureRequest::results)
      .def_rw("output", &FigureRequest::output)
      .def_rw("values", &FigureRequest::values)
      .def_rw("against", &FigureRequest::against)
      .def_rw("by", &FigureRequest::by)
      .def_rw("columns", &FigureRequest::columns)
      .def_rw("labels", &FigureRequest::labels)
      .def_rw("logarithmic", &FigureRequest::logarithmic)
      .def_rw("shown", &FigureRequest::shown)
      .def_rw("script", &FigureRequest::script)
      .def_rw("timeline", &FigureRequest::timeline)
      .def_rw("by_phase", &FigureRequest::by_phase)
      .def_rw("separate", &FigureRequest::separate)
      .def_rw("wide", &FigureRequest::wide)
      .def_rw("overwrite", &FigureRequest::overwrite);
  module.def(
      "plot",
      [](const FigureRequest& request, nb::handle warn) {
        return plot_results(request, notes_to(warn));
      },
      "request"_a, "warn"_a);
  module.def(
      "write_figure",
      [](const std::string& path, const std::string& svg, bool overwrite) {
        run::require_figure_name("path", path);
        run::write_figure(path, svg, overwrite);
      },
      "path"_a, "svg"_a, "overwrite"_a);
}

}  // namespace

void bind_exports(nb::module_& module) {
  using namespace nb::literals;
  using std::string;
  bind_figures(module);
  module.def("diff", &diff_tuple, "first"_a, "second"_a, "warn"_a);
  module.def("trace", &run::export_trace, "result"_a, "output"_a, "overwrite"_a);
  module.def(
      "report",
      [](const std::vector<string>& results, const string& output,
         const std::vector<string>& labels, bool overwrite, nb::handle warn) {
        run::write_report({results, output, labels, overwrite}, notes_to(warn));
      },
      "results"_a, "output"_a, "labels"_a, "overwrite"_a, "warn"_a);
  // `outputs` are the model, the CSV folder, the HDF5 file, the TensorBoard folder and the method.
  module.def(
      "export",
      [](const std::vector<string>& results, const std::vector<string>& outputs,
         std::optional<std::int64_t> node, bool overwrite, nb::handle warn) {
        const run::Exported done =
            run::export_results({results, outputs.at(0), outputs.at(1), outputs.at(2),
                                 outputs.at(3), node, overwrite, outputs.at(4)},
                                notes_to(warn));
        nb::list tables;
        for (const auto& [folder, names] : done.tables)
          for (const string& name : names) tables.append(folder + '/' + name);
        return nb::make_tuple(tables, done.logs, done.keys, done.step, done.input_mean,
                              done.input_deviation);
      },
      "results"_a, "outputs"_a, "node"_a.none(), "overwrite"_a, "warn"_a);
}

}  // namespace consim::python
