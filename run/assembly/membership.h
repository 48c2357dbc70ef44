// Churn: nodes that join late or leave permanently, and the topology among the current members.
//
// The topology is rebuilt for the current number of members, which are assigned to its vertices in
// ascending order. If the graph family doesn't support that size (a hypercube or a graph file, for
// example), each node adds the weights of its absent neighbors to its self-weight.
//
//   const auto eight = topology_among(ring_of_ten, {0, 1, 2, 4, 5, 6, 7, 9});    // a ring of eight
//   const auto w = on_places(eight.mixing, {0, 1, 2, 4, 5, 6, 7, 9}, 10);        // 3 and 8: alone
#pragma once

#include <cstdint>
#include <vector>

#include "base/node.h"
#include "scenarios/config/scenario.h"
#include "sim/algorithms/gossip.h"
#include "sim/learning/learner/members.h"
#include "topologies/spec.h"

namespace consim::run {

/// Returns when nodes join and leave in a run of `steps` steps. Throws InputError if some step has
/// no honest member, or no member that was also present before.
std::vector<sim::MembershipSpan> checked_stays(const scenarios::Scenario& scenario,
                                               std::int64_t steps);

/// Returns the topology among `nodes`, which must be non-empty and ascending.
topologies::Topology topology_among(const topologies::Topology& all,
                                    const std::vector<base::NodeId>& nodes);
/// Embeds the members' mixing matrices in matrices over `all` nodes. Absent nodes keep their own
/// values.
topologies::MixingSequence on_places(const topologies::MixingSequence& mixing,
                                     const std::vector<base::NodeId>& nodes, int all);

/// Returns the nodes that join at `step`. Each is assigned a sponsor: the next node in cyclic index
/// order that is a member both before and after the change.
std::vector<sim::Newcomer> newcomers(const sim::Members& members, std::int64_t step);

}  // namespace consim::run
