// Decides what becomes of a sampled client's state, where the scenario doesn't say. No client
// inherits another's, unless `cluster.client_state.owner` is "node".
//
//   state        by default                        with a quorum or a delayed average
//   optimizer    follows its client                starts afresh in each round
//   buffers      are averaged with the model       the same, or an error if they can't be
//   attributes   follow their client               an error if training changes any
//
// The optimizer of an all-reduce of gradients is the same on all nodes, so it stays there. These
// choices depend on the scenario alone, so that a stored run can be timed again without its model.
//
//   round_of(with_client_owners(scenario, 0)).optimizer();     // OptimizerState::kClient
#pragma once

#include <cstddef>

#include "scenarios/config/scenario.h"

namespace consim::run {

/// Returns the phase's algorithm with the implied members of its sim::RoundConfig.
scenarios::AlgorithmConfig with_client_owners(const scenarios::Scenario& scenario,
                                              std::size_t phase);

/// Returns `cluster.client_state`, with the owner of attributes if they follow their clients.
sim::PrivateState client_state_of(const scenarios::Scenario& scenario);

}  // namespace consim::run
