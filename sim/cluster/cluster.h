// The cluster's cost model: how much simulated time computation, messages and collectives take. A
// Cluster is immutable; the state of the network ports is in Network.
//
//   Cluster cluster{.nodes = 4, .step_time = {Duration{12'000'000}}, .link = link};
//   compute_time(cluster, node, step);       // nominal time × jitter factor, rounded once
#pragma once

#include <functional>
#include <limits>
#include <memory>
#include <optional>
#include <vector>

#include "sim/cluster/collective.h"
#include "sim/cluster/fabrics/fabric.h"
#include "sim/cluster/fabrics/network.h"
#include "sim/cluster/nodes/distribution.h"
#include "sim/cluster/nodes/disturbances.h"
#include "sim/cluster/nodes/profiles.h"
#include "sim/learning/learner/members.h"

namespace consim::sim {

/// The network as NCCL's collectives find it. They use all ports of a server for one connection,
/// and may have rates of their own (NcclRates).
struct NcclNetwork {
  LinkModel link = {};
  Fabric fabric = {};
  std::optional<base::Bandwidth> switch_reduction = {};
  int switch_hosts = 1;          ///< consecutive hosts that share such a switch
  int gpus = 1, ports = 1;       ///< of a server
  NcclTransport transport = {};  ///< of the link between hosts
};

struct ClientSpeeds;

/// PyTorch's default `bucket_cap_mb`, and the size of the first bucket with that default.
inline constexpr base::Bytes kDdpBucket{25 << 20}, kFirstDdpBucket{1 << 20};

/// When a TCP connection has to grow its congestion window (tcp.h).
enum class SlowStart : std::uint8_t { kNever, kWhenNew, kAfterIdle };

struct Cluster {
  int nodes = 1;
  std::uint64_t seed = 0;
  /// Nominal compute time of a step: one value for all nodes, or one per node.
  std::vector<base::Duration> step_time = {base::Duration{1}};
  Distribution jitter = Constant{};  ///< multiplies the nominal time
  OutageConfig outages = NoOutages{};
  std::vector<MembershipSpan> stays = {};  ///< nodes that join late or leave permanently
  LinkModel link = {};
  Loss loss = {};
  Fabric fabric = {};           ///< with Sharing::kFlows
  std::vector<int> hosts = {};  ///< fabric host of each node; empty: node i is on host i
  AllReduce all_reduce = AllReduce::kRing;
  int group = 1;  ///< nodes per server (CollectiveSize::group)
  /// Rate of summing received data.
  base::Bandwidth reduction{std::numeric_limits<double>::infinity()};
  /// Size of the buckets that are sent during the backward pass; 0 disables the overlap. Without a
  /// size, an all-reduce of gradients has DDP's (ddp.h), and gossip has none.
  std::optional<base::Bytes> bucket = base::Bytes{};
  base::Bytes message_size = {};  ///< size of one uncompressed variable on the wire
  /// Fraction of a step that its last micro-batch takes. Only that backward pass can overlap.
  double last_micro_batch = 1;
  /// Bandwidth of a server that replaces the all-reduce in exact averages (server_cost).
  std::optional<base::Bandwidth> server_bandwidth = {};
  std::optional<NcclNetwork> nccl = {};  ///< empty if it equals `link` and `fabric`
  /// Step times and links that belong to clients, and replace those above (client_speeds.h).
  std::shared_ptr<const ClientSpeeds> speeds = {};
  /// Returns the client that a node runs in a step. Null if node i runs client i.
  std::function<base::NodeId(base::NodeId, std::int64_t)> client = {};
  int servers = 0;  ///< number of nodes that compute no gradients, in an asynchronous run
  SlowStart slow_start = SlowStart::kNever;
  /// Sizes of the model's parameter tensors, which add up to message_size, or none if unknown.
  std::vector<base::Bytes> tensors = {};
  base::Bytes buffer_size = {};  ///< of the model's buffers, which DDP broadcasts

  base::Bytes first_bucket() const {
    return bucket.value_or(is_library(all_reduce) ? kFirstDdpBucket : kDdpBucket);
  }
  base::Bytes gossip_bucket() const { return bucket.value_or(base::Bytes{}); }
  base::Bytes gradient_bucket() const { return bucket.value_or(kDdpBucket); }
  /// Replaces `step_time` if sampled clients are stragglers: one value per client, or none.
  std::vector<base::Duration> client_step_time = {};
  /// Returns the time of a node's mini-batch in a step, relative to the nominal time. Null for 1.
  std::function<double(base::NodeId, std::int64_t)> batch_factor = {};
};

inline base::NodeId client_on(const Cluster& cluster, base::NodeId node, std::int64_t step) {
  return cluster.client ? cluster.client(node, step) : node;
}

/// Returns the cluster with the link and the fabric of NCCL's collectives.
Cluster as_nccl(Cluster cluster);

/// Returns the compute time of local step `step` on `node`: round(nominal · factor(seed, node,
/// step)), capped at the clock's range (base::kEndOfTime). The nominal time is that of the node's
/// client, if it has one. The factor is the product of the jitter and the batch's factor.
base::Duration compute_time(const Cluster& cluster, base::NodeId node, std::uint32_t step);

/// Returns the cluster restricted to `nodes`, to compute the cost of collectives among them.
Cluster subcluster(const Cluster& cluster, const std::vector<base::NodeId>& nodes);

/// Returns the cost of an average through the server: all n nodes upload m bytes, and then all
/// download the mean. With the server's bandwidth S, each direction takes o + α + max(m/B, nm/S).
/// Requires a server_bandwidth.
CollectiveCost server_cost(const Cluster& cluster, base::Bytes size);

/// Returns the host that a node runs on.
int host_of(const Cluster& cluster, base::NodeId node);

}  // namespace consim::sim
