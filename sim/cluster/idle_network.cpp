#include "sim/cluster/idle_network.h"

#include <algorithm>
#include <cmath>
#include <numeric>

#include "sim/cluster/network_cost.h"

namespace consim::sim {
namespace {

// Message i starts after ready[i].
LastArrival last_on_ports(const Cluster& cluster, const std::vector<Transfer>& messages,
                          const std::vector<base::Duration>& ready) {
  std::vector<std::size_t> order(messages.size());
  std::iota(order.begin(), order.end(), 0);
  std::ranges::stable_sort(order, {}, [&](std::size_t i) { return ready[i]; });
  Network network(cluster.link.wire(), cluster.nodes);
  LastArrival last;
  for (const std::size_t i : order) {
    const auto& [from, to, size] = messages[i];
    const base::Time begin = base::kStart + ready[i];
    const base::Time end = std::max(
        begin + cluster.link.latency + base::transfer_time(size, cluster.link.rate()),
        cluster.link.sharing == Sharing::kNone ? begin : network.carry({from, to}, begin, size));
    if (end - base::kStart > last.duration) last = {end - base::kStart, i};
  }
  return last;
}

void lengthen(base::Duration& time, base::Duration more) {
  time = std::min(time + more, base::kMaxModeledDuration);
}

}  // namespace

std::array<Delay, 3> split_message(const Cluster& cluster, const Route* route,
                                   const Transfer& message, base::Duration total) {
  const LinkModel& link = cluster.link;
  const base::Duration latency =
      std::min(total, link.overhead + (route ? route->latency : link.latency));
  const base::Duration transfer = std::min(
      total - latency,
      base::transfer_time(message.size, route ? rate_of(cluster.fabric, *route) : link.rate()));
  const base::NodeId from = route ? message.from : 0, to = route ? message.to : 0;
  return {{{Cause::kLatency, from, to, latency},
           {Cause::kTransfer, from, to, transfer},
           {Cause::kQueueing, from, to, total - latency - transfer}}};
}

IdleNetwork::IdleNetwork(const Cluster& cluster) : cluster_(cluster) {
  if (cluster.link.sharing == Sharing::kFlows) flows_.emplace(cluster.fabric);
}

const Route* IdleNetwork::route(const Transfer& message) {
  return flows_ ? &flows_->route(hosts_of(message)) : nullptr;
}

base::Duration IdleNetwork::host_time(const Transfer& message) {
  const bool is_free = !cluster_.link.host_bandwidth || (flows_ && !route(message)->crosses_port);
  return is_free ? base::Duration{} : cluster_.link.host_time(message.size);
}

// Returns when each message has been prepared by its sender, and the total for each sender.
IdleNetwork::Prepared IdleNetwork::prepare(const std::vector<Transfer>& messages) {
  Prepared prepared{.senders =
                        std::vector<base::Duration>(static_cast<std::size_t>(cluster_.nodes))};
  for (const Transfer& one : messages) {
    base::Duration& busy = prepared.senders[static_cast<std::size_t>(one.from)];
    lengthen(busy, cluster_.link.overhead + host_time(one));
    prepared.messages.push_back(busy);
  }
  return prepared;
}

// If the sender's work on its other messages explains the wait of the last one, no link is to blame
// for it. Adds that work to `delays`, and returns the rest of `total`.
base::Duration IdleNetwork::split_sender(const std::vector<Transfer>& messages,
                                         const Transfer& last, base::Duration total,
                                         std::vector<Delay>& delays) {
  base::Duration overheads{}, bytes{};
  for (const Transfer& one : messages)
    if (one.from == last.from && &one != &last) {
      lengthen(overheads, cluster_.link.overhead);
      lengthen(bytes, host_time(one));
    }
  if (overheads + bytes != split(last, total).back().duration) return total;
  delays.push_back({Cause::kLatency, 0, 0, overheads});
  delays.push_back({Cause::kTransfer, last.from, last.from, bytes});
  return total - overheads - bytes;
}

std::array<Delay, 3> IdleNetwork::split(const Transfer& message, base::Duration total) {
  auto [latency, transfer, queueing] = split_message(cluster_, route(message), message, total);
  const base::Duration on_host = std::min(queueing.duration, host_time(message));
  transfer.duration += on_host;
  queueing.duration -= on_host;
  return {latency, transfer, queueing};
}

// A copy isn't prepared again by the sender.
Delay IdleNetwork::resends(MessageChains chains, const Transfer& message, base::Duration total) {
  const auto [latency, transfer, queueing] =
      split_message(cluster_, route(message), message, total - host_time(message));
  const base::Duration copy = latency.duration - cluster_.link.overhead + transfer.duration;
  const base::Duration busy = times(chains.length, transfer.duration + queueing.duration);
  return {Cause::kLoss, latency.from, latency.to, resend_time(cluster_.loss, chains, copy, busy)};
}

Delay IdleNetwork::resends(MessageChains chains, const std::vector<RingHop>& hops,
                           base::NodeId first, base::Bytes chunk) {
  const auto slowest = std::ranges::max_element(hops, {}, &RingHop::total);
  const auto from = static_cast<base::NodeId>((first + (slowest - hops.begin())) % cluster_.nodes);
  return resends(chains, {from, (from + 1) % cluster_.nodes, chunk}, slowest->total());
}

// Calls visit(index, time) for each link that the message occupies. Without a fabric, these are
// the ports of its two nodes.
template <class Visit>
void IdleNetwork::for_each_shared_link(const Transfer& message, const Visit& visit) {
  const LinkModel& link = cluster_.link;
  if (flows_)
    for (const int channel : route(message)->channels)
      visit(static_cast<std::size_t>(channel),
            base::transfer_time(message.size, bandwidth_of(cluster_.fabric, channel)));
  if (link.sharing != Sharing::kNic) return;
  const base::Duration time = base::transfer_time(message.size, link.bandwidth);
  visit(2 * static_cast<std::size_t>(message.from), time);
  visit(2 * static_cast<std::size_t>(message.to) + 1, time);
}

// A sender prepares its messages while the earlier ones are under way. So either the last one is
// prepared and then travels alone, or the first one is prepared and then the links are busy.
std::vector<RingHop> IdleNetwork::streams(const std::vector<Transfer>& messages) {
  const LinkModel& link = cluster_.link;
  const std::vector<base::Duration> hosts = prepare(messages).senders;
  std::vector<base::Duration> links(2 * (flows_ ? cluster_.fabric.cables.size() : hosts.size()));
  for (const Transfer& one : messages)
    for_each_shared_link(one,
                         [&](std::size_t i, base::Duration time) { lengthen(links[i], time); });
  std::vector<RingHop> hops;
  for (const Transfer& one : messages) {
    base::Duration busiest{};
    for_each_shared_link(
        one, [&](std::size_t i, base::Duration) { busiest = std::max(busiest, links[i]); });
    busiest += link.overhead + host_time(one);
    const Route* way = route(one);
    base::Duration alone = hosts[static_cast<std::size_t>(one.from)];
    lengthen(alone,
             base::transfer_time(one.size, way ? rate_of(cluster_.fabric, *way) : link.rate()));
    hops.push_back({way ? way->latency : link.latency, std::max(alone, busiest)});
  }
  return hops;
}

void IdleNetwork::stream(const std::vector<Transfer>& messages, CollectiveCost& cost,
                         std::int64_t all) {
  const std::vector<RingHop> hops = streams(messages);
  const auto slowest = std::ranges::max_element(hops, {}, &RingHop::total);
  const Transfer& last = messages[static_cast<std::size_t>(slowest - hops.begin())];
  std::vector<Delay> on_sender;
  const base::Duration total = split_sender(messages, last, slowest->total(), on_sender);
  for (const Delay& part : on_sender) cost.add(part);
  for (const Delay& part : split(last, total)) cost.add(part);
  cost.add(resends({std::max<std::int64_t>(all, std::ssize(messages)), 1}, last, total));
  if (flows_) std::ranges::copy(messages, std::back_inserter(cost.breakdown.traffic));
}

base::Duration IdleNetwork::run(const std::vector<Transfer>& messages, std::int64_t count,
                                Breakdown& sum, std::int64_t all) {
  Breakdown round;
  LastArrival last;
  const std::vector<base::Duration> ready = prepare(messages).messages;
  if (flows_) {
    std::vector<SizedMessage> sized;
    for (std::size_t i = 0; i < messages.size(); ++i)
      sized.push_back({hosts_of(messages[i]), messages[i].size, ready[i]});
    last = last_arrival(*flows_, sized);
    round.traffic = messages;
  } else {
    last = last_on_ports(cluster_, messages, ready);
  }
  const Transfer& slowest = messages[last.message];
  const base::Duration own = split_sender(messages, slowest, last.duration, round.delays);
  for (const Delay& part : split(slowest, own)) round.delays.push_back(part);
  round.repeat(count);
  sum.delays.insert(sum.delays.end(), round.delays.begin(), round.delays.end());
  sum.traffic.insert(sum.traffic.end(), round.traffic.begin(), round.traffic.end());
  base::Duration total = times(count, last.duration);
  if (cluster_.loss.probability == 0) return total;
  const MessageChains chains{std::max<std::int64_t>(all, std::ssize(messages)), count};
  sum.delays.push_back(resends(chains, slowest, own));
  lengthen(total, sum.delays.back().duration);
  return total;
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
