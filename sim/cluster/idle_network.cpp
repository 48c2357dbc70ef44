#include "sim/cluster/idle_network.h"

#include <algorithm>
#include <cmath>

#include "sim/cluster/network_cost.h"

namespace consim::sim {
namespace {

LastArrival last_on_ports(const Cluster& cluster, const std::vector<Transfer>& messages) {
  Network network(cluster.link, cluster.nodes);
  LastArrival last;
  for (std::size_t i = 0; i < messages.size(); ++i) {
    const auto& [from, to, size] = messages[i];
    const base::Time end = cluster.link.sharing == Sharing::kNone
                               ? network.deliver_directly(base::kStart, size)
                               : network.arrive(to, network.depart(from, base::kStart, size), size);
    if (end - base::kStart > last.duration) last = {end - base::kStart, i};
  }
  return last;
}

}  // namespace

std::array<Delay, 3> split_message(const Cluster& cluster, const Route* route,
                                   const Transfer& message, base::Duration total) {
  const LinkModel& link = cluster.link;
  const base::Duration latency =
      std::min(total, link.overhead + (route ? route->latency : link.latency));
  const base::Duration transfer = std::min(
      total - latency,
      base::transfer_time(message.size, route ? rate_of(cluster.fabric, *route) : link.bandwidth));
  const base::NodeId from = route ? message.from : 0, to = route ? message.to : 0;
  return {{{Cause::kLatency, from, to, latency},
           {Cause::kTransfer, from, to, transfer},
           {Cause::kQueueing, from, to, total - latency - transfer}}};
}

IdleNetwork::IdleNetwork(const Cluster& cluster) : cluster_(cluster) {
  if (cluster.link.sharing == Sharing::kFlows) flows_.emplace(cluster.fabric);
}

std::array<Delay, 3> IdleNetwork::split(const Transfer& message, base::Duration total) {
  return split_message(cluster_, flows_ ? &flows_->route(hosts_of(message)) : nullptr, message,
                       total);
}

base::Duration IdleNetwork::run(const std::vector<Transfer>& messages, std::int64_t count,
                                Breakdown& sum) {
  Breakdown round;
  LastArrival last;
  if (flows_) {
    std::vector<SizedMessage> sized;
    for (const Transfer& message : messages) sized.push_back({hosts_of(message), message.size});
    last = last_arrival(*flows_, sized);
    last.duration += cluster_.link.overhead;
    round.traffic = messages;
  } else {
    last = last_on_ports(cluster_, messages);
  }
  const std::array<Delay, 3> delays = split(messages[last.message], last.duration);
  round.delays.assign(delays.begin(), delays.end());
  round.repeat(count);
  sum.delays.insert(sum.delays.end(), round.delays.begin(), round.delays.end());
  sum.traffic.insert(sum.traffic.end(), round.traffic.begin(), round.traffic.end());
  return times(count, last.duration);
}

// The slices are charged to the slowest hop. What remains is overhead and the protocol's start.
std::vector<Delay> IdleNetwork::split(const RingChain& chain, const std::vector<RingHop>& hops,
                                      base::NodeId first, base::Bytes chunk, base::Duration total) {
  std::vector<Delay> delays;
  const auto add = [&](Cause cause, std::size_t hop, base::Duration duration) {
    const base::NodeId from = (first + static_cast<base::NodeId>(hop)) % cluster_.nodes;
    duration = std::min(duration, total);
    total -= duration;
    delays.push_back(
        {cause, flows_ ? from : 0, flows_ ? (from + 1) % cluster_.nodes : 0, duration});
  };
  const auto size = std::ssize(hops);
  for (std::int64_t k = 0; k < std::min(chain.crossed, size); ++k) {
    const std::size_t hop = (chain.first + static_cast<std::size_t>(k)) % hops.size();
    add(Cause::kLatency, hop, times(base::divide_up(chain.crossed - k, size), hops[hop].latency));
  }
  const base::NodeId from = (first + static_cast<base::NodeId>(chain.slowest)) % cluster_.nodes;
  const base::Duration latency = hops[chain.slowest].latency, sending = hops[chain.slowest].sending;
  for (const Delay& part : split({from, (from + 1) % cluster_.nodes, chunk}, latency + sending))
    if (part.cause != Cause::kLatency && sending.count() > 0)
      add(part.cause, chain.slowest,
          base::Duration{std::llround(chain.sending * static_cast<double>(part.duration.count()) /
                                      static_cast<double>(sending.count()))});
  add(Cause::kLatency, chain.slowest, total);
  merge_delays(delays);
  return delays;
}

}  // namespace consim::sim
