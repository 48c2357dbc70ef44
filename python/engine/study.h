// Binds run/study/study.h, for consim.study.
#pragma once

#include <nanobind/nanobind.h>

namespace consim::python {

void bind_study(nanobind::module_& module);

}  // namespace consim::python
