// Computes the memory that a run needs without allocating it, and compares it with the budget.
//
//   const MemoryNeed need = memory_need(scenario, parts, /*threads=*/2);
//   need.in_ram();
//   const std::string warning = check_memory(scenario, parts, 2);      // may throw
//
// The number of model-sized rows depends on the algorithm, the graph and the timing. It is counted
// by simulating the first two periods of each phase with a model of 64 parameters, so it also holds
// for custom algorithms. Activations are estimated from the counted work of a step.
//
// Not included: queues of messages that keep growing on a congested network, the sums that wait for
// a straggler under an omniscient attack, and Hessian measurements.
#pragma once

#include <cstdint>
#include <string>

#include "run/assembly/assemble.h"
#include "run/assembly/memory_budget.h"
#include "run/notes/notes.h"  // released programs get notes_on() through this header
#include "scenarios/config/scenario.h"

namespace consim::run {

/// Sizes in bytes.
struct MemoryNeed {
  std::int64_t resident = 0;  ///< in use already: libraries, data, the caller's model
  std::int64_t nodes = 0;     ///< the nodes' variables and messages that are in RAM
  std::int64_t scratch = 0;   ///< those in the scratch folder
  std::int64_t workers = 0;   ///< the workers' models, gradients and activations
  std::int64_t metrics = 0;   ///< the averaged model, and running sums
  std::int64_t in_ram() const { return resident + nodes + workers + metrics; }
};

MemoryNeed memory_need(const scenarios::Scenario& scenario, const Assembly& parts, int threads);

/// Throws InputError if the run needs over 1.25 times its budget, or more disk space than the
/// scratch folder has. Returns a warning if it needs over 0.8 times the budget, and otherwise an
/// empty string. Creates the scratch folder.
std::string check_memory(const scenarios::Scenario& scenario, const Assembly& parts, int threads);

}  // namespace consim::run
