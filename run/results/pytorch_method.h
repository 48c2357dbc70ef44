// Writes a scenario's method as a Python file that trains with PyTorch alone, under torchrun.
//
//   write_file("method.py", pytorch_method(load_scenario("recommended.toml")));
//
// The file is pytorch_method.py, with everything that the library resolves as data: the phases'
// steps, the mixing weights, and the learning rates as a polyline that is within 1e-7 of their
// maximum. It covers DDP, D-SGD on a static or periodic graph, local SGD with exact averages,
// DiLoCo and Streaming DiLoCo, the last three also with int8, and SparseLoCo. Keys that only
// describe the cluster's speed, the model, the data or the measurements have no part in it.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/embedded_text.h"
#include "base/errors.h"
#include "scenarios/config/scenario.h"

namespace consim::run {

/// Returns a problem for each key that the file can't honor.
std::vector<base::Problem> obstacles_to_export(const scenarios::Scenario& scenario);

/// Returns the file's text. Without `steps_per_epoch`, it loads the data if a length is in epochs
/// and the scenario doesn't tell their size. Throws InputError, also for obstacles_to_export().
std::string pytorch_method(const scenarios::Scenario& scenario,
                           std::optional<double> steps_per_epoch = {});

/// Returns pytorch_method.py.
std::span<const base::EmbeddedText> embedded_programs();

}  // namespace consim::run
