#include "sim/cluster/links.h"

#include <cmath>

#include "sim/cluster/idle_network.h"

namespace consim::sim {
namespace {

// Returns the regions that a cable leads from and to, if it is between regions (see Fabric).
std::optional<HostPair> regions_of(const Fabric& fabric, int cable) {
  const int pair = cable - fabric.hosts;
  if (pair < 0 || pair >= fabric.regions * fabric.regions) return std::nullopt;
  return HostPair{pair / fabric.regions, pair % fabric.regions};
}

int first_gpu_cable(const Fabric& fabric) {
  return static_cast<int>(fabric.cables.size()) -
         (fabric.gpus > 1 ? fabric.hosts * fabric.gpus : 0);
}

bool is_in_server(const Fabric& fabric, int cable) { return cable >= first_gpu_cable(fabric); }

}  // namespace

std::array<int, 2> cables_of(const Fabric& fabric, int link) {
  const std::optional<HostPair> regions = regions_of(fabric, link);
  return {link, regions ? fabric.hosts + regions->to * fabric.regions + regions->from : link};
}

std::pair<LinkEnd, LinkEnd> ends_of(const Fabric& fabric, int link) {
  if (const int gpu = link - first_gpu_cable(fabric); gpu >= 0)
    return {{"gpu", gpu}, {"host", gpu / fabric.gpus}};
  if (const std::optional<HostPair> regions = regions_of(fabric, link))
    return {{"region", regions->from}, {"region", regions->to}};
  if (!fabric.region_of.empty())
    return {{"host", link}, {"region", fabric.region_of[static_cast<std::size_t>(link)]}};
  const auto end = [&](int vertex) -> LinkEnd {
    if (!fabric.in_file.empty())
      return {"vertex", fabric.in_file[static_cast<std::size_t>(vertex)]};
    if (vertex < fabric.hosts) return {"host", vertex};
    if (vertex >= fabric.first_spine) return {"spine", vertex - fabric.first_spine};
    return {fabric.is_store ? "store" : "switch", vertex - fabric.hosts};
  };
  const Cable& cable = fabric.cables[static_cast<std::size_t>(link)];
  return {end(cable.one), end(cable.other)};
}

bool is_between_switches(const Fabric& fabric, int cable) {
  const Cable& ends = fabric.cables[static_cast<std::size_t>(cable)];
  return fabric.region_of.empty() && !ends.port && !is_in_server(fabric, cable) &&
         std::min(ends.one, ends.other) >= fabric.hosts;
}

Links::Links(const Cluster& cluster) : cluster_(cluster), fabric_(cluster.fabric) {
  if (cluster.link.sharing != Sharing::kFlows) return;
  routes_.emplace(fabric_);
  bytes_.resize(2 * fabric_.cables.size());
}

const Route& Links::route(base::NodeId from, base::NodeId to) {
  return routes_.value().between({host_of(cluster_, from), host_of(cluster_, to)});
}

// Returns the channel between two regions if a route crosses it without sharing it, or else −1.
int Links::region_channel(base::NodeId from, base::NodeId to) const {
  const auto one = static_cast<std::size_t>(host_of(cluster_, from) / fabric_.gpus),
             other = static_cast<std::size_t>(host_of(cluster_, to) / fabric_.gpus);
  if (fabric_.region_of.empty() || one == other) return -1;
  const int source = fabric_.region_of[one], target = fabric_.region_of[other];
  if (fabric_.regions_share && source != target) return -1;
  return 2 * (fabric_.hosts + source * fabric_.regions + target);
}

void Links::add(const Transfer& message) {
  const auto count = [&](int channel) {
    bytes_[static_cast<std::size_t>(channel)] += static_cast<std::uint64_t>(message.size.count);
  };
  std::ranges::for_each(route(message.from, message.to).channels, count);
  if (const int channel = region_channel(message.from, message.to); channel >= 0) count(channel);
}

std::array<Delay, 3> Links::split(const Transfer& message, base::Duration total) {
  return split_message(cluster_, any() ? &route(message.from, message.to) : nullptr, message,
                       total);
}

std::vector<int> Links::crossed(const Delay& delay) {
  std::vector<int> channels = route(delay.from, delay.to).channels;
  if (const int channel = region_channel(delay.from, delay.to); channel >= 0)
    channels.push_back(channel);
  return channels;
}

std::vector<std::pair<int, base::Duration>> Links::blame_latency(const Delay& delay) {
  const base::Duration one = cluster_.link.overhead + route(delay.from, delay.to).latency;
  std::vector<std::pair<int, base::Duration>> shares;
  base::Duration rest = delay.duration;
  for (const int channel : crossed(delay)) {
    if (cable(channel).latency.count() == 0 || is_in_server(fabric_, channel / 2)) continue;
    const long double exact = static_cast<long double>(delay.duration.count()) *
                              cable(channel).latency.count() / one.count();
    shares.emplace_back(link_of(channel), std::min(rest, base::Duration{std::llround(exact)}));
    rest -= shares.back().second;
  }
  shares.emplace_back(kAllLinks, rest);
  return shares;
}

std::vector<std::pair<int, base::Duration>> Links::blame_transfer(const Delay& delay) {
  const base::Bandwidth rate = rate_of(fabric_, route(delay.from, delay.to));
  std::vector<int> slowest = crossed(delay);
  std::erase_if(slowest, [&](int channel) { return bandwidth_of(fabric_, channel) != rate; });
  const auto is_uplink = [&](int channel) { return is_between_switches(fabric_, channel / 2); };
  if (slowest.empty() || (slowest.size() > 1 && !std::ranges::all_of(slowest, is_uplink)))
    return {{kAllLinks, delay.duration}};
  std::vector<std::pair<int, base::Duration>> shares;
  for (const int channel : slowest)
    shares.emplace_back(link_of(channel), delay.duration / std::ssize(slowest));
  shares.front().second += delay.duration % std::ssize(slowest);
  return shares;
}

std::vector<std::pair<int, base::Duration>> Links::blame(const Delay& delay) {
  int link = kAllLinks;
  if (any() && delay.cause == Cause::kLatency) return blame_latency(delay);
  if (any() && delay.cause == Cause::kTransfer) return blame_transfer(delay);
  if (any() && delay.cause == Cause::kQueueing)
    if (const std::vector<int>& shared = route(delay.from, delay.to).channels; !shared.empty())
      link = link_of(std::ranges::max(shared, {}, [&](int one) { return busy_seconds(one); }));
  return {{link, delay.duration}};
}

std::int64_t Links::bytes(int channel) const {
  return static_cast<std::int64_t>(bytes_[static_cast<std::size_t>(channel)]);
}

double Links::busy_seconds(int channel) const {
  return static_cast<double>(bytes(channel)) / bandwidth_of(fabric_, channel).bytes_per_second;
}

std::vector<LinkUse> Links::uses() const {
  std::vector<LinkUse> used;
  for (int link = 0; 2 * link < std::ssize(bytes_); ++link) {
    const int opposite = cables_of(fabric_, link)[1];
    const int forth = 2 * link, back = opposite == link ? forth + 1 : 2 * opposite;
    if (opposite < link || (bytes(forth) == 0 && bytes(back) == 0)) continue;
    const auto [one, other] = ends_of(fabric_, link);
    used.push_back({link, one, other, bytes(forth), bytes(back),
                    std::max(busy_seconds(forth), busy_seconds(back))});
  }
  return used;
}

}  // namespace consim::sim
