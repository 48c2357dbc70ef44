// Builds the rounds of a run (sim/learning/learner/rounds.h) from the keys of its algorithms
// (sim/algorithms/round.h) and its choice of clients (models/clients.h).
//
//   resolve_local_epochs(scenario, parts);
//   parts.rounds = std::make_shared<sim::Rounds>(rounds_of(scenario, parts));
//   const base::NodeId client = parts.rounds->client(node, step);
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/note.h"
#include "models/clients.h"
#include "run/assembly/assembly.h"
#include "sim/results/header.h"

namespace consim::run {

/// Sets the period of the phases that have `local_epochs`. Throws InputError unless all phases have
/// the same kind of passes, and all rounds begin with an epoch.
void resolve_local_epochs(const scenarios::Scenario& scenario, Assembly& parts);

models::ClientSampler sampler_of(const scenarios::Scenario& scenario, const Assembly& parts);
/// Returns the rounds. Requires a learner with one node per client, if there is a learner. Throws
/// InputError if the run counts rounds, but they differ in length.
sim::Rounds rounds_of(const scenarios::Scenario& scenario, const Assembly& parts);

/// Returns the number of steps among begin, …, end − 1 in which the node has a mini-batch.
std::int64_t trained_steps(const Assembly& parts, base::NodeId node, std::int64_t begin,
                           std::int64_t end);

/// Returns the clients of all rounds, or none if they aren't sampled or too many to store.
results::RoundsRecord rounds_record(const Assembly& parts);

/// Returns whether the steps of a round may depend on its length, because of local epochs, a custom
/// rule or a model's round hooks. The round of `step` then can't be shortened once it has begun.
bool has_fixed_rounds(const Assembly& parts, std::int64_t step);

/// Returns the number of steps that are the same whether the algorithm ends after `end` steps or
/// continues, apart from what the last step of any round does.
std::int64_t steps_before_cut(const Assembly& parts, std::int64_t end);

/// Returns notes on clients that can't take part, or whose rounds aren't stored.
std::vector<base::Note> round_notes(const Assembly& parts);

}  // namespace consim::run
