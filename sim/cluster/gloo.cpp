#include "sim/cluster/gloo.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "sim/cluster/idle_network.h"

namespace consim::sim {
namespace {

// Only the first `waits` pairs of segments wait for their receivers.
CollectiveCost segmented_ring(const Cluster& cluster, const GlooPass& pass, std::int64_t waits) {
  const int n = cluster.nodes;
  IdleNetwork network(cluster);
  std::vector<Transfer> messages;
  for (base::NodeId i = 0; i < (cluster.link.sharing == Sharing::kFlows ? n : 1); ++i)
    messages.push_back({i, (i + n + pass.direction) % n, pass.segment});
  const std::vector<RingHop> hops = network.streams(messages);
  const std::int64_t pairs = base::divide_up(pass.segments, 2);
  CollectiveCost slowest{};
  for (std::size_t i = 0; i < hops.size(); ++i) {
    const Route* back = network.route({messages[i].to, messages[i].from});
    const base::Duration notice = back ? back->latency : cluster.link.latency;
    // The link is either always busy, or it waits for each pair.
    for (const auto& [trips, sent] :
         {std::pair(std::int64_t{1}, pass.segments), std::pair(pairs, pass.segments / 2 + 1)}) {
      const auto [latency, transfer, queueing] = network.split(messages[i], hops[i].total());
      CollectiveCost cost{};
      const auto add = [&](Cause cause, std::int64_t count, base::Duration duration) {
        if (count > 0) cost.add({cause, latency.from, latency.to, times(count, duration)});
      };
      add(Cause::kLatency, std::min(trips, waits), notice);
      add(Cause::kLatency, trips, hops[i].latency);
      add(Cause::kLatency, sent, latency.duration - hops[i].latency);
      add(Cause::kTransfer, sent, transfer.duration);
      add(Cause::kQueueing, sent, queueing.duration);
      if (cost.duration > slowest.duration) slowest = std::move(cost);
    }
  }
  const auto last = std::ranges::max_element(hops, {}, &RingHop::total);
  slowest.add(
      network.resends({n, pass.segments}, messages.begin()[last - hops.begin()], last->total()));
  return slowest;
}

}  // namespace

GlooPass gloo_pass(int nodes, base::Bytes size) {
  const std::int64_t chunk = ring_chunk({nodes, size}).count;
  const std::int64_t per_chunk = std::max<std::int64_t>(2, base::divide_up(chunk, 1 << 20));
  return {(nodes - 1) * per_chunk, {base::divide_up(chunk, per_chunk)}};
}

CollectiveCost gloo_ring(const Cluster& cluster, const GlooPass& pass) {
  return segmented_ring(cluster, pass, pass.segments);
}

CollectiveCost gloo_all_reduce(const Cluster& cluster, base::Bytes size) {
  const int n = cluster.nodes;
  const GlooPass pass = gloo_pass(n, size);
  const std::int64_t filled = base::divide_up(size.count, 8);  // chunks of two elements
  CollectiveCost cost{};
  for (const std::int64_t waits : {filled, std::int64_t{0}}) {
    const CollectiveCost one = segmented_ring(cluster, pass, filled < n ? waits : pass.segments);
    for (const Delay& delay : one.breakdown.delays) cost.add(delay);
  }
  const base::Bytes chunk = ring_chunk({n, size});
  cost.duration += times(n - 1, base::transfer_time(chunk, cluster.reduction));
  cost.bytes_sent.count = 2 * chunk.count * (n - 1);
  for (base::NodeId i = 0; cluster.link.sharing == Sharing::kFlows && i < n; ++i)
    cost.breakdown.traffic.push_back({i, (i + n - 1) % n, cost.bytes_sent});
  return cost;
}

}  // namespace consim::sim
