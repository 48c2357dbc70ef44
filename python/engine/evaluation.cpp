// The Python binding of run/stored_model.h. The Python side is python/consim/evaluations.py.
#include <nanobind/stl/optional.h>
#include <nanobind/stl/string.h>

#include <string>

#include "python/engine/bindings.h"
#include "python/engine/callback.h"
#include "python/engine/given.h"
#include "run/stored_model.h"

namespace consim::python {
namespace {

// `custom` is None for a built-in model. Otherwise it is a function of the run's params, its number
// of clients and its seed, and returns the task, its runner and the number of its training samples.
nb::dict evaluate_stored(const std::string& result, run::EvaluationOptions options,
                         nb::handle custom, nb::handle make_task, nb::handle warn) {
  Given given{.task = nb::none(), .rule = nb::none(), .make_task = nb::borrow(make_task)};
  options.note = notes_to(warn);
  options.make_task = [&](const scenarios::Scenario& one) {
    return task_of(one, given, options.device);
  };
  if (!custom.is_none())
    options.custom_samples = [&](const scenarios::Scenario& stored) {
      const nb::gil_scoped_acquire lock;
      const nb::object made = custom(params_in(stored), shards(stored), stored.seed);
      given.task = made[0];
      given.runner = made[1];
      return nb::cast<std::int64_t>(made[2]);
    };
  run::StoredScores scores;
  {
    const nb::gil_scoped_release others;
    scores = evaluate_stored_model(result, options);
  }
  nb::dict values;
  values["step"] = scores.step;
  for (const auto& [name, value] : scores.values) values[name.c_str()] = value;
  return values;
}

}  // namespace

void bind_evaluation(nb::module_& module) {
  using namespace nb::literals;
  using Options = run::EvaluationOptions;
  nb::class_<Options>(module, "EvaluationOptions")
      .def(nb::init<>())
      .def_rw("sharpness", &Options::sharpness)
      .def_rw("recompute_batch_norm", &Options::recompute_batch_norm)
      .def_rw("train_samples", &Options::train_samples)
      .def_rw("test_samples", &Options::test_samples)
      .def_rw("gradient_samples", &Options::gradient_samples)
      .def_rw("threads", &Options::threads)
      .def_rw("device", &Options::device);
  module.def("evaluate", &evaluate_stored, "result"_a, "options"_a, "custom"_a.none(),
             "make_task"_a, "warn"_a);
}

}  // namespace consim::python
