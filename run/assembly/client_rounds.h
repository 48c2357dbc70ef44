// Which client trains on which node, and in which steps: client sampling (models/clients.h) and
// local epochs (sim/algorithms/rules/fedavg.h).
//
//   resolve_local_epochs(scenario, parts);
//   const base::NodeId client = client_of(parts)(node, step);
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "models/clients.h"
#include "run/assembly/assembly.h"
#include "sim/results/header.h"
#include "sim/results/rows.h"

namespace consim::run {

/// Sets the period of the phases that have `local_epochs`. Throws InputError unless all phases have
/// the same kind of passes, and all rounds begin with an epoch.
void resolve_local_epochs(const scenarios::Scenario& scenario, Assembly& parts);

/// Returns the rounds. Requires a learner with one node per client, if there is a learner.
sim::Rounds rounds_of(const Assembly& parts);

models::ClientSampler sampler_of(const Assembly& parts);
/// Returns the client by node and step. Without client sampling, that is the node.
std::function<base::NodeId(base::NodeId, std::int64_t)> client_of(const Assembly& parts);

/// Returns sim::Gossip::Config::skips.
std::function<bool(base::NodeId, std::int64_t)> skipped_steps(const Assembly& parts);
/// Returns the number of steps among begin, …, end − 1 in which the node has a mini-batch.
std::int64_t trained_steps(const Assembly& parts, base::NodeId node, std::int64_t begin,
                           std::int64_t end);

/// Returns the clients of all rounds, or none if they aren't sampled or too many to store.
results::RoundsRecord rounds_record(const Assembly& parts);

/// Returns notes on clients that can't take part, or whose rounds aren't stored.
std::vector<std::string> round_notes(const Assembly& parts);

}  // namespace consim::run
