// The extension module consim._engine, which is private to the Python package consim.
#include <nanobind/nanobind.h>
#include <nanobind/stl/string.h>

#include <exception>
#include <string>

#include "base/cores.h"
#include "base/errors.h"
#include "base/locks.h"
#include "base/numerics_version.h"
#include "base/option_names.h"
#include "python/engine/bindings.h"
#include "python/engine/callback.h"
#include "python/engine/counted_work.h"
#include "python/engine/cpu_kernels.h"
#include "python/engine/data.h"
#include "python/engine/given.h"
#include "python/engine/model_info.h"
#include "python/engine/program.h"
#include "python/engine/python_protocol.h"
#include "python/engine/python_rule.h"
#include "python/engine/stop_request.h"
#include "python/engine/topology.h"
#include "run/resume/numerics.h"

namespace consim::python {
namespace {

// Raises the original exception of Python code that the engine has called.
void translate_callback_error(const std::exception_ptr& thrown, void*) try {
  std::rethrow_exception(thrown);
} catch (const CallbackError& error) {
  nb::python_error(error.error()).restore();
}

// `type` is the class consim.InputError.
void translate_input_error(const std::exception_ptr& thrown, void* type) try {
  std::rethrow_exception(thrown);
} catch (const base::InputError& error) {
  PyErr_SetString(static_cast<PyObject*>(type), for_python(error).what());
}

}  // namespace
}  // namespace consim::python

NB_MODULE(_engine, module) {
  using namespace consim;
  using namespace consim::python;

  nb::set_leak_warnings(false);  // Python may exit while an interrupted run holds objects
  module.attr("__version__") = run::program_version();
  module.attr("numerics_version") = base::kNumericsVersion;
  const nb::exception<base::InputError> input_error(module, "InputError", PyExc_ValueError);
  input_error.attr("__module__") = "consim";
  nb::register_exception_translator(translate_input_error, input_error.ptr());
  nb::register_exception_translator(translate_callback_error);
  base::g_front_end = base::FrontEnd::kPython;
  bind_rules(module);
  bind_protocols(module);
  bind_topology(module);
  bind_sweep(module);
  bind_gpus(module);
  bind_study(module);
  bind_comparison(module);
  bind_exports(module);
  bind_evaluation(module);
  bind_results(module);
  bind_data(module);
  bind_counted_work(module);
  bind_program(module);
  bind_kernels(module);
  bind_memory(module);
  bind_script(module);
  bind_model_info(module);
  bind_runs(module);
  bind_timing(module);
  module.def("end_setup_if_stopped", &end_setup_if_stopped);
  module.def("usable_cores", &base::usable_cores);
  module.def(
      "supports_locks", [](const std::string& file) { return base::supports_locks(file); },
      nb::arg("file"));
}
