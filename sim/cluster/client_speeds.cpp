#include "sim/cluster/client_speeds.h"

#include <algorithm>
#include <type_traits>

#include "base/random.h"
#include "sim/cluster/fabrics/resends.h"

namespace consim::sim {
namespace {

double magnitude(base::Bandwidth rate) { return rate.bytes_per_second; }
double magnitude(base::Duration time) { return static_cast<double>(time.count()); }

// Streams are numbered by property, from 1, since stream 0 selects the slow nodes.
template <class Value>
std::vector<Value> of_clients(const PerClient<Value>& given, int clients, std::uint64_t seed,
                              std::uint64_t property) {
  const auto count = static_cast<std::size_t>(clients);
  if (!given.any() || (given.values.size() > 1 && std::holds_alternative<Constant>(given.spread)))
    return given.values;
  const Value nominal = given.values.back();
  const Distribution spread = std::holds_alternative<Uniform>(given.spread)
                                  ? Uniform{magnitude(given.values.front()) / magnitude(nominal), 1}
                                  : given.spread;
  std::vector<Value> values;
  for (std::uint64_t client = 0; client < count; ++client) {
    const base::RandomStream stream(seed, base::Purpose::kStraggler, {client, property});
    if constexpr (std::is_same_v<Value, base::Duration>)
      values.push_back(scaled(nominal, draw(spread, stream)));
    else
      values.push_back({nominal.bytes_per_second * draw(spread, stream)});
  }
  return values;
}

}  // namespace

ClientSpeeds draw_speeds(const ClientProperties& properties, int clients, std::uint64_t seed) {
  ClientSpeeds speeds{of_clients(properties.step_time, clients, seed, 1),
                      of_clients(properties.latency, clients, seed, 2),
                      of_clients(properties.download, clients, seed, 3),
                      of_clients(properties.upload, clients, seed, 4)};
  for (base::Duration& time : speeds.step_time) time = std::max(time, base::Duration{1});
  return speeds;
}

bool has_client_links(const Cluster& cluster) {
  const ClientSpeeds* speeds = cluster.speeds.get();
  return speeds != nullptr &&
         !(speeds->latency.empty() && speeds->download.empty() && speeds->upload.empty());
}

ClientLink link_of(const Cluster& cluster, base::NodeId node, std::int64_t step) {
  const auto client = static_cast<std::size_t>(client_on(cluster, node, step));
  const auto own = [&](const auto& values, auto otherwise) {
    return values.empty() ? otherwise : values[client];
  };
  const ClientSpeeds& speeds = *cluster.speeds;
  return {own(speeds.latency, cluster.link.latency), own(speeds.download, cluster.link.bandwidth),
          own(speeds.upload, cluster.link.bandwidth)};
}

ClientLink between(const Cluster& cluster, const ClientLink& sender, const ClientLink& receiver) {
  return {cluster.speeds->latency.empty() ? sender.latency : sender.latency + receiver.latency,
          receiver.download, sender.upload};
}

Cluster in_step(Cluster cluster, std::int64_t step) {
  if (!cluster.speeds) return cluster;
  const std::vector<base::Duration>& times = cluster.speeds->step_time;
  for (base::NodeId node = 0; !times.empty() && node < cluster.nodes; ++node)
    cluster.step_time[static_cast<std::size_t>(node)] =
        times[static_cast<std::size_t>(client_on(cluster, node, step))];
  if (has_client_links(cluster)) {
    const bool has_latencies = !cluster.speeds->latency.empty();
    Fabric star{.hosts = cluster.nodes, .switches = 1};
    star.window = cluster.link.window;
    if (!has_latencies) star.latency = cluster.link.latency;
    for (base::NodeId node = 0; node < cluster.nodes; ++node) {
      const auto [latency, download, upload] = link_of(cluster, node, step);
      star.cables.push_back({node, cluster.nodes, upload,
                             has_latencies ? latency : base::Duration{}, true, download});
    }
    cluster.fabric = std::move(star);
    cluster.link.sharing = Sharing::kFlows;
    if (cluster.nccl)
      cluster.nccl = {cluster.link, cluster.fabric, {}, 1, 1, 1, cluster.nccl->transport};
  }
  cluster.speeds.reset();
  return cluster;
}

}  // namespace consim::sim
