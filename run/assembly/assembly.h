// The components of a run, as assemble() builds them from its scenario (run/assembly/assemble.h).
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "run/assembly/machine.h"
#include "run/assembly/phases.h"
#include "sim/learning/learner/rounds.h"
#include "sim/learning/operations/private_state.h"
#include "sim/learning/optimizers/optimizer.h"
#include "sim/learning/schedules/plan.h"

namespace consim::run {

struct Assembly {
  Machine machine;
  sim::Plan plan;
  std::vector<PhaseParts> phases;     ///< the phases that are run; the first starts at step 0
  std::int64_t checkpoint_every = 0;  ///< in logical steps; 0: no step-based checkpoints
  sim::Optimizer optimizer = {};
  sim::LearningRate learning_rate = {};
  /// One entry per phase, starting with the first phase that changes the optimizer. Includes phases
  /// after the end of the run.
  std::vector<sim::OptimizerChange> optimizer_changes = {};
  bool clients_take_turns = false;  ///< client sampling is used (models/clients.h)
  std::vector<std::int64_t> shard_sizes =
      {};           ///< see unequal_shard_sizes (run/assembly/federated.h)
  int clients = 1;  ///< as many as nodes without client sampling
  sim::PrivateColumns private_columns = {};
  bool has_private_state = false;  ///< is known even without a learner
  std::shared_ptr<const sim::Rounds> rounds = {};
  bool clips_gradients = false;

  /// Returns the phase that has this step.
  const PhaseParts& phase_at(std::int64_t step) const {
    std::size_t phase = phases.size() - 1;
    while (phases[phase].start > step) --phase;
    return phases[phase];
  }
  /// Returns the first logical step after `phase`.
  std::int64_t end_of(std::size_t phase) const {
    return phase + 1 < phases.size() ? phases[phase + 1].start : plan.steps;
  }
};

/// Returns whether the previous phase's algorithm continues in `phase` with its state, because
/// neither the algorithm nor the topology changes. Requires phase > 0.
bool continues(const Assembly& parts, std::size_t phase);

}  // namespace consim::run
