// Step times and links that belong to clients, and follow them from node to node.
//
// Client j has the step time c_j, and reaches the core of the network with the latency α_j, the
// download bandwidth D_j and the upload bandwidth U_j. A server is in the core
// (server_transfers.h). Between two clients, m bytes take
//
//   o + α_i + α_j + m / min(U_i, D_j)
//
// and a collective runs on a star of its clients' links. Properties that aren't given remain those
// of the node and the network; the network's latency counts once per message.
//
//   cluster.speeds = std::make_shared<ClientSpeeds>(draw_speeds(properties, 100, seed));
//   link_of(cluster, node, step).upload;
//   all_reduce_cost(in_step(cluster, step), kind, size);
#pragma once

#include <cstdint>
#include <vector>

#include "sim/cluster/cluster.h"
#include "sim/cluster/nodes/client_config.h"

namespace consim::sim {

/// Each list has one value per client, or none.
struct ClientSpeeds {
  std::vector<base::Duration> step_time = {}, latency = {};
  std::vector<base::Bandwidth> download = {}, upload = {};
};

/// Requires lists of 1 or `clients` values. Durations are capped at base::kMaxModeledDuration.
ClientSpeeds draw_speeds(const ClientProperties& properties, int clients, std::uint64_t seed);

/// Returns whether clients have their own latency or bandwidths.
bool has_client_links(const Cluster& cluster);

struct ClientLink {
  base::Duration latency;
  base::Bandwidth download, upload;
};

/// Returns the link of the client that the node runs in this step. Requires Cluster::speeds.
ClientLink link_of(const Cluster& cluster, base::NodeId node, std::int64_t step);
/// Returns the latency, the sender's upload and the receiver's download of a message.
ClientLink between(const Cluster& cluster, const ClientLink& sender, const ClientLink& receiver);

/// Returns a cluster without Cluster::speeds, whose nodes have the step times and links of their
/// clients in this step. Apply it before `subcluster`. O(nodes).
Cluster in_step(Cluster cluster, std::int64_t step);

}  // namespace consim::sim
