// The bindings whose source files offer nothing else to the rest of the module. Each function is
// defined in the file of its name, which describes it.
#pragma once

#include <nanobind/nanobind.h>

namespace consim::python {

namespace nb = nanobind;

void bind_comparison(nb::module_& module);
void bind_evaluation(nb::module_& module);
void bind_exports(nb::module_& module);
void bind_gpus(nb::module_& module);
/// Defines file_of_row and copy_blocks.
void bind_memory(nb::module_& module);
void bind_results(nb::module_& module);
void bind_runs(nb::module_& module);
/// Defines the class ScriptRun, and sets run::script_launcher().
void bind_script(nb::module_& module);
void bind_study(nb::module_& module);
void bind_sweep(nb::module_& module);
void bind_timing(nb::module_& module);

}  // namespace consim::python
