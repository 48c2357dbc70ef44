// Builds the simulated network of a scenario: its link, its fabric and its servers.
//
//   sim::Cluster cluster{.nodes = 16};
//   connect(cluster, scenario.cluster.network);
#pragma once

#include <memory>

#include "scenarios/config/scenario.h"
#include "sim/cluster/client_speeds.h"

namespace consim::run {

/// Sets everything in the cluster that describes its network. Requires a validated configuration.
void connect(sim::Cluster& cluster, const scenarios::NetworkConfig& network);

/// Returns whether the scenario's messages and collectives pay for TCP (sim/cluster/tcp.h).
bool uses_tcp(const scenarios::NetworkConfig& network);

/// Returns whether the cluster's window may limit the rate of some route.
bool may_fill_window(const sim::Cluster& cluster);

/// Returns the step times and links that belong to clients, or null if there are none.
std::shared_ptr<const sim::ClientSpeeds> client_speeds(const scenarios::Scenario& scenario);

/// Returns the link between hosts, with the scenario's own values instead of the profile's.
sim::LinkProfile outer_link(const scenarios::NetworkConfig& network);

}  // namespace consim::run
