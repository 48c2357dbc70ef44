#include "python/engine/comparison.h"

#include <nanobind/stl/optional.h>
#include <nanobind/stl/pair.h>
#include <nanobind/stl/string.h>
#include <nanobind/stl/tuple.h>
#include <nanobind/stl/vector.h>

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "python/engine/given.h"
#include "python/engine/python_rule.h"
#include "python/engine/values.h"
#include "run/compare/comparison.h"

namespace consim::python {
namespace {

using namespace nb::literals;
using run::ComparisonOptions;
using run::GivenMethods;

std::string arm_of(const run::Method& method) {
  return method.name.substr(0, method.name.find(','));
}

using SweepSource = std::tuple<std::string, std::optional<std::string>, std::optional<std::string>>;

// `source` has the name and the text of a sweep, and the text of its base. The arms in `ruled` have
// a custom rule. `batch_size` is that of the caller's DataLoader.
GivenMethods given_methods(const SweepSource& source, const nb::dict& set, const nb::dict& params,
                           bool has_model, const std::vector<std::string>& ruled,
                           std::optional<std::int64_t> batch_size) try {
  scenarios::SweepRequest sweep;
  std::tie(sweep.file, sweep.text, sweep.base_text) = source;
  sweep.overrides = settings_of(set);
  sweep.arms_last = sweep.text.has_value();
  sweep.complete_base = [&](const auto& base) {
    std::vector<std::string> changes = settings_of(params);
    if (has_model)
      std::ranges::copy(given_workload(base.text, base.file.string()), std::back_inserter(changes));
    return changes;
  };
  sweep.complete_point = missing_kind;
  sweep.completes_arm = [&](const std::string& arm) { return std::ranges::count(ruled, arm) > 0; };
  GivenMethods given = run::load_methods(std::move(sweep));
  put_batch_size(batch_size, given.base);
  for (run::Method& method : given.methods) put_batch_size(batch_size, method.scenario);
  return given;
} catch (const base::InputError& error) {
  throw for_python(error);
}

// `code_of` returns the rule's instances or None, and whether there is another optimizer and
// another loss, for an arm and its params.
void give_code(GivenMethods& given, const nb::callable& code_of) {
  for (run::Method& method : given.methods) {
    nb::dict params;
    for (const auto& [name, text] : method.scenario.params)
      params[name.c_str()] = to_python(description::parse_value(text, {}).value());
    const nb::object code = code_of(arm_of(method), params);
    method.has_own_optimizer = nb::cast<bool>(code[1]);
    method.has_own_loss = nb::cast<bool>(code[2]);
    if (code[0].is_none()) continue;
    const auto rule = std::make_shared<PythonRule>(code[0]);
    put_rule({rule->name(), rule}, method.scenario);
  }
}

std::pair<std::string, std::string> compare(GivenMethods given, const ComparisonOptions& options,
                                            const std::string& folder, const nb::callable& code_of,
                                            const nb::callable& execute) try {
  give_code(given, code_of);
  const run::ComparisonDesign design = design_comparison(std::move(given), options);
  const run::ComparisonReport report =
      compare_methods(design, folder, [&](const run::TrialSweep& next) {
        execute(next.method, next.is_built_in, next.is_timing, next.sweep.is_retimed, next.arms,
                next.sweep.file.string(), *next.sweep.text, *next.sweep.base_text);
      });
  return {report.text, report.json};
} catch (const base::InputError& error) {
  throw for_python(error);
}

}  // namespace

void bind_comparison(nb::module_& module) {
  nb::class_<ComparisonOptions>(module, "ComparisonOptions")
      .def(nb::init<>())
      .def_rw("baseline", &ComparisonOptions::baseline)
      .def_rw("time", &ComparisonOptions::time)
      .def_rw("traffic", &ComparisonOptions::traffic)
      .def_rw("lengths", &ComparisonOptions::lengths)
      .def_rw("rates", &ComparisonOptions::rates)
      .def_rw("seeds", &ComparisonOptions::seeds)
      .def_rw("metric", &ComparisonOptions::metric)
      .def_rw("goal", &ComparisonOptions::goal)
      .def_rw("tolerance", &ComparisonOptions::tolerance)
      .def_rw("complete", &ComparisonOptions::complete)
      .def_rw("defaults", &ComparisonOptions::defaults);
  const nb::class_<GivenMethods> opaque(module, "GivenMethods");
  module.def("given_methods", given_methods, "source"_a, "set"_a, "params"_a, "has_model"_a,
             "ruled"_a, "batch_size"_a = nb::none());
  module.def("compare", compare, "given"_a, "options"_a, "folder"_a, "code_of"_a, "execute"_a);
  module.def("is_noise_of_trials", run::is_noise_of_trials, "note"_a);
}

}  // namespace consim::python
