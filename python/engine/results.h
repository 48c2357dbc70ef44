// Python bindings for result files: column order, run status, and the comparison of several runs.
#pragma once

#include <nanobind/nanobind.h>

namespace consim::python {

namespace nb = nanobind;

void bind_results(nb::module_& module);

}  // namespace consim::python
