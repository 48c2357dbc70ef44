#include "run/notes/checked_range.h"

#include <fmt/format.h>

#include <algorithm>

#include "sim/cluster/nccl.h"
#include "sim/cluster/network_cost.h"

namespace consim::run {
namespace {

// tests/python/test_measured_collectives.py compares these errors with the measurements.
std::vector<std::string> beyond_nccl(const sim::Cluster& cluster) {
  constexpr int kServers = 256;
  constexpr base::Duration kLatency{5'000'000};
  const int servers = sim::Nccl(cluster).servers();
  if (servers == 1) return {};
  const base::Duration latency =
      std::ranges::max(ring_hops(as_nccl(cluster), {}), {}, &sim::RingHop::latency).latency;
  if (latency > kLatency)
    return {
        fmt::format("NCCL's times were checked up to 5 ms, not at a latency of {}; "
                    "at 5 ms, the error was 20 %",
                    base::to_string(latency))};
  if (servers <= kServers) return {};
  return {
      fmt::format("NCCL's times were checked on up to {0} servers, not on {1}; on {0}, their "
                  "median error was 10 %",
                  kServers, servers)};
}

std::vector<std::string> beyond_hivemind(const sim::Cluster& cluster) {
  constexpr int kPeers = 8;
  if (!cluster.link.host_bandwidth)
    return {
        "the butterfly all-reduce was checked with cluster.network.host_bandwidth and 1.6 s of "
        "added latency; without them, it was up to 19 times faster than hivemind"};
  if (cluster.nodes <= kPeers) return {};
  return {
      fmt::format("the butterfly all-reduce was checked on up to {0} peers, not on {1}; on {0}, "
                  "its median error was 4 %",
                  kPeers, cluster.nodes)};
}

std::vector<std::string> beyond_algorithm(const sim::Cluster& cluster, sim::AllReduce kind,
                                          base::Bytes size) {
  if (kind == sim::AllReduce::kFastest && cluster.link.sharing == sim::Sharing::kFlows &&
      cluster.nodes > sim::kMaxButterflyNodes)
    return {
        fmt::format("\"fastest\" doesn't try the butterfly all-reduce on a fabric with more than "
                    "{} nodes, although it may be much faster",
                    sim::kMaxButterflyNodes)};
  if (kind == sim::AllReduce::kFastest) kind = all_reduce_cost(cluster, kind, size).kind;
  if (kind == sim::AllReduce::kNccl) return beyond_nccl(cluster);
  return kind == sim::AllReduce::kButterfly ? beyond_hivemind(cluster) : std::vector<std::string>();
}

}  // namespace

std::vector<std::string> unchecked_notes(const sim::Cluster& cluster, sim::AllReduce kind,
                                         base::Bytes size) {
  if (cluster.nodes == 1) return {};
  if (cluster.fabric.is_store) return {"the times of a store weren't checked against measurements"};
  std::vector<std::string> notes = beyond_algorithm(cluster, kind, size);
  if (cluster.loss.probability == 0) return notes;
  if (!notes.empty()) return {notes.front() + "; there are no measurements of retransmissions"};
  return {
      "collectives are charged the expected time of their retransmissions, which wasn't "
      "checked against measurements"};
}

}  // namespace consim::run
