#include "sim/cluster/cluster.h"

#include <algorithm>
#include <cmath>

#include "sim/cluster/client_speeds.h"
#include "sim/cluster/fabrics/network.h"
#include "sim/cluster/fabrics/resends.h"

namespace consim::sim {

namespace {

constexpr base::Duration kForever = base::kEndOfTime.time_since_epoch();

}  // namespace

base::Duration compute_time(const Cluster& cluster, base::NodeId node, std::uint32_t step) {
  const auto index = cluster.step_time.size() == 1 ? 0 : static_cast<std::size_t>(node);
  base::Duration nominal = cluster.step_time[index];
  const std::vector<base::Duration>& of_clients = cluster.speeds && cluster.client_step_time.empty()
                                                      ? cluster.speeds->step_time
                                                      : cluster.client_step_time;
  if (!of_clients.empty()) [[unlikely]]
    nominal = of_clients[static_cast<std::size_t>(client_on(cluster, node, step))];
  const bool is_constant = std::holds_alternative<Constant>(cluster.jitter);
  if (is_constant && !cluster.batch_factor) return std::min(nominal, kForever);
  double factor = is_constant ? 1 : draw(cluster.jitter, cluster.seed, node, step);
  if (cluster.batch_factor) factor *= cluster.batch_factor(node, step);
  const double drawn = static_cast<double>(nominal.count()) * factor;
  if (drawn >= static_cast<double>(kForever.count())) return kForever;
  return base::Duration{std::llround(drawn)};
}

Cluster subcluster(const Cluster& cluster, const std::vector<base::NodeId>& nodes) {
  Cluster some = cluster;
  some.nodes = static_cast<int>(nodes.size());
  some.hosts.clear();
  for (const base::NodeId node : nodes) some.hosts.push_back(host_of(cluster, node));
  if (some.nodes % some.group != 0) some.group = 1;
  return some;
}

Cluster as_nccl(Cluster cluster) {
  if (!cluster.nccl) return cluster;
  cluster.link = cluster.nccl->link;
  cluster.fabric = cluster.nccl->fabric;
  return cluster;
}

CollectiveCost server_cost(const Cluster& cluster, base::Bytes size) {
  const LinkModel& link = cluster.link;
  const double share = cluster.server_bandwidth.value().bytes_per_second / cluster.nodes;
  const base::Bandwidth rate{std::min(link.rate().bytes_per_second, share)};
  CollectiveCost cost;
  cost.duration = times(2, link.overhead + link.latency + base::transfer_time(size, rate));
  cost.bytes_sent = size;
  const base::Duration alone =
      base::transfer_time(size, std::min(link.rate(), cluster.server_bandwidth.value()));
  cost.breakdown.delays = {{Cause::kLatency, 0, 0, link.overhead + link.latency},
                           {Cause::kTransfer, 0, 0, alone},
                           {Cause::kQueueing, 0, 0, base::transfer_time(size, rate) - alone}};
  cost.breakdown.repeat(2);
  const base::Duration lost = resend_time(cluster.loss, {cluster.nodes, 1}, link.latency + alone,
                                          base::transfer_time(size, rate));
  for (const Delay& more :
       {Delay{Cause::kTransfer, 0, 0, link.host_time(size)}, {Cause::kLoss, 0, 0, times(2, lost)}})
    if (more.duration.count() > 0) cost.add(more);
  cost.copies = mean_copies(cluster.loss);
  cost.relay = Relay::kServer;
  cost.stream = {0, cluster.nodes, {size, rate, 2 * link.latency}};
  return cost;
}

int host_of(const Cluster& cluster, base::NodeId node) {
  return cluster.hosts.empty() ? node : cluster.hosts[static_cast<std::size_t>(node)];
}

Network::Network(const LinkModel& link, int nodes) : link_(link) {
  if (link.sharing == Sharing::kNic) ports_.resize(static_cast<std::size_t>(nodes));
}

}  // namespace consim::sim
