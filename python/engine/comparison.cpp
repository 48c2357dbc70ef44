// Binds the comparison of methods (run/compare/comparison.h) for python/consim/comparisons.py.
#include <nanobind/stl/optional.h>
#include <nanobind/stl/pair.h>
#include <nanobind/stl/string.h>
#include <nanobind/stl/vector.h>

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/errors.h"
#include "python/engine/bindings.h"
#include "python/engine/given.h"
#include "python/engine/python_rule.h"
#include "run/compare/comparison.h"

namespace consim::python {
namespace {

using namespace nb::literals;
using run::ComparisonOptions;
using run::GivenMethods;

// `code_of` returns the rule's instances or None, and whether there is another optimizer and
// another loss, for an arm, the baseline's arm and the params. A built-in baseline has no arm.
void give_code(GivenMethods& given, const std::string& baseline, const nb::callable& code_of) {
  const auto found = std::ranges::find(given.methods, baseline, &run::Method::name);
  const std::string usual = found == given.methods.end() ? "" : found->arm;
  for (run::Method& method : given.methods)
    for (run::Variant& variant : method.variants) {
      const nb::object code = code_of(method.arm, usual, params_in(variant.scenario));
      method.has_own_optimizer = nb::cast<bool>(code[1]);
      method.has_own_loss = nb::cast<bool>(code[2]);
      if (code[0].is_none()) continue;
      const auto rule = std::make_shared<PythonRule>(code[0]);
      put_rule({rule->name(), rule}, variant.scenario);
    }
}

// `batch_size` is that of the caller's DataLoader. `host` has the methods of run::ComparisonHost;
// its `execute` returns whether it has succeeded.
std::pair<std::string, std::string> compare(const scenarios::SweepRequest& sweep,
                                            const ComparisonOptions& options,
                                            std::optional<std::int64_t> batch_size,
                                            const nb::callable& code_of, const nb::object& host) {
  GivenMethods given = run::load_methods(sweep);
  put_batch_size(batch_size, given.base);
  for (run::Method& method : given.methods)
    for (run::Variant& variant : method.variants) put_batch_size(batch_size, variant.scenario);
  give_code(given, options.baseline, code_of);
  const run::ComparisonDesign design = design_comparison(std::move(given), options);
  const auto execute_trials = [&](const run::TrialSweep& next) {
    nb::dict arms;
    for (const auto& [arm, method] : next.arms)
      arms[nb::cast(arm)] = nb::make_tuple(method->name, method->arm);
    if (!nb::cast<bool>(host.attr("execute")(arms, next.is_timing, next.is_optional,
                                             scenarios::SweepRequest(next.sweep))))
      throw base::InputError(base::Problem{.what = "an optional sweep has failed"});
  };
  const auto jobs = [&] { return nb::cast<int>(host.attr("jobs")()); };
  const auto progress = [&](double fraction, const std::string& state) {
    host.attr("progress")(fraction, state);
  };
  const run::ComparisonReport report =
      compare_methods(design, sweep.directory, {execute_trials, jobs, progress});
  return {report.text + report.export_line, report.json};
}

}  // namespace

void bind_comparison(nb::module_& module) {
  nb::class_<ComparisonOptions, run::CriterionOptions>(module, "ComparisonOptions")
      .def(nb::init<>())
      .def_rw("baseline", &ComparisonOptions::baseline)
      .def_rw("time", &ComparisonOptions::time)
      .def_rw("traffic", &ComparisonOptions::traffic)
      .def_rw("lengths", &ComparisonOptions::lengths)
      .def_rw("rates", &ComparisonOptions::rates)
      .def_rw("seeds", &ComparisonOptions::seeds)
      .def_rw("complete", &ComparisonOptions::complete)
      .def_rw("defaults", &ComparisonOptions::defaults)
      .def_rw("has_fixed_schedule", &ComparisonOptions::has_fixed_schedule);
  module.def("compare", compare, "sweep"_a, "options"_a, "batch_size"_a.none(), "code_of"_a,
             "host"_a);
  module.def("is_noise_of_trials", run::is_noise_of_trials, "note"_a);
}

}  // namespace consim::python
