// Binds run/batch/gpu_assignment.h and models/installed_gpus.h, and selects the GPU of the engine's
// threads. The Python side is python/consim/_torch/devices.py.
#pragma once

#include <nanobind/nanobind.h>

namespace consim::python {

void bind_gpus(nanobind::module_& module);

}  // namespace consim::python
