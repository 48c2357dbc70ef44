// Breaks a training step down by layer: the work, and its time on the scenario's device.
//
//   const StepProfile step = profile_step(scenario);
//   step.parts.longer();                   // seconds per step
//   step.layers.front().work.flops;
//
// Errors: those of make_task() and make_machine() (run/assembly/machine.h).
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "run/assembly/machine.h"
#include "scenarios/config/scenario.h"
#include "sim/cluster/nodes/profiles.h"

namespace consim::run {

struct StepProfile {
  std::string device;  ///< name of node 0's device profile
  std::vector<sim::LayerTime> layers;
  sim::StepParts parts;
  std::int64_t batch_size = 0;
  base::Bytes message_size{};
  std::vector<std::string> notes;

  double samples_per_second() const {
    return parts.longer() > 0 ? static_cast<double>(batch_size) / parts.longer() : 0;
  }
  const char* bottleneck() const { return parts.host > parts.device ? "host" : "device"; }
};

/// `make` builds the learner whose work is counted. The default is make_task().
StepProfile profile_step(scenarios::Scenario scenario,
                         const std::function<Task(const scenarios::Scenario&)>& make = {});

/// Returns "kernels", "FLOP" or "memory".
const char* limit_name(sim::Limit limit);

}  // namespace consim::run
