#include "sim/cluster/nccl_sends.h"

#include <algorithm>
#include <bit>
#include <chrono>
#include <cmath>
#include <cstdint>

#include "sim/cluster/network_cost.h"

namespace consim::sim {
namespace {

constexpr double kNetworkChannelRate = 14e9, kLocalChannelRate = 20.5e9;  // bytes/s

// The channels of a communicator, and the range of bytes that it wants each to move.
struct SendChannels {
  std::int64_t all = 32, per_peer = 32, least = 64 << 10, most = 16 << 20;

  double used_by(base::Bytes size, int ranks) const {
    std::int64_t used = per_peer;
    while (used > 1 && used * ranks > all) used /= 2;
    used = std::clamp<std::int64_t>(base::divide_up(size.count, least), 1, used);
    while (size.count > used * most && 2 * used <= per_peer) used *= 2;
    return static_cast<double>(used);
  }
};

std::int64_t power_of_two_above(double count) {
  return std::bit_ceil(static_cast<unsigned>(std::clamp(std::ceil(count), 1.0, 64.0)));
}

int ports_of_gpu(const NcclNetwork& nccl) { return std::max(1, nccl.ports / nccl.gpus); }

SendChannels channels_between_servers(const NcclNetwork& nccl, base::Bandwidth port, int ranks) {
  const int own = ports_of_gpu(nccl);
  const int rings = std::min(nccl.ports, own * std::min(nccl.gpus, ranks));
  const std::int64_t all =
      power_of_two_above(std::min(16, rings * (port.bytes_per_second < 25e9 ? 2 : 4)));
  const auto declared = nccl.transport.channels_per_peer;
  std::int64_t per_peer = power_of_two_above(
      declared ? *declared : own * std::max(1.0, port.bytes_per_second / kNetworkChannelRate));
  while (per_peer > 1 && per_peer * (declared ? 1 : base::divide_up(ranks, 8)) > all) per_peer /= 2;
  return {.all = all, .per_peer = per_peer, .most = 128 << 10};
}

}  // namespace

SendCost nccl_send_cost(const Cluster& cluster, const Route* route, base::Bytes size, int ranks) {
  using namespace std::chrono_literals;
  static const NcclNetwork kOneGpuEach;
  if (route && (route->channels.empty() || cluster.fabric.is_store)) return {};
  const NcclNetwork& nccl = cluster.nccl ? *cluster.nccl : kOneGpuEach;
  const bool is_local = nccl.transport.direct || (route && !route->crosses_port);
  const bool has_one_server = nccl.transport.direct || (is_local && ranks <= nccl.gpus);
  // The fabric joins the ports of a server into one link, and limits a message to one of them.
  const base::Bandwidth port = route && !is_local
                                   ? std::min(rate_of(cluster.fabric, *route), cluster.fabric.limit)
                                   : cluster.link.bandwidth;
  const SendChannels channels =
      has_one_server ? SendChannels{} : channels_between_servers(nccl, port, ranks);
  const double used = channels.used_by(size, ranks);
  if (is_local) return {8400ns, {used * kLocalChannelRate}};
  const double most = ports_of_gpu(nccl) > 1 ? port.bytes_per_second : kNetworkChannelRate;
  return {8400ns + 14us + nccl.transport.overhead, {used * std::min(kNetworkChannelRate, most)}};
}

Fabric fabric_of_sends(const Cluster& cluster) {
  Fabric fabric = cluster.fabric;
  if (cluster.nccl && sends_with_nccl(cluster))
    fabric.limit.bytes_per_second *= ports_of_gpu(*cluster.nccl);
  return fabric;
}

}  // namespace consim::sim
