#include "sim/cluster/fabrics/fabric.h"

#include <boost/graph/compressed_sparse_row_graph.hpp>
#include <boost/graph/dijkstra_shortest_paths.hpp>
#include <limits>

#include "base/check.h"
#include "base/hash.h"
#include "sim/cluster/fabrics/network.h"

namespace consim::sim {

namespace {

// Integer route costs: 1 per nanosecond of latency, far more per link, and more still per
// forwarding host.
constexpr std::int64_t kCableCost = std::int64_t{1} << 36;
constexpr std::int64_t kHostCost = 64 * kCableCost;
constexpr std::size_t kMaxCachedRoutes = 1 << 20;  // routes in the cache; others are recomputed
constexpr std::int64_t kUnreachable = std::numeric_limits<std::int64_t>::max();

std::uint64_t key_of(HostPair hosts) {
  return static_cast<std::uint64_t>(hosts.from) << 32 | static_cast<std::uint32_t>(hosts.to);
}

}  // namespace

base::Bandwidth rate_of(const Fabric& fabric, const Route& route) {
  base::Bandwidth rate{route.limit};
  for (const int channel : route.channels) rate = std::min(rate, bandwidth_of(fabric, channel));
  return rate;
}

struct Routes::Search {
  struct Weight {
    Cost value = 0;
  };
  using Graph = boost::compressed_sparse_row_graph<boost::directedS, boost::no_property, Weight>;
  Graph backwards;
};

Routes::Routes(Fabric fabric)
    : fabric_(std::move(fabric)),
      channels_(static_cast<std::size_t>(fabric_.vertices())),
      costs_(channels_.size()) {
  int number = 0;
  for (const Cable& cable : fabric_.cables) {
    CONSIM_ASSERT(std::min(cable.one, cable.other) >= 0 && cable.one != cable.other, number);
    CONSIM_ASSERT(std::max(cable.one, cable.other) < fabric_.vertices(), number);
    channels_[static_cast<std::size_t>(cable.one)].push_back({cable.other, number});
    channels_[static_cast<std::size_t>(cable.other)].push_back({cable.one, number + 1});
    number += 2;
  }
  std::vector<std::pair<int, int>> edges;
  std::vector<Search::Weight> weights;
  for (int from = 0; from < fabric_.vertices(); ++from)
    for (const Channel& channel : channels_[static_cast<std::size_t>(from)]) {
      edges.emplace_back(channel.to, from);
      weights.push_back({cost_of(channel)});
    }
  search_ = std::make_unique<Search>(
      Search{Search::Graph(boost::edges_are_unsorted_multi_pass, edges.begin(), edges.end(),
                           weights.begin(), channels_.size())});
}

Routes::Routes(Routes&&) noexcept = default;
Routes::~Routes() = default;

Routes::Cost Routes::cost_of(const Channel& channel) const {
  const Cost host = channel.to < fabric_.hosts ? kHostCost : 0;
  const Cost cables = cable_of(channel).port ? 2 : 1;
  return cables * kCableCost + cable_of(channel).latency.count() + host;
}

// Dijkstra's search from the target, against the direction of the channels.
const std::vector<Routes::Cost>& Routes::costs_to(int vertex) {
  std::vector<Cost>& costs = costs_[static_cast<std::size_t>(vertex)];
  if (!costs.empty()) return costs;
  const Search::Graph& graph = search_->backwards;
  costs.assign(channels_.size(), kUnreachable);
  boost::dijkstra_shortest_paths(graph, static_cast<std::size_t>(vertex),
                                 boost::weight_map(boost::get(&Search::Weight::value, graph))
                                     .distance_map(boost::make_iterator_property_map(
                                         costs.begin(), boost::get(boost::vertex_index, graph)))
                                     .distance_inf(kUnreachable));
  return costs;
}

bool Routes::are_joined(HostPair hosts) {
  return costs_to(hosts.to)[static_cast<std::size_t>(hosts.from)] != kUnreachable;
}

const Route& Routes::between(HostPair hosts) {
  if (routes_.size() >= kMaxCachedRoutes) routes_.clear();
  const auto [found, is_new] = routes_.try_emplace(key_of(hosts));
  if (is_new && fabric_.is_store) return found->second = through_store(hosts);
  if (!is_new || hosts.from == hosts.to) return found->second;
  const HostPair servers{hosts.from / fabric_.gpus, hosts.to / fabric_.gpus};
  if (servers.from == servers.to) return found->second = within_server(hosts);
  return found->second = fabric_.region_of.empty() ? walk(servers) : across_regions(servers);
}

Route Routes::within_server(HostPair gpus) const {
  const int first = static_cast<int>(fabric_.cables.size()) - fabric_.hosts * fabric_.gpus;
  return {.channels = {2 * (first + gpus.from), 2 * (first + gpus.to) + 1},
          .latency = fabric_.cables.back().latency};
}

// The download is charged with the latency of both ways, so that an upload only occupies its link.
Route Routes::through_store(HostPair hosts) const {
  const bool is_upload = hosts.from == hosts.to;
  const Channel up{.number = 2 * hosts.from}, own{.number = 2 * hosts.to + (is_upload ? 0 : 1)};
  Route route{.channels = {own.number}, .latency = cable_of(own).latency};
  apply_port_limits(route);
  route.latency =
      is_upload ? base::Duration{} : route.latency + fabric_.latency + cable_of(up).latency;
  return route;
}

// All routes to a host with a single link lead through its switch, whose hosts can share a search.
Route Routes::walk(HostPair hosts) {
  const std::vector<Channel>& own = channels_[static_cast<std::size_t>(hosts.to)];
  const int goal = own.size() == 1 ? own.front().to : hosts.to;
  CONSIM_ASSERT(are_joined({hosts.from, goal}), hosts.from, hosts.to);
  const std::vector<Cost>& costs = costs_to(goal);
  Route route;
  bool crosses_port = false;
  const auto cross = [&](const Channel& channel) {
    route.channels.push_back(channel.number);
    route.latency += cable_of(channel).latency;
    crosses_port |= cable_of(channel).port;
  };
  std::vector<const Channel*> best;
  for (int at = hosts.from; at != goal; at = best.front()->to) {
    const Cost left = costs[static_cast<std::size_t>(at)];
    best.clear();
    for (const Channel& channel : channels_[static_cast<std::size_t>(at)])
      if (costs[static_cast<std::size_t>(channel.to)] == left - cost_of(channel))
        best.push_back(&channel);
    base::Hash64 hash;
    hash.add(key_of(hosts));
    hash.add(static_cast<std::uint64_t>(at));
    std::swap(best.front(), best[hash.value() % best.size()]);
    cross(*best.front());
  }
  if (goal != hosts.to) cross({hosts.to, own.front().number ^ 1});
  if (crosses_port) apply_port_limits(route);
  return route;
}

Route Routes::across_regions(HostPair hosts) const {
  const int from = fabric_.region_of[static_cast<std::size_t>(hosts.from)];
  const int to = fabric_.region_of[static_cast<std::size_t>(hosts.to)];
  const Channel between{.number = 2 * (fabric_.hosts + from * fabric_.regions + to)};
  Route route{.channels = {2 * hosts.from}, .latency = cable_of(between).latency};
  if (fabric_.regions_share && from != to) route.channels.push_back(between.number);
  route.channels.push_back(2 * hosts.to + 1);
  apply_port_limits(route);
  route.limit = std::min(route.limit, cable_of(between).bandwidth.bytes_per_second);
  return route;
}

void Routes::apply_port_limits(Route& route) const {
  route.crosses_port = true;
  route.latency += fabric_.latency;
  route.limit =
      std::min(fabric_.limit, window_rate(fabric_.window, route.latency)).bytes_per_second;
}

}  // namespace consim::sim
