// Connects the options of federated learning to a run: the state that belongs to clients, a server,
// and the notes on a round's keys (sim/algorithms/round.h).
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "run/assembly/assembly.h"
#include "sim/learning/client_states.h"

namespace consim::run {

/// Returns each client's number of samples, or an empty list if they are equal or unknown.
std::vector<std::int64_t> unequal_shard_sizes(const Assembly& parts);

/// Returns the exchanges of all kinds of steps.
std::vector<sim::Exchange> all_exchanges(const sim::Rule& rule);

/// Returns whether the phase weights clients by their numbers of samples.
bool weights_by_samples(const PhaseParts& phase);

/// Returns the number of variables of the optimizer's state.
std::int64_t optimizer_rows(const Assembly& parts);

/// Returns the steps at which an all-reduce of gradients meets nodes with different optimizers. It
/// would never bring them together, so it starts with new ones.
std::set<std::int64_t> ddp_restarts(const Assembly& parts);

/// Returns which state belongs to clients. The caller sets the function `client`.
sim::ClientStates::Config client_states(const Assembly& parts);

/// Returns the bytes that the clients' state takes once all of them have taken part.
std::int64_t client_state_bytes(const scenarios::Scenario& scenario, const Assembly& parts);

/// Throws InputError if variables that differ between sampled clients would stay on the node.
void require_no_inherited_variables(const std::string& table,
                                    const scenarios::AlgorithmConfig& algorithm);

/// Throws InputError if the run can't honor one of the options.
void check_federated(const scenarios::Scenario& scenario, const Assembly& parts);

/// Returns notes on keys without an effect, and on rounds that a client may miss.
std::vector<std::string> federated_notes(const scenarios::Scenario& scenario,
                                         const Assembly& parts);
/// Returns notes on the table of client speeds, and on the keys that these speeds replace.
std::vector<std::string> client_speed_notes(const scenarios::Scenario& scenario);

}  // namespace consim::run
