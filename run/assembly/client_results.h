// What a result says about each client.
#pragma once

#include <cstdint>
#include <vector>

#include "run/assembly/assembly.h"
#include "sim/results/rows.h"

namespace consim::run {

/// Returns sim::Plan::evaluated_clients. Requires a learner with one node per client.
int evaluated_clients(const scenarios::Scenario& scenario, const Assembly& parts);

/// Returns the rows of /clients after this many steps, given Swarm::client_scores.
std::vector<results::ClientRow> client_rows(const Assembly& parts, std::int64_t steps,
                                            const std::vector<sim::Score>& scores);

}  // namespace consim::run
