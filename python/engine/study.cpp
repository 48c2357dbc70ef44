// Binds run/study/study.h, for consim.study.
#include <nanobind/stl/optional.h>
#include <nanobind/stl/string.h>
#include <nanobind/stl/vector.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "python/engine/bindings.h"
#include "python/engine/given.h"
#include "python/engine/python_rule.h"
#include "python/engine/values.h"
#include "run/study/study.h"

namespace consim::python {
namespace {

using namespace nb::literals;
using run::Study;
using run::StudyOptions;

// `request.given.rule` is the caller's rule, or None. The sweep inserts the caller's other objects.
run::StudySubject subject_of(const RunRequest& request, bool has_model,
                             std::optional<std::int64_t> batch_size) {
  std::vector<std::string> settings =
      has_model ? settings_with_workload(request) : request.settings;
  if (!request.given.rule.is_none()) settings = settings_with_rule(request, std::move(settings));
  run::StudySubject subject = run::load_study_subject(
      {request.file.empty() ? "scenario" : request.file, request.text}, settings);
  put_batch_size(batch_size, subject.scenario);
  if (request.given.rule.is_none()) return subject;
  const auto rule = std::make_shared<PythonRule>(request.given.rule);
  put_rule({rule->name(), rule}, subject.scenario);
  return subject;
}

void bind_study_options(nb::module_& module) {
  nb::class_<run::CriterionOptions>(module, "CriterionOptions")
      .def_rw("metric", &run::CriterionOptions::metric)
      .def_rw("goal", &run::CriterionOptions::goal)
      .def_rw("tolerance", &run::CriterionOptions::tolerance);
  nb::class_<StudyOptions, run::CriterionOptions>(module, "StudyOptions")
      .def(nb::init<>())
      .def_rw("boundaries", &StudyOptions::boundaries)
      .def_rw("phases", &StudyOptions::phases)
      .def_rw("fractions", &StudyOptions::fractions)
      .def_rw("seeds", &StudyOptions::seeds)
      .def_rw("has_local_tests", &StudyOptions::has_local_tests)
      .def_rw("has_own_optimizer", &StudyOptions::has_own_optimizer)
      .def_rw("keeps_outdated", &StudyOptions::keeps_outdated)
      .def_rw("ddp_learning_rate", &StudyOptions::ddp_learning_rate);
}

}  // namespace

void bind_study(nb::module_& module) {
  bind_study_options(module);
  const auto make = [](Study* place, const std::string& text, const std::string& file,
                       const nb::dict& set, nb::object rule, bool has_model,
                       const StudyOptions& options, const std::string& folder,
                       std::optional<std::int64_t> batch_size) {
    const RunRequest request{text, file, settings_of(set), {nb::none(), std::move(rule)}};
    new (place) Study(subject_of(request, has_model, batch_size), options, folder);
  };
  nb::class_<Study>(module, "Study")
      .def("__init__", make, "scenario"_a, "file"_a, "set"_a, "rule"_a.none(), "has_model"_a,
           "options"_a, "folder"_a, "batch_size"_a = nb::none())
      .def_prop_ro("notes", [](const Study& study) { return study.design().notes; })
      .def_prop_ro("sweep", &Study::sweep, nb::rv_policy::copy)
      .def("has_caused", &Study::has_caused, "note"_a)
      .def("write_sweep", &Study::write_sweep)
      .def("advance", &Study::advance)
      .def("json", &Study::json)
      .def("text", &Study::text);
}

}  // namespace consim::python
