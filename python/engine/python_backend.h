// A backend whose operations run in PyTorch. The Python side is python/consim/_backend/.
//
//   const auto backend = make_python_backend(learner, training, store, options);
//
// Python gets rows by their numbers, and functions for the host's copies. Scalar results come
// back in one array, in the order of the calls. No function requires the GIL.
#pragma once

#include <memory>

#include "python/engine/python_learner.h"
#include "sim/learning/tasks/backend.h"

namespace consim::python {

/// Returns null if `training` leaves all tasks to the host.
std::shared_ptr<sim::Backend> make_python_backend(const PythonLearner& learner,
                                                  const nb::object& training, sim::Store& store,
                                                  const sim::BackendOptions& options);

}  // namespace consim::python
