// Python bindings for the questions about a scenario that need no training: `consim validate`,
// `profile` and `calibrate`, and the ranking of topologies. Each has a Python module of its name.
#pragma once

#include <nanobind/nanobind.h>

namespace consim::python {

namespace nb = nanobind;

void bind_timing(nb::module_& module);

}  // namespace consim::python
