// Throughput of the link contention models, compared with SimGrid: messages per second of ring
// gossip among 1024 nodes connected to one switch.
//
// In each step, a node computes for a random time, sends 1.09 MB to both neighbors, and waits for
// their messages. consim simulates this with `sharing = nic` and `flows`. SimGrid uses one actor
// per node and its fluid model, which is the same as `flows`.
#include <benchmark/benchmark.h>

#include <simgrid/s4u.hpp>

#include "sim/cluster/fabrics/fabric_kinds.h"
#include "sim/kernel/engine.h"
#include "tests/support/dsgd_run.h"
#include "tests/support/mixing_builders.h"

// SimGrid 4 deprecates these names, but Debian 12's version has no others.
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"

namespace consim::sim {
namespace {

namespace s4u = simgrid::s4u;

constexpr int kNodes = 1024;
constexpr base::Duration kStepTime{12'000'000}, kLatency{30'000};
constexpr base::Bandwidth kRate{1.25e9};
constexpr base::Bytes kMessage{1'090'000};

class IgnoreSteps final : public Observer {
 public:
  bool on_step_end(const StepEnd&) override { return false; }
};

Cluster cluster_with(Sharing sharing) {
  Cluster cluster{.nodes = kNodes,
                  .seed = 1,
                  .step_time = {kStepTime},
                  .jitter = LogNormal{0.05},
                  .link = {.latency = kLatency, .bandwidth = kRate, .sharing = sharing},
                  .message_size = kMessage};
  if (sharing == Sharing::kFlows)
    cluster.fabric = make_fabric(StarFabric{}, kNodes, {kLatency, kRate, kRate, {}});
  return cluster;
}

void count(benchmark::State& state, std::uint64_t messages, double simulated) {
  state.counters["messages/s"] =
      benchmark::Counter(static_cast<double>(messages), benchmark::Counter::kIsRate);
  state.counters["simulated_s"] = simulated;
}

void consim_gossip(benchmark::State& state, Sharing sharing, std::uint32_t steps) {
  const Cluster cluster = cluster_with(sharing);
  const topologies::MixingSequence ring(tests::uniform_mixing(tests::ring(kNodes)));
  std::uint64_t messages = 0;
  double simulated = 0;
  for (auto _ : state) {
    Phases dsgd = tests::dsgd_run(ring, {.steps = steps});
    IgnoreSteps ignore;
    Engine engine(cluster, {.algorithm = dsgd, .observer = ignore});
    engine.start();
    benchmark::DoNotOptimize(engine.run());
    messages += engine.messages();
    simulated = base::seconds(engine.now());
  }
  count(state, messages, simulated);
}

s4u::Mailbox* mailbox(int from, int to) {
  return s4u::Mailbox::by_name(std::to_string(from) + "-" + std::to_string(to));
}

void gossip(const Cluster& cluster, int node, std::uint32_t steps) {
  static char payload = 0;
  const int neighbours[] = {(node + 1) % kNodes, (node + kNodes - 1) % kNodes};
  for (const int other : neighbours)  // start transfers before the receive is posted
    mailbox(other, node)->set_receiver(s4u::Actor::self());
  for (std::uint32_t step = 0; step < steps; ++step) {
    s4u::this_actor::sleep_for(base::seconds(compute_time(cluster, node, step)));
    std::vector<s4u::CommPtr> sent;
    for (const int other : neighbours)
      sent.push_back(
          mailbox(node, other)->put_async(&payload, static_cast<std::uint64_t>(kMessage.count)));
    for (const int other : neighbours) mailbox(other, node)->get<char>();
    for (const s4u::CommPtr& message : sent) message->wait();
  }
}

// SimGrid 4 always has a root zone. In earlier versions, the first zone created becomes the root.
template <class Zone>
Zone* switch_zone(Zone* root) {
  if constexpr (requires { root->add_netzone_star("switch"); })
    return root->add_netzone_star("switch");
  else
    return s4u::create_star_zone("switch");
}

// A process can create only one SimGrid engine, and run it only once.
void simgrid_gossip(benchmark::State& state, std::uint32_t steps) {
  static int arguments = 1;
  static char name[] = "bench";
  static char* argument[] = {name, nullptr};
  static s4u::Engine engine(&arguments, argument);
  for (const char* setting :
       {"network/model:CM02", "network/latency-factor:1.0", "network/bandwidth-factor:1.0",
        "network/crosstraffic:0", "network/TCP-gamma:1e30", "network/weight-S:0"})
    s4u::Engine::set_config(setting);
  const Cluster cluster = cluster_with(Sharing::kFlows);
  s4u::NetZone* zone = switch_zone(engine.get_netzone_root());
  for (int i = 0; i < kNodes; ++i) {
    auto* host = zone->create_host("host-" + std::to_string(i), 1e9);
    auto* up = zone->create_link("up-" + std::to_string(i), kRate.bytes_per_second)
                   ->set_latency(base::seconds(kLatency / 2))
                   ->seal();
    auto* down = zone->create_link("down-" + std::to_string(i), kRate.bytes_per_second)
                     ->set_latency(base::seconds(kLatency / 2))
                     ->seal();
    zone->add_route(host->get_netpoint(), nullptr, nullptr, nullptr, {s4u::LinkInRoute(up)}, false);
    zone->add_route(nullptr, host->get_netpoint(), nullptr, nullptr, {s4u::LinkInRoute(down)},
                    false);
    s4u::Actor::create("node", host, [&cluster, i, steps] { gossip(cluster, i, steps); });
  }
  zone->seal();
  for (auto _ : state) engine.run();
  count(state, 2ull * kNodes * steps, s4u::Engine::get_clock());
}

BENCHMARK_CAPTURE(consim_gossip, ports, Sharing::kNic, 2000)
    ->Unit(benchmark::kMillisecond)
    ->Iterations(1);
BENCHMARK_CAPTURE(consim_gossip, flows, Sharing::kFlows, 200)
    ->Unit(benchmark::kMillisecond)
    ->Iterations(1);
BENCHMARK_CAPTURE(simgrid_gossip, flows, 20)->Unit(benchmark::kMillisecond)->Iterations(1);

}  // namespace
}  // namespace consim::sim
