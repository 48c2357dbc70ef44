// Python bindings for topologies: the report of `consim topology`, and the mixing matrices.
#pragma once

#include <nanobind/nanobind.h>

namespace consim::python {

namespace nb = nanobind;

void bind_topology(nb::module_& module);

}  // namespace consim::python
