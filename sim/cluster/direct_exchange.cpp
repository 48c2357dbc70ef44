#include "sim/cluster/direct_exchange.h"

#include <algorithm>

#include "sim/cluster/idle_network.h"

namespace consim::sim {

// Without a fabric, node 0 stands for all senders.
CollectiveCost butterfly_cost(const Cluster& cluster, base::Bytes size) {
  const int n = cluster.nodes, senders = cluster.link.sharing == Sharing::kFlows ? n : 1;
  const base::Bytes chunk = ring_chunk({n, size});
  std::vector<Transfer> messages;
  for (base::NodeId from = 0; from < senders; ++from)
    for (int offset = 1; offset < n; ++offset)
      messages.push_back({from, (from + offset) % n, chunk});
  CollectiveCost cost{};
  IdleNetwork(cluster).stream(messages, cost, std::int64_t{n} * (n - 1));
  cost.breakdown.repeat(2);
  cost.duration =
      times(2, cost.duration) + times(n - 1, base::transfer_time(chunk, cluster.reduction));
  cost.bytes_sent.count = 2 * chunk.count * (n - 1);
  return cost;
}

CollectiveCost store_cost(const Cluster& cluster, base::Bytes size) {
  const int n = cluster.nodes;
  const base::Bytes others{(n - 1) * size.count};
  Routes routes(cluster.fabric);
  CollectiveCost cost{};
  Delay upload{Cause::kTransfer};
  Transfer last;
  RingHop download;
  for (base::NodeId node = 0; node < n; ++node) {
    const base::NodeId sender = (node + 1) % n;
    const int host = host_of(cluster, node);
    const base::Duration up =
        cluster.link.host_time(size) +
        base::transfer_time(size, rate_of(cluster.fabric, routes.between({host, host})));
    if (up > upload.duration) upload = {Cause::kTransfer, node, node, up};
    const Route& route = routes.between({host_of(cluster, sender), host});
    const RingHop down{
        cluster.link.overhead + route.latency,
        std::max(base::transfer_time(size, rate_of(cluster.fabric, route)),
                 base::transfer_time(others, bandwidth_of(cluster.fabric, route.channels.at(0))))};
    if (down.total() >= download.total()) download = down, last = {sender, node, size};
    cost.breakdown.traffic.push_back({node, node, size});
    cost.breakdown.traffic.push_back({sender, node, others});
  }
  cost.add(upload);
  cost.add({Cause::kLatency, last.from, last.to, download.latency});
  cost.add({Cause::kTransfer, last.from, last.to, download.sending});
  cost.add(IdleNetwork(cluster).resends({std::int64_t{n} * (n - 1), 1}, last,
                                        cluster.link.host_time(size) + download.total()));
  cost.duration += base::transfer_time(others, cluster.reduction);
  cost.bytes_sent = size;
  cost.readers = n - 1;
  cost.relay = Relay::kStore;
  return cost;
}

}  // namespace consim::sim
