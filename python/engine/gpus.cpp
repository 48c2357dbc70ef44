// Binds run/batch/gpu_assignment.h and models/installed_gpus.h, and selects the GPU of the engine's
// threads. The Python side is python/consim/_torch/devices.py.
#include <nanobind/stl/string.h>
#include <nanobind/stl/vector.h>

#include <string>
#include <utility>
#include <vector>

#include "models/installed_gpus.h"
#include "python/engine/bindings.h"
#include "python/engine/callback.h"
#include "run/batch/gpu_assignment.h"
#include "sim/learning/tasks/thread_setup.h"

namespace consim::python {
namespace {

int exchange_gpu_of_new_threads(int index) {
  thread_local int selected = -1;
  sim::thread_setup() = nullptr;
  if (index >= 0)
    sim::thread_setup() = [index] {
      const nb::gil_scoped_acquire lock;
      call(nb::module_::import_("torch.cuda").attr("set_device"), index);
    };
  return std::exchange(selected, index);
}

}  // namespace

void bind_gpus(nb::module_& module) {
  using namespace nb::literals;
  module.def("has_nvidia_gpu", &models::has_nvidia_gpu);
  module.def("note_on_unused_gpu", &models::note_on_unused_gpu, "reason"_a);
  module.def("exchange_gpu_of_new_threads", &exchange_gpu_of_new_threads, "index"_a,
             "Sets the CUDA device of the engine's threads that this thread starts, or -1 for "
             "none. Returns the previous one.");
  nb::class_<run::GpuAssignment>(module, "GpuAssignment")
      .def(nb::init<std::vector<std::string>, std::string>(), "gpus"_a, "folder"_a)
      .def("take", &run::GpuAssignment::take, "job"_a, "preferred"_a)
      .def("release", &run::GpuAssignment::release, "job"_a);
}

}  // namespace consim::python
