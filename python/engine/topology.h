// Python bindings for topologies: the report of `consim topology`, and the mixing matrices.
#pragma once

#include <nanobind/nanobind.h>

#include "topologies/spec.h"

namespace consim::python {

namespace nb = nanobind;

/// Reads a topology from a string as for the command, or from a dict of keys. Throws InputError.
topologies::TopologySpec spec_of(nb::handle given);

void bind_topology(nb::module_& module);

}  // namespace consim::python
