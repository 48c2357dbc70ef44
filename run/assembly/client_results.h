// What a result says about each client.
#pragma once

#include <cstdint>
#include <vector>

#include "run/assembly/assembly.h"
#include "sim/results/rows.h"

namespace consim::run {

/// Returns sim::Plan::evaluated_clients. Requires a learner with one node per client.
int evaluated_clients(const scenarios::Scenario& scenario, const Assembly& parts);

/// Returns whether the result has the table /clients. Without client sampling, it describes the
/// nodes' own models, if the scenario speaks of clients or each node has its own test set.
bool has_client_table(const scenarios::Scenario& scenario, const Assembly& parts);

/// Returns the rows of that table after this many steps, given Swarm::client_scores.
std::vector<results::ClientRow> client_rows(const Assembly& parts, std::int64_t steps,
                                            const std::vector<sim::WeightedScore>& scores);

}  // namespace consim::run
