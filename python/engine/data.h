// Built-in datasets, models and losses for training with Python's PyTorch. The Python side is
// python/consim/built_in.py.
//
//   data = _engine.Data({"name": "cifar10", "data_dir": "data"}, 1)
//   inputs, targets = data.batch(True, indices, None)
//
// The engine reads the data and assembles mini-batches. Python defines the same models as the C++
// code, and trains them with the installed PyTorch.
#pragma once

#include <nanobind/nanobind.h>

#include <cstdint>
#include <memory>

#include "models/network_learner.h"
#include "sim/learning/learner/learner.h"

namespace consim::python {

namespace nb = nanobind;

/// Creates the learner of a scenario with a built-in model and dataset. `make_task` builds their
/// training.Task. Requires the GIL.
std::unique_ptr<sim::Learner> make_built_in(const nb::object& make_task,
                                            const models::NetworkLearnerConfig& config,
                                            models::Dataset data);

void bind_data(nb::module_& module);

}  // namespace consim::python
