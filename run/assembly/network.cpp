#include "run/assembly/network.h"

#include <algorithm>
#include <limits>
#include <optional>
#include <variant>
#include <vector>

#include "sim/cluster/nodes/profiles.h"

namespace consim::run {
namespace {

using scenarios::NetworkConfig;

sim::LinkProfile with_nccl_rates(sim::LinkProfile link) {
  if (!link.nccl) return link;
  link.latency = link.nccl->latency;
  link.bandwidth = link.nccl->bandwidth;
  return link;
}

// Returns the network for single messages, or for NCCL's collectives.
sim::NcclNetwork network_for(bool is_nccl, const NetworkConfig& network, int nodes) {
  const auto as_used = [&](const auto& link) { return is_nccl ? with_nccl_rates(link) : link; };
  const sim::LinkProfile link = as_used(outer_link(network));
  sim::NcclNetwork made{.link = {link.latency, link.bandwidth, network.overhead, network.sharing,
                                 network.host_bandwidth}};
  if (network.sharing != sim::Sharing::kFlows) return made;
  const int count = network.servers ? network.servers->ports : 1;
  const std::vector<base::Bandwidth> ports = network.port.value_or(
      std::vector{base::Bandwidth{count * link.port.value_or(link.bandwidth).bytes_per_second}});
  const base::Bandwidth limit{link.bandwidth.bytes_per_second * (is_nccl ? count : 1)};
  made.fabric = make_fabric(network.fabric, host_count(network, nodes),
                            {link.latency, limit, std::ranges::max(ports), network.window});
  if (network.port) limit_ports(made.fabric, ports);
  if (network.upload) limit_uploads(made.fabric, *network.upload);
  if (network.servers) {
    const sim::LinkProfile inner = as_used(sim::load_link(network.servers->link));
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

void connect(sim::Cluster& cluster, const NetworkConfig& network) {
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
