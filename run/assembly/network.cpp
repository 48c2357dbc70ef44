#include "run/assembly/network.h"

#include <algorithm>
#include <limits>
#include <optional>
#include <variant>
#include <vector>

#include "sim/cluster/nodes/profiles.h"
#include "sim/cluster/tcp.h"

namespace consim::run {
namespace {

using scenarios::NetworkConfig;

sim::LinkProfile with_nccl_rates(sim::LinkProfile link) {
  if (!link.nccl) return link;
  link.latency = link.nccl->latency;
  link.bandwidth = link.nccl->bandwidth;
  return link;
}

// Returns the share of the scenario's own bandwidths that carries data.
double payload_share(const NetworkConfig& network) {
  const bool are_line_rates = network.link.value_or(sim::kAutoLink) == sim::kAutoLink;
  return uses_tcp(network) && network.tcp.headers.value_or(are_line_rates) ? sim::kTcpPayload : 1;
}

// Returns the configuration with the rates and the window that its library gets.
NetworkConfig as_used(NetworkConfig network) {
  const double share = payload_share(network);
  if (!network.window) network.window = uses_tcp(network) ? sim::kTcpWindow : base::Bytes{};
  if (network.tcp.headers == true) network.bandwidth = outer_link(network).bandwidth;
  for (auto* rate : {&network.bandwidth, &network.server_bandwidth})
    if (*rate) (*rate)->bytes_per_second *= share;
  for (auto* rates : {&network.port, &network.upload})
    if (*rates)
      for (base::Bandwidth& rate : **rates) rate.bytes_per_second *= share;
  for (sim::LinkChange& change : network.links)
    if (change.bandwidth && change.link != sim::LinkChange::kInServers)
      change.bandwidth->bytes_per_second *= share;
  scale_own_bandwidths(network.fabric, share);
  return network;
}

// Returns the network for single messages, or for NCCL's collectives.
sim::NcclNetwork network_for(bool is_nccl, const NetworkConfig& network, int nodes) {
  const auto with_rates = [&](const auto& link) { return is_nccl ? with_nccl_rates(link) : link; };
  const sim::LinkProfile link = with_rates(outer_link(network));
  sim::NcclNetwork made{.link = {link.latency, link.bandwidth, network.overhead, network.sharing,
                                 network.host_bandwidth, network.window.value()}};
  if (network.sharing != sim::Sharing::kFlows) return made;
  const int count = network.servers ? network.servers->ports : 1;
  const std::vector<base::Bandwidth> ports = network.port.value_or(
      std::vector{base::Bandwidth{count * link.port.value_or(link.bandwidth).bytes_per_second}});
  const base::Bandwidth limit{link.bandwidth.bytes_per_second * (is_nccl ? count : 1)};
  made.fabric = make_fabric(network.fabric, host_count(network, nodes),
                            {link.latency, limit, std::ranges::max(ports), made.link.window});
  if (network.port) limit_ports(made.fabric, ports);
  if (network.upload) limit_uploads(made.fabric, *network.upload);
  if (network.servers) {
    const sim::LinkProfile inner = with_rates(sim::load_link(network.servers->link));
    add_gpus(made.fabric, network.servers->gpus, inner.latency, inner.bandwidth);
  }
  change_links(made.fabric, network.links, network.hosts);
  return made;
}

std::optional<sim::NcclNetwork> nccl_network(const NetworkConfig& network, int nodes) {
  const sim::LinkProfile outer = outer_link(network);
  const std::optional<sim::NcclRates> rates =
      network.servers ? sim::load_link(network.servers->link).nccl : outer.nccl;
  const auto* dgx = std::get_if<sim::Dgx1>(&network.fabric);
  if (!network.servers && !rates && !outer.transport && dgx == nullptr) return std::nullopt;
  sim::NcclNetwork made = network_for(true, network, nodes);
  made.transport = outer.transport.value_or(sim::NcclTransport{});
  made.transport.direct |= outer.nccl && outer.nccl->switch_reduction;
  if (network.servers) made.gpus = network.servers->gpus, made.ports = network.servers->ports;
  if (dgx != nullptr) made.gpus = sim::Dgx1::kGpus, made.ports = dgx->ports;
  if (rates) made.switch_reduction = rates->switch_reduction;
  if (network.servers)
    made.switch_hosts = network.servers->gpus;
  else if (std::holds_alternative<sim::StarFabric>(network.fabric))
    made.switch_hosts = std::numeric_limits<int>::max();
  return made;
}

}  // namespace

sim::LinkProfile outer_link(const NetworkConfig& network) {
  sim::LinkProfile link = network.link ? sim::load_link(*network.link) : sim::LinkProfile{};
  if (network.link == sim::kAutoLink)
    link.bandwidth = std::max(link.bandwidth, sim::max_own_bandwidth(network.fabric));
  link.latency = network.latency.value_or(link.latency);
  link.bandwidth = network.bandwidth.value_or(link.bandwidth);
  if (network.nccl) link.nccl = network.nccl;
  if (network.transport) link.transport = network.transport;
  return link;
}

bool uses_tcp(const NetworkConfig& network) {
  return is_library(network.collective) &&
         !std::holds_alternative<sim::StoreFabric>(network.fabric) &&
         network.tcp.enabled.value_or(!network.link || sim::load_link(*network.link).tcp);
}

bool may_fill_window(const sim::Cluster& cluster) {
  const auto fills = [](const sim::LinkModel& link, const sim::Fabric& fabric) {
    if (fabric.cables.empty()) return link.rate() < link.bandwidth;
    base::Bandwidth rate{0};
    base::Duration longest{}, all{};
    for (const sim::Cable& cable : fabric.cables) {
      if (cable.port) rate = std::max({rate, cable.bandwidth, cable.back});
      longest = std::max(longest, cable.latency);
      all = std::min(all + cable.latency, base::kMaxModeledDuration);
    }
    return sim::window_rate(fabric.window, fabric.latency + (fabric.regions > 0 ? longest : all)) <
           std::min(rate, fabric.limit);
  };
  if (has_client_links(cluster)) {
    const auto most = [](const auto& own, auto otherwise) {
      return own.empty() ? otherwise : std::ranges::max(own);
    };
    const sim::LinkModel& link = cluster.link;
    return sim::window_rate(link.window, 2 * most(cluster.speeds->latency, link.latency)) <
           std::max(most(cluster.speeds->download, link.bandwidth),
                    most(cluster.speeds->upload, link.bandwidth));
  }
  return fills(cluster.link, cluster.fabric) ||
         (cluster.nccl && fills(cluster.nccl->link, cluster.nccl->fabric));
}

// Without sampling, node i runs client i, and with it all nodes have the same `port` and `upload`.
std::shared_ptr<const sim::ClientSpeeds> client_speeds(const scenarios::Scenario& scenario) {
  const auto& given = scenario.cluster.client_speeds;
  const NetworkConfig& network = scenario.cluster.network;
  const auto is_low = [&](base::Bandwidth rate) { return rate < outer_link(network).bandwidth; };
  const auto limits_any = [&](const auto& rates) {
    return rates && std::ranges::any_of(*rates, is_low);
  };
  const bool has_limits =
      network.server_bandwidth && (limits_any(network.port) || limits_any(network.upload));
  if (!given && !has_limits) return nullptr;
  const int count = clients(scenario);
  sim::ClientSpeeds speeds =
      given ? draw_speeds(given->merged(), count, scenario.seed) : sim::ClientSpeeds{};
  for (auto* rates : {&speeds.download, &speeds.upload})
    for (const double share = payload_share(network); base::Bandwidth& rate : *rates)
      rate.bytes_per_second *= share;
  if (network.has_links_to_server()) {
    const NetworkConfig used = as_used(network);
    const auto limit = [&](std::vector<base::Bandwidth>& rates, const auto& limits) {
      rates.resize(static_cast<std::size_t>(count), outer_link(used).bandwidth);
      for (std::size_t i = 0; limits && i < rates.size(); ++i)
        rates[i] = std::min(rates[i], (*limits)[i % limits->size()]);
    };
    limit(speeds.download, used.port);
    limit(speeds.upload, used.port);
    limit(speeds.upload, used.upload);
  }
  return std::make_shared<sim::ClientSpeeds>(std::move(speeds));
}

void connect(sim::Cluster& cluster, const NetworkConfig& given) {
  const NetworkConfig network = as_used(given);
  if (uses_tcp(network))
    cluster.slow_start =
        network.tcp.slow_start_after_idle ? sim::SlowStart::kAfterIdle : sim::SlowStart::kWhenNew;
  sim::NcclNetwork plain = network_for(false, network, cluster.nodes);
  cluster.link = plain.link;
  cluster.fabric = std::move(plain.fabric);
  cluster.nccl = nccl_network(network, cluster.nodes);
  cluster.loss = network.loss;
  cluster.all_reduce = network.collective;
  cluster.server_bandwidth = network.server_bandwidth;
  if (cluster.server_bandwidth && network.sharing != sim::Sharing::kFlows)
    cluster.server_bandwidth = sim::changed_server_link(*cluster.server_bandwidth, network.links);
  cluster.bucket = network.bucket;
  if (network.sharing != sim::Sharing::kFlows) return;
  cluster.hosts = network.hosts;
  cluster.group = server_size(network, cluster.nodes);
}

}  // namespace consim::run
