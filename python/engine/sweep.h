// Plans the runs of a sweep, which python/consim/sweeps.py then executes.
#pragma once

#include <nanobind/nanobind.h>

namespace consim::python {

namespace nb = nanobind;

void bind_sweep(nb::module_& module);

}  // namespace consim::python
