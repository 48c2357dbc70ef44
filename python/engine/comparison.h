// Binds the comparison of methods (run/methods/comparison.h) for python/consim/methods.py.
#pragma once

#include <nanobind/nanobind.h>

namespace consim::python {

void bind_comparison(nanobind::module_& module);

}  // namespace consim::python
