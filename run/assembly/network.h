// Builds the simulated network of a scenario: its link, its fabric and its servers.
//
//   sim::Cluster cluster{.nodes = 16};
//   connect(cluster, scenario.cluster.network);
#pragma once

#include "scenarios/config/scenario.h"
#include "sim/cluster/cluster.h"

namespace consim::run {

/// Sets everything in the cluster that describes its network. Requires a validated configuration.
void connect(sim::Cluster& cluster, const scenarios::NetworkConfig& network);

/// Returns the link between hosts, with the scenario's own values instead of the profile's.
sim::LinkProfile outer_link(const scenarios::NetworkConfig& network);

}  // namespace consim::run
