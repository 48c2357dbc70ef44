// The work of the operators that python/consim/operators.py has observed.
#pragma once

#include <nanobind/nanobind.h>

#include <vector>

#include "sim/learning/learner.h"

namespace consim::python {

/// `calls`: a list of operators.Call. Requires Python's lock.
std::vector<sim::OperatorWork> counted_work(nanobind::handle calls);

void bind_counted_work(nanobind::module_& module);

}  // namespace consim::python
