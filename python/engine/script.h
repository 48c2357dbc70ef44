// Connects run/script.h to the launcher in python/consim/launcher.
#pragma once

#include <nanobind/nanobind.h>

namespace consim::python {

/// Defines the class ScriptRun, and sets run::script_launcher().
void bind_script(nanobind::module_& module);

}  // namespace consim::python
