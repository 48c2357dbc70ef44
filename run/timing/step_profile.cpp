#include "run/timing/step_profile.h"

#include <utility>

namespace consim::run {

StepProfile profile_step(scenarios::Scenario scenario,
                         const std::function<Task(const scenarios::Scenario&)>& make) {
  std::vector<std::string> notes;
  if (scenario.cluster.device.size() > 1)
    notes.emplace_back("the nodes have different devices; the profile shows that of node 0");
  // With a step time, a timing-only run wouldn't count the work.
  if (std::exchange(scenario.cluster.step_time, {}))
    notes.emplace_back("runs of this scenario use cluster.step_time, not this time");
  if (scenario.cluster.has_client_steps())
    notes.emplace_back("runs of this scenario use the times of cluster.client_speeds instead");
  scenario.cluster.client_speeds.reset();
  scenario.run.timing_only = true;
  const Machine machine = make_machine(scenario, make ? make(scenario) : make_task(scenario));
  const NamedDevice device = device_of(scenario);
  return {.device = device.name,
          .layers = layer_times(device.profile, machine.work),
          .parts = step_parts(device.profile, machine.work),
          .batch_size = machine.work.samples,
          .message_size = machine.cluster.message_size,
          .notes = std::move(notes)};
}

const char* limit_name(sim::Limit limit) {
  switch (limit) {
    case sim::Limit::kKernels:
      return "kernels";
    case sim::Limit::kFlops:
      return "FLOP";
    case sim::Limit::kMemory:
      break;
  }
  return "memory";
}

}  // namespace consim::run
