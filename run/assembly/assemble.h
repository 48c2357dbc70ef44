// Builds the components of a run from its scenario: machine, phases, schedule and algorithm.
//
//   Assembly parts = assemble(scenario, "ring.h5");
//   sim::Variables variables;
//   auto algorithm = make_algorithm(parts, variables);
//   auto swarm = make_swarm(scenario, parts, variables, threads);
//   Engine engine(parts.machine.cluster, {*algorithm, swarm.get(), observer});
//
// Errors: InputError, with the scenario's keys, for problems that show only when the data are
// loaded (run/assembly/machine.h, run/assembly/phases.h), and for runs that would overflow an
// integer (run/assembly/limits.h).
#pragma once

#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "run/assembly/assembly.h"
#include "scenarios/config/scenario.h"
#include "sim/kernel/algorithm.h"
#include "sim/learning/swarm.h"

namespace consim::run {

/// Assembles a run. `output` is the result file, next to which the pilots are stored; without it,
/// no reference run is read (PhaseSetting). `device` is the training device, or empty if nothing
/// will be trained.
Assembly assemble(const scenarios::Scenario& scenario,
                  const std::optional<std::filesystem::path>& output = {},
                  const std::string& device = "");
/// Assembles a run with a custom learner.
Assembly assemble(const scenarios::Scenario& scenario,
                  const std::optional<std::filesystem::path>& output, Task task);
/// Assembles a run on a given machine, without reading any reference run.
Assembly assemble_on(const scenarios::Scenario& scenario, Machine machine);

/// Builds the algorithm and declares its variables, which the Swarm needs. Both arguments must
/// outlive the result, because loading a checkpoint may build further algorithms from them.
std::unique_ptr<sim::Algorithm> make_algorithm(const Assembly& parts, sim::Variables& variables);
/// Returns the roles that the scenario's algorithm gives its nodes, if its code is there.
sim::Roles roles_of(const scenarios::Scenario& scenario, sim::Variables variables = {});
/// Returns whether a single node has the evaluated model, which then needs no final average.
inline bool evaluates_one_node(const scenarios::Scenario& scenario) {
  return roles_of(scenario).evaluated_nodes.size() == 1;
}
/// Returns the message sizes of compressed variables, scaled by `cluster.message_size` if it is
/// set. Without a learner, the parameters are treated as a single float32 tensor.
sim::MessageSizes message_sizes(const Assembly& parts, const sim::Variables& variables);
/// Builds the Swarm that trains the machine's learner, which must outlive it. Returns null for a
/// timing-only run.
std::unique_ptr<sim::Swarm> make_swarm(const scenarios::Scenario& scenario, const Assembly& parts,
                                       const sim::Variables& variables,
                                       const sim::Threads& threads);

}  // namespace consim::run
