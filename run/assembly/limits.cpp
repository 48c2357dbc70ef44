#include "run/assembly/limits.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>

#include "base/errors.h"
#include "run/assembly/overlap.h"
#include "sim/cluster/client_speeds.h"
#include "sim/cluster/fabrics/resends.h"
#include "sim/kernel/buckets.h"

namespace consim::run {

using namespace scenarios;
namespace {

constexpr double kMaxTraffic = 0x1p63;  // bytes

// Upper bounds on the cost of an all-reduce.
struct AllReduceBound {
  double bytes = 0;  // sent by each node
  double seconds = 0;
};

// Returns a lower bound on a message's bytes per second when all nodes send at once.
double min_rate(const sim::Cluster& cluster) {
  const sim::Fabric& fabric = cluster.fabric;
  if (fabric.cables.empty()) return cluster.link.rate().bytes_per_second;
  double rate = fabric.limit.bytes_per_second, latency = base::seconds(fabric.latency);
  for (const sim::Cable& cable : fabric.cables) {
    rate = std::min(rate,
                    std::min(cable.bandwidth, cable.rate(true)).bytes_per_second / cluster.nodes);
    latency += base::seconds(cable.latency);
  }
  const auto window = static_cast<double>(fabric.window.count);
  return window > 0 && latency > 0 ? std::min(rate, window / (2 * latency)) : rate;
}

AllReduceBound all_reduce_bound(const sim::Cluster& cluster) {
  const double n = cluster.nodes;
  const sim::LinkModel& link = cluster.link;
  const auto message = static_cast<double>(cluster.message_size.count);
  const std::int64_t bucket = cluster.gossip_bucket().count;  // the default has few
  const double buckets = bucket > 0 ? std::ceil(message / static_cast<double>(bucket)) : 1;
  double exchanges = 2 * buckets * (n - 1);
  double bytes = 2 * (message * (n - 1) / n + buckets * (n - 1));
  if (const auto& server = cluster.server_bandwidth) {
    const double rate = std::min(link.rate().bytes_per_second, server->bytes_per_second / n);
    return {2 * message, 2 * (base::seconds(link.overhead + link.latency) + message / rate)};
  }
  const sim::AllReduce kind = cluster.all_reduce;
  if (cluster.fabric.is_store)
    return {n * message, 2 * (buckets * base::seconds(link.overhead + link.latency) +
                              message / min_rate(cluster))};
  if (kind != sim::AllReduce::kRing && kind != sim::AllReduce::kButterfly &&
      kind != sim::AllReduce::kPipelinedRing && kind != sim::AllReduce::kHierarchical) {
    const double doublings = std::ceil(std::log2(n));
    exchanges = 2 * buckets * doublings;
    if (kind != sim::AllReduce::kHalvingDoubling)
      bytes = std::max(bytes, message * (doublings + 1));
    else if (std::exp2(doublings) > n)
      bytes += 2 * message;
  }
  const double waiting = base::seconds(link.overhead + link.latency) + 1e-9;
  return {bytes, exchanges * waiting + bytes / min_rate(cluster)};
}

// Returns an upper bound on the messages per round: it counts self-weights, which aren't sent.
double messages_per_round(const topologies::MixingSequence& mixing) {
  if (mixing.period() == 0) return static_cast<double>(mixing.draw(0).nonzeros());
  double sum = 0;
  for (const topologies::MixingMatrix& w : mixing.rounds())
    sum += static_cast<double>(w.nonzeros());
  return sum / static_cast<double>(mixing.period());
}

// Returns upper bounds on the cost of one consensus distance estimate in a controlled phase.
AllReduceBound test_bound(const Assembly& parts, const PhaseParts& phase) {
  if (!gossips(phase)) return {};
  const auto by = agreement(phase, parts.learning_rate, parts.machine.cluster.seed).by;
  const auto* control = std::get_if<sim::ConsensusControl>(&by);
  if (control == nullptr || std::holds_alternative<sim::Oracle>(control->estimator)) return {};
  const auto size = static_cast<double>(sim::bytes_of_test(control->estimator));
  const double exchanges = std::log2(static_cast<double>(parts.machine.cluster.nodes)) + 2;
  const sim::LinkModel& link = parts.machine.cluster.link;
  const double waiting = base::seconds(link.overhead + link.latency) + 1e-9;
  return {exchanges * size, exchanges * (waiting + size / link.rate().bytes_per_second)};
}

double bytes_sent(const Assembly& parts) {
  double bytes = 0;
  for (std::size_t i = 0; i < parts.phases.size(); ++i) {
    const PhaseParts& phase = parts.phases[i];
    const auto steps = static_cast<double>(parts.end_of(i) - phase.start);
    const VariablesSent sent = variables_sent(phase);
    const double in_round = sent.gossip * messages_per_round(phase.topology->mixing) *
                                static_cast<double>(parts.machine.cluster.message_size.count) +
                            test_bound(parts, phase).bytes * parts.machine.cluster.nodes;
    const double exact =
        sent.exact * all_reduce_bound(parts.machine.cluster).bytes * parts.machine.cluster.nodes;
    bytes += steps * (exact + (gossips(phase) ? most_rounds(phase) * in_round : 0));
  }
  return bytes;
}

void check_buckets(const Assembly& parts) {
  const base::Bytes bucket = parts.machine.cluster.gossip_bucket();
  if (bucket.count == 0) return;
  const std::int64_t buckets = base::divide_up(overlapped(parts).gossip.count, bucket.count);
  if (buckets <= sim::kMaxBucketsPerMessage) return;
  throw base::InputError(
      {.key = "cluster.network.bucket",
       .what = fmt::format("divides a message of gossip into {} buckets", buckets),
       .allowed =
           fmt::format("expected at most {}; use larger buckets", sim::kMaxBucketsPerMessage)});
}

// Bounds the activities of clients by those on a cluster whose nodes are all as slow as the
// slowest.
void check_slowest_client(sim::Cluster cluster) {
  const std::string key = "cluster.client_speeds";
  const sim::ClientSpeeds& speeds = *cluster.speeds;
  for (const base::Duration time : speeds.step_time)
    require_short(base::seconds(time), key, "a step of a client");
  sim::LinkModel& link = cluster.link;
  for (const base::Duration time : speeds.latency) link.latency = std::max(link.latency, 2 * time);
  for (const auto* rates : {&speeds.download, &speeds.upload})
    for (const base::Bandwidth rate : *rates) link.bandwidth = std::min(link.bandwidth, rate);
  if (has_client_links(cluster))
    require_short(
        base::seconds(link.latency) + all_reduce_bound(cluster).seconds +
            static_cast<double>(cluster.message_size.count) / link.rate().bytes_per_second,
        key, "an exchange with the slowest client");
}

}  // namespace

void check_all_reduce(const sim::Cluster& cluster) {
  const auto [bytes, seconds] = all_reduce_bound(cluster);
  const auto& host = cluster.link.host_bandwidth;
  const double copies = sim::mean_copies(cluster.loss);
  const double timeouts = (copies - 1) * 2 * cluster.nodes * base::seconds(cluster.loss.timeout);
  require_short(copies * seconds + timeouts + (host ? bytes / host->bytes_per_second : 0),
                "cluster.network", fmt::format("an all-reduce over {} nodes", cluster.nodes));
}

void check_durations(const Scenario& scenario, const Assembly& parts) {
  const ClusterConfig& cluster = scenario.cluster;
  if (cluster.client_speeds) check_slowest_client(parts.machine.cluster);
  check_buckets(parts);
  if (const auto& server = cluster.network.server_bandwidth)
    require_short(static_cast<double>(parts.machine.cluster.message_size.count) *
                      parts.machine.cluster.nodes / server->bytes_per_second,
                  "cluster.network.server_bandwidth", "the upload of all models");
  if (const auto& host = cluster.network.host_bandwidth)
    require_short(
        static_cast<double>(parts.machine.cluster.message_size.count) / host->bytes_per_second,
        "cluster.network.host_bandwidth", "the serialization of a message");
  const std::string size_key = cluster.message_size ? "message_size" : "network.link";
  const std::string key = cluster.network.bandwidth ? "network.bandwidth" : size_key;
  require_short(
      static_cast<double>(parts.machine.cluster.message_size.count) /
          min_rate(parts.machine.cluster),
      "cluster." + (cluster.network.upload ? "network.upload"
                    : cluster.network.port ? "network.port"
                                           : key),
      fmt::format("a message of {}", base::to_string(parts.machine.cluster.message_size)));
  if (std::ranges::any_of(parts.phases,
                          [](const PhaseParts& phase) { return variables_sent(phase).exact > 0; }))
    check_all_reduce(parts.machine.cluster);
  for (const PhaseParts& phase : parts.phases)
    require_short(
        test_bound(parts, phase).seconds, "cluster.network",
        fmt::format("a consensus distance estimate over {} nodes", parts.machine.cluster.nodes));
}

void check_traffic(const Scenario& scenario, const Assembly& parts) {
  const double bytes = sim::mean_copies(parts.machine.cluster.loss) * bytes_sent(parts);
  if (bytes < kMaxTraffic) return;
  const std::string steps_key = length_key(scenario.run);
  throw base::InputError(base::Problem{
      .key = scenario.cluster.message_size ? "cluster.message_size" : steps_key,
      .what = fmt::format("messages of {} in {} steps on {} nodes add up to as much as {:.2g} "
                          "bytes, which would overflow the traffic counters",
                          base::to_string(parts.machine.cluster.message_size), parts.plan.steps,
                          parts.machine.cluster.nodes, bytes),
      .allowed = fmt::format(
          "expected fewer than {:.2g} bytes; use smaller messages or fewer steps", kMaxTraffic)});
}

}  // namespace consim::run
