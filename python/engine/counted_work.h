// Converts the operator calls that python/consim/_cost/operators.py has traced into FLOPs and
// bytes.
#pragma once

#include <nanobind/nanobind.h>

#include <vector>

#include "sim/learning/learner/learner.h"

namespace consim::python {

/// Returns the work of each element of `calls`, a list of operators.Call. Requires the GIL.
std::vector<sim::OperatorWork> counted_work(nanobind::handle calls);

void bind_counted_work(nanobind::module_& module);

}  // namespace consim::python
