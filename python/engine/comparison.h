// Binds the comparison of methods (run/compare/comparison.h) for python/consim/comparisons.py.
#pragma once

#include <nanobind/nanobind.h>

namespace consim::python {

void bind_comparison(nanobind::module_& module);

}  // namespace consim::python
