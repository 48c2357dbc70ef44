#include "sim/cluster/nccl.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <map>
#include <utility>

#include "sim/cluster/links.h"
#include "sim/cluster/network_cost.h"

namespace consim::sim {

struct Nccl::Protocol {
  base::Duration start, latency, overhead;
  double share = 1;          ///< of the bandwidth
  std::int64_t buffer = 0;   ///< bytes of a tree's wave, per channel
  bool uses_switch = false;  ///< whether NVLink SHARP replaces the chains of a tree
};

namespace {

using namespace std::chrono_literals;

constexpr double kTreeEfficiency = 0.8;
constexpr double kTreeChannelRate = 24e9;  // bytes/s of an A100, for both directions together
constexpr std::int64_t kChannelsPerPort = 2;

// Returns the largest number of the nodes that are in one server of this size.
int gpus_in_use(const Cluster& cluster, int gpus) {
  if (gpus == 1) return 1;
  std::map<int, int> counts;
  int most = 0;
  for (base::NodeId node = 0; node < cluster.nodes; ++node)
    most = std::max(most, ++counts[host_of(cluster, node) / gpus]);
  return most;
}

// A GPU uses the ports next to it, so a group with few GPUs per server has only some of the ports.
// The result counts the ports of one GPU as one. The fabric of Servers has one link for all ports.
// That of Dgx1 has one for each, and a message's way out then stands for all parallel ones.
Cluster with_own_ports(Cluster cluster) {
  NcclNetwork& nccl = cluster.nccl ? *cluster.nccl : cluster.nccl.emplace();
  Fabric& fabric = cluster.fabric;
  const bool is_dgx = nccl.gpus > fabric.gpus;
  const double per_link = std::min(nccl.ports, fabric.gpus);
  nccl.ports = std::min(nccl.ports, gpus_in_use(cluster, nccl.gpus));
  for (Cable& cable : fabric.cables)
    for (base::Bandwidth* rate : {&cable.bandwidth, &cable.back})
      if (cable.port || (is_dgx && cable.other >= fabric.hosts))
        rate->bytes_per_second *= nccl.ports / per_link;
  if (is_dgx) fabric.limit.bytes_per_second *= nccl.ports;
  return cluster;
}

// The places of a tree are numbered in order, so the odd ones are its leaves. Place 0 is the root,
// and has one child.
int parent_place(int place, int places) {
  const int height = 1 << std::countr_zero(static_cast<unsigned>(place));
  const bool is_left = (place / height) % 4 == 1 && place + height < places;
  return is_left ? place + height : place - height;
}

std::size_t server_at(int tree, int place, int places) {
  if (tree == 1) place = places % 2 == 0 ? places - 1 - place : (place + 1) % places;
  return static_cast<std::size_t>(place);
}

// Returns the cluster that the tuner assumes, given the largest latency between its servers. NCCL
// reads the speed of the network card, and takes 10 Gbit/s if it can't. Anything slower is a limit
// of the path, which it doesn't see. Plugins may report a latency, within a data center.
Cluster as_tuner_assumes(Cluster cluster, base::Duration farthest) {
  constexpr base::Duration kLatency = 50us;
  constexpr base::Bandwidth kCard{1.15e9};  // as in the profile ethernet-10g
  cluster.loss = {};
  LinkModel& link = cluster.nccl ? cluster.nccl->link : cluster.link;
  Fabric& fabric = cluster.nccl ? cluster.nccl->fabric : cluster.fabric;
  link = {std::min(link.latency, kLatency), std::max(link.bandwidth, kCard), {}, link.sharing};
  const int ports = cluster.nccl && fabric.gpus > 1 ? cluster.nccl->ports : 1;  // in one link
  const base::Bandwidth cards{kCard.bytes_per_second * ports};
  const bool is_far = farthest > kLatency;
  if (is_far) fabric.latency = kLatency;
  fabric.limit = std::max(fabric.limit, cards);
  fabric.window = {};
  for (int i = 0; i < std::ssize(fabric.cables); ++i) {
    Cable& cable = fabric.cables[static_cast<std::size_t>(i)];
    const bool joins_regions =
        i >= fabric.hosts && i < fabric.hosts + fabric.regions * fabric.regions;
    const bool is_unseen = joins_regions || is_between_switches(fabric, i);
    if (!is_unseen && !cable.port) continue;
    cable.latency = is_far ? 0ns : std::min(cable.latency, kLatency);
    cable.bandwidth = cable.back =
        is_unseen ? base::Bandwidth{1e18} : std::max({cable.bandwidth, cable.back, cards});
  }
  return cluster;
}

CollectiveCost shortest(const auto& protocols, const auto& cost_with) {
  std::vector<CollectiveCost> costs;
  for (const auto& one : protocols) costs.push_back(cost_with(one));
  return std::move(*std::ranges::min_element(costs, {}, &CollectiveCost::duration));
}

Delay scaled_delay(Delay delay, double factor) {
  delay.duration = scaled(delay.duration, factor);
  return delay;
}

}  // namespace

Nccl::Nccl(const Cluster& cluster)
    : given_(cluster),
      cluster_(with_own_ports(as_nccl(cluster))),
      nccl_(cluster_.nccl.value()),
      network_(cluster_),
      leaders_{0} {
  if (nccl_.transport.direct) return;
  for (base::NodeId node = 1; node < cluster_.nodes; ++node)
    if (const Route* route = network_.route({node - 1, node}); !route || route->crosses_port)
      leaders_.push_back(node);
}

bool Nccl::is_leader(base::NodeId node) const { return std::ranges::binary_search(leaders_, node); }

std::vector<Nccl::Protocol> Nccl::protocols(base::Bytes size) const {
  const double channels = std::clamp(static_cast<double>(size.count) / (64 << 10), 0.25, 1.0);
  const base::Duration overhead = scaled(nccl_.transport.overhead, channels);
  std::vector<Protocol> all = {{8400ns, 14us, scaled(overhead, 3.6), 1, 512 << 10},
                               {6600ns, 5us, overhead, 0.2, 32 << 10}};
  if (nccl_.transport.ll128) all.push_back({14us, 8500ns, scaled(overhead, 1.6), 0.76, 32 << 10});
  return all;
}

CollectiveCost Nccl::trees(base::Bytes size) {
  std::vector<Protocol> all = protocols(size);
  if (nccl_.switch_reduction && cluster_.nodes > 2 * servers())
    all.push_back({switch_all_reduce({}, *nccl_.switch_reduction), all[0].latency, all[0].overhead,
                   1, 64 << 10, true});
  return shortest(all, [&](const Protocol& one) { return tree(size, one); });
}

CollectiveCost Nccl::all_reduce(base::Bytes size) {
  const std::int64_t n = cluster_.nodes;
  const base::Bytes chunk = ring_chunk({cluster_.nodes, size});
  base::Duration farthest = cluster_.link.latency;
  if (cluster_.link.sharing == Sharing::kFlows) {
    farthest = {};
    for (const Transfer& edge : tree_edges({}))
      farthest = std::max(farthest, network_.route(edge)->latency);
  }
  const Cluster assumed = as_tuner_assumes(given_, farthest);
  Nccl tuner(assumed);
  tuner.leaders_ = leaders_;
  const bool takes_ring = tuner.ring(2 * (n - 1), chunk).duration <= tuner.trees(size).duration;
  CollectiveCost cost = takes_ring ? ring(2 * (n - 1), chunk) : trees(size);
  cost.duration += times(n - 1, base::transfer_time(chunk, cluster_.reduction));
  return cost;
}

CollectiveCost Nccl::ring(std::int64_t steps, base::Bytes chunk) {
  return shortest(protocols({chunk.count * cluster_.nodes}),
                  [&](const Protocol& one) { return ring(steps, chunk, one); });
}

CollectiveCost Nccl::ring(std::int64_t steps, base::Bytes chunk, const Protocol& protocol) {
  const int n = cluster_.nodes;
  const std::vector<RingHop> plain = ring_hops(cluster_, chunk);
  std::vector<RingHop> hops = plain;
  for (std::size_t i = 0; i < hops.size(); ++i) {
    hops[i].sending = scaled(hops[i].sending, 1 / protocol.share);
    if (is_leader(static_cast<base::NodeId>(i + 1) % n)) hops[i].latency += protocol.latency;
  }
  const RingChain chain = chain_of_ring(steps, chunk, hops);
  double pipeline = chain.sending;
  for (std::size_t k = 0; std::cmp_less(k, chain.crossed); ++k)
    pipeline += static_cast<double>(hops[(chain.first + k) % hops.size()].latency.count());
  const auto posting = static_cast<double>(times(steps, protocol.overhead).count());
  CollectiveCost cost{};
  cost.duration = protocol.start + scaled(1ns, std::sqrt(pipeline * pipeline + posting * posting));
  cost.breakdown.delays = network_.split(chain, plain, 0, chunk, cost.duration);
  cost.add(network_.resends({n, steps}, plain, 0, chunk));
  cost.bytes_sent.count = steps * chunk.count;
  for (base::NodeId i = 0; cluster_.link.sharing == Sharing::kFlows && i < n; ++i)
    cost.breakdown.traffic.push_back({i, (i + 1) % n, cost.bytes_sent});
  return cost;
}

// Returns each edge upward and then downward: first for the places 1, 2, … of both trees, and then
// for the nodes that aren't leaders.
std::vector<Transfer> Nccl::tree_edges(base::Bytes size) const {
  std::vector<Transfer> edges;
  const auto join = [&](base::NodeId child, base::NodeId parent, std::int64_t bytes) {
    edges.push_back({child, parent, {bytes}});
    edges.push_back({parent, child, {bytes}});
  };
  for (const int tree : {0, 1})
    for (int place = 1; place < servers(); ++place)
      join(leaders_[server_at(tree, place, servers())],
           leaders_[server_at(tree, parent_place(place, servers()), servers())],
           (size.count + tree) / 2);
  for (base::NodeId node = 1; node < cluster_.nodes; ++node)
    if (!is_leader(node)) join(node, node - 1, size.count);
  return edges;
}

// Two servers could exchange m bytes in m/B, twice as fast as a ring. But a channel handles both
// directions, so this works only with slow ports.
std::vector<RingHop> Nccl::tree_hops(const std::vector<Transfer>& edges, base::Bytes wave,
                                     const Protocol& protocol) {
  std::vector<RingHop> hops = network_.streams(edges);
  for (std::size_t i = 0; i < edges_between_servers(); ++i) {
    const Route* route = network_.route(edges[i]);
    const base::Bandwidth rate = route ? rate_of(cluster_.fabric, *route) : cluster_.link.bandwidth;
    const base::Bandwidth channels = std::max(rate, {kTreeChannelRate * nccl_.ports});
    if (!protocol.uses_switch)
      hops[i].sending = std::max(hops[i].sending, base::transfer_time({2 * wave.count}, channels));
  }
  return hops;
}

// Returns the edges from the farthest leaf to its root, and back.
std::vector<std::size_t> Nccl::longest_path(const std::vector<RingHop>& hops) const {
  std::vector<std::size_t> path, longest;
  double most = -1;
  for (const int tree : {0, 1})
    for (int leaf = 0; leaf < servers(); ++leaf) {
      path.clear();
      double seconds = 0;
      const auto cross = [&](int pair) {
        for (const int edge : {2 * pair, 2 * pair + 1})
          seconds += base::seconds(hops[path.emplace_back(static_cast<std::size_t>(edge))].total());
      };
      for (int place = leaf; place > 0; place = parent_place(place, servers()))
        cross(tree * (servers() - 1) + place - 1);
      const std::size_t server = server_at(tree, leaf, servers());
      const int end = server + 1 < leaders_.size() ? leaders_[server + 1] : cluster_.nodes;
      for (base::NodeId node = leaders_[server] + 1; node < end; ++node)
        cross(2 * (servers() - 1) + node - static_cast<int>(server) - 1);
      if (seconds > most) most = seconds, longest = path;
    }
  return longest;
}

// Adds the time of one wave's way up and down, and returns the number of its hops. Only between
// servers does it meet other traffic: that of the other tree and the other child.
std::int64_t Nccl::add_first_wave(base::Bytes wave, const Protocol& protocol,
                                  CollectiveCost& cost) {
  const std::vector<Transfer> edges = tree_edges(wave);
  const std::vector<RingHop> hops = tree_hops(edges, wave, protocol);
  const std::vector<std::size_t> path = longest_path(hops);
  for (const std::size_t i : path) {
    const bool is_chain = i >= edges_between_servers();
    if (is_chain && protocol.uses_switch) continue;
    const auto [latency, transfer, queueing] = network_.split(edges[i], hops[i].total());
    cost.add(latency);
    cost.add(scaled_delay(transfer, 1 / protocol.share));
    if (is_chain) continue;
    cost.add(scaled_delay(queueing, 1 / protocol.share));
    cost.add({Cause::kLatency, 0, 0, protocol.latency + protocol.overhead});
  }
  return std::max<std::int64_t>(1, std::ssize(path));
}

CollectiveCost Nccl::tree(base::Bytes size, const Protocol& protocol) {
  const base::Bytes wave{std::min(size.count, kChannelsPerPort * nccl_.ports * protocol.buffer)};
  CollectiveCost cost{};
  const std::int64_t depth = add_first_wave(wave, protocol, cost);
  const base::Duration first = cost.duration;
  cost.add({Cause::kLatency, 0, 0, protocol.start});

  const std::vector<Transfer> whole = tree_edges(size);
  std::vector<RingHop> hops = tree_hops(whole, size, protocol);
  if (protocol.uses_switch) hops.resize(edges_between_servers());
  const auto slowest = std::ranges::max_element(hops, {}, &RingHop::sending);
  const Transfer& busiest = whole[static_cast<std::size_t>(slowest - hops.begin())];
  const double rest =
      size == wave ? 0 : 1 - static_cast<double>(wave.count) / static_cast<double>(size.count);
  for (const Delay& part : network_.split(busiest, slowest->total()))
    if (part.cause != Cause::kLatency)
      cost.add(scaled_delay(part, rest / (kTreeEfficiency * protocol.share)));
  if (protocol.uses_switch) {
    const base::Duration least = first + switch_all_reduce({cluster_.nodes / servers(), size},
                                                           nccl_.switch_reduction.value());
    cost.add({Cause::kTransfer, whole.back().from, whole.back().to,
              std::max(least, cost.duration) - cost.duration});
  }
  // The hops of a path share the time of the data, as the steps of a ring do.
  cost.add(network_.resends({servers(), depth},
                            {busiest.from, busiest.to, {busiest.size.count / depth}},
                            slowest->latency + cluster_.link.overhead + slowest->sending / depth));

  cost.by_node.resize(static_cast<std::size_t>(cluster_.nodes));
  for (const Transfer& edge : whole)
    cost.by_node[static_cast<std::size_t>(edge.from)].count += edge.size.count;
  cost.bytes_sent = std::ranges::max(cost.by_node);
  if (cluster_.link.sharing == Sharing::kFlows) cost.breakdown.traffic = whole;
  return cost;
}

CollectiveCost Nccl::all_to_all(const std::vector<Transfer>& messages) {
  CollectiveCost cost{};
  network_.stream(messages, cost);
  const Protocol simple = protocols({}).front();
  for (const Delay& part : std::vector(cost.breakdown.delays))
    if (part.cause == Cause::kTransfer || part.cause == Cause::kQueueing)
      cost.add(scaled_delay(part, 1 / nccl_.transport.all_to_all_efficiency - 1));
  cost.add({Cause::kLatency, 0, 0,
            simple.start + simple.latency + times(cluster_.nodes - 1, nccl_.transport.overhead)});
  return cost;
}

}  // namespace consim::sim
