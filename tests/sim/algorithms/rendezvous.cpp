// Synchronous messages: closed forms, the times of a launched script, and buckets.
#include <algorithm>
#include <boost/test/data/monomorphic.hpp>
#include <boost/test/data/test_case.hpp>
#include <boost/test/unit_test.hpp>

#include "sim/algorithms/gossip.h"
#include "sim/cluster/fabrics/fabric_kinds.h"
#include "sim/kernel/critical_path.h"
#include "sim/kernel/replay.h"
#include "tests/support/dsgd_run.h"
#include "tests/support/timed_run.h"
#include "topologies/mixing.h"
#include "topologies/spec.h"

namespace consim::sim {
BOOST_AUTO_TEST_SUITE(rendezvous)
namespace {

namespace data = boost::unit_test::data;
using namespace std::chrono_literals;
using base::Duration;

constexpr int kNodes = 16;
constexpr Duration kLatency = 50us, kTransfer = 12ms;  // of the 12 MB below, at 1 GB/s
const auto kSharings = data::make({"none", "nic", "flows"});

Cluster cluster_of(std::string_view sharing, Duration step) {
  Cluster cluster{.nodes = kNodes,
                  .step_time = {step},
                  .link = {.latency = kLatency, .bandwidth = {1e9}},
                  .message_size = {12'000'000}};
  if (sharing == "nic") cluster.link.sharing = Sharing::kNic;
  if (sharing != "flows") return cluster;
  cluster.link.sharing = Sharing::kFlows;
  cluster.fabric = make_fabric(StarFabric{}, kNodes, {kLatency, {1e9}, {1e9}, {}});
  return cluster;
}

topologies::MixingSequence mixing_of(const std::string& graph) {
  return make_topology(topologies::parse_topology_spec(graph)).mixing;
}

Gossip dsgd_on(const std::string& graph, std::uint32_t steps) {
  return {std::make_unique<Dsgd>(), mixing_of(graph), {.steps = {0, steps}, .early = kModel}};
}

tests::TimedRun run_of(const Cluster& cluster, const std::string& graph, std::uint32_t steps) {
  Gossip dsgd = dsgd_on(graph, steps);
  return tests::timed_run(cluster, dsgd);
}

Duration time_of(const Cluster& cluster, const std::string& graph, std::uint32_t steps) {
  return run_of(cluster, graph, steps).now - base::kStart;
}

// No schedule can be faster than the busiest port, and König's theorem says that one is as fast.
BOOST_DATA_TEST_CASE(a_round_takes_as_long_as_its_busiest_port,
                     data::make({"torus:rows=4,cols=4", "hypercube:n=16", "star:n=16",
                                 "binary_tree:n=16", "random_regular:n=16,degree=5,seed=3",
                                 "barabasi_albert:n=16,attachments=3,seed=7"}),
                     graph) {
  const auto busiest = static_cast<int>(topologies::traffic(mixing_of(graph).at(0)).busiest);
  BOOST_TEST(time_of(cluster_of("nic", 1ms), graph, 1).count() ==
             (1ms + kLatency + busiest * kTransfer).count());
}

// The sender prepares its 15 messages in turn, while the earlier ones travel. Flows round their
// ends to the nanosecond whenever a rate changes.
BOOST_DATA_TEST_CASE(an_overhead_is_paid_for_each_message, kSharings* data::make({1, 12, 100}),
                     sharing, milliseconds) {
  Cluster cluster = cluster_of(sharing, 1ms);
  const Duration overhead = cluster.link.overhead = milliseconds * 1ms;
  const Duration port = cluster.link.sharing == Sharing::kNone ? kTransfer : 15 * kTransfer;
  const Duration round = kLatency + std::max(15 * overhead + kTransfer, overhead + port);
  BOOST_TEST(std::abs((time_of(cluster, "complete:n=16", 1) - 1ms - round).count()) <= 15);
}

// Its neighbors are ready long before, but can't send while it computes.
BOOST_DATA_TEST_CASE(a_straggler_waits_for_its_messages, kSharings, sharing) {
  Cluster cluster = cluster_of(sharing, 1ms);
  cluster.step_time.resize(kNodes, 1ms);
  cluster.step_time[3] = 1s;
  const int messages = cluster.link.sharing == Sharing::kNone ? 1 : 2;
  BOOST_TEST(time_of(cluster, "ring:n=16", 20).count() ==
             20 * (1s + kLatency + messages * kTransfer).count());
}

// gloo's receiver first notifies the sender that it is ready.
BOOST_DATA_TEST_CASE(gloo_pays_the_latency_twice, kSharings, sharing) {
  Cluster cluster = cluster_of(sharing, 1ms);
  cluster.all_reduce = AllReduce::kGloo;
  BOOST_TEST(time_of(cluster, "one_peer_exponential:n=16", 20).count() ==
             20 * (1ms + 2 * kLatency + kTransfer).count());
}

// With an overhead, messages reach their ports by another path in the engine, in the same order
// except for ties, which decide which of two neighbors continues first.
BOOST_AUTO_TEST_CASE(a_nanosecond_of_overhead_changes_little) {
  Cluster cluster = cluster_of("nic", 12ms);
  cluster.jitter = LogNormal{0.5};
  cluster.link.latency = 36ms;
  const double without = base::seconds(time_of(cluster, "ring:n=16", 200));
  cluster.link.overhead = 1ns;
  BOOST_TEST(base::seconds(time_of(cluster, "ring:n=16", 200)) == without,
             boost::test_tools::tolerance(0.02));
}

// Returns the time of a program that computes, posts its sends and receives, and waits for all.
Duration launched(const Cluster& cluster, const std::string& graph, std::uint32_t steps) {
  const topologies::MixingSequence mixing = mixing_of(graph);
  Replay replay(cluster);
  for (NodeId node = 0; node < kNodes; ++node) {
    Replay::Request posted = 0, awaited = 0;
    for (std::uint32_t step = 0; step < steps; ++step) {
      const Neighbours round(mixing.draw(step));
      replay.submit(node, Replay::Work{compute_time(cluster, node, step)});
      for (const NodeId to : round.receivers(node))
        replay.submit(node, Replay::PostSend{posted++, to, 0, cluster.message_size});
      for (const topologies::MixingWeight& from : round.senders(node))
        replay.submit(node, Replay::PostReceive{posted++, from.column, 0});
      while (awaited < posted) replay.submit(node, Replay::Wait{awaited++});
    }
    replay.submit(node, Replay::Exit{});
  }
  BOOST_REQUIRE(replay.advance() == Replay::State::kFinished);
  return replay.engine().now() - base::kStart;
}

// The replay matches messages by itself. Messages that start together may use a port in another
// order there, which changes which of two neighbors continues first.
BOOST_DATA_TEST_CASE(gossip_takes_as_long_as_the_same_script,
                     kSharings* data::make({"one_peer_exponential:n=16", "ring:n=16",
                                            "exponential:n=16", "random_matching:n=16,seed=2"}),
                     sharing, graph) {
  Cluster cluster = cluster_of(sharing, 10ms);
  cluster.jitter = LogNormal{0.5};
  const double ratio =
      base::seconds(time_of(cluster, graph, 200)) / base::seconds(launched(cluster, graph, 200));
  BOOST_TEST(std::abs(ratio - 1) <= (cluster.link.sharing == Sharing::kNic ? 0.03 : 1e-6), ratio);
}

// With a time a for one of k buckets, max(a, ka − (1 − 1/k) 2c/3) remains after the backward pass,
// as for an all-reduce (li2020pytorch).
BOOST_DATA_TEST_CASE(buckets_hide_behind_the_backward_pass,
                     kSharings* data::make({0, 3, 12, 90}) * data::make({2, 4}), sharing,
                     milliseconds, count) {
  const Duration step = milliseconds * 1ms, one = kLatency + kTransfer / count;
  Cluster cluster = cluster_of(sharing, step);
  cluster.bucket = {cluster.message_size.count / count};
  const tests::TimedRun run = run_of(cluster, "one_peer_exponential:n=16", 10);
  const Duration left = std::max(one, count * one - step * 2 / 3 * (count - 1) / count);
  BOOST_TEST((run.now - base::kStart).count() == 10 * (step + left).count());
  BOOST_TEST(run.totals[0].bytes_sent == 10 * cluster.message_size.count);
  BOOST_TEST(run.totals[0].bytes_received == 10 * cluster.message_size.count);
}

Cluster troubled(std::string_view sharing) {
  Cluster cluster = cluster_of(sharing, 20ms);
  cluster.jitter = LogNormal{0.3};
  cluster.bucket = {2'500'000};
  cluster.link.overhead = 100us;
  cluster.all_reduce = AllReduce::kNccl;
  cluster.loss = {.probability = 0.05, .timeout = 3ms};
  cluster.outages = GivenOutages{{{2, 15ms, 70ms}, {5, 31ms, 200ms}, {6, 260ms, 400ms}}};
  return cluster;
}

// Each part handles seven events, and the next one starts from its saved state.
BOOST_DATA_TEST_CASE(waiting_messages_and_buckets_survive_a_checkpoint, kSharings, sharing) {
  const Cluster cluster = troubled(sharing);
  const std::string graph = "one_peer_exponential:n=16";
  const tests::TimedRun whole = run_of(cluster, graph, 8);
  std::string state;
  for (bool is_over = false; !is_over;) {
    Gossip dsgd = dsgd_on(graph, 8);
    tests::StepLog log;
    Engine engine(cluster, {dsgd, nullptr, log});
    base::Loader loader(state);
    if (state.empty()) engine.start();
    if (!state.empty()) loader(engine), dsgd.load(loader);
    for (int i = 0; i < 7; ++i) is_over = engine.run_one() == Engine::Outcome::kFinished;
    base::Saver saver;
    saver(engine);
    dsgd.save(saver);
    state = saver.take();
    if (is_over) BOOST_TEST(engine.event_hash().value() == whole.event_hash.value());
  }
}

// Nothing sleeps and there is no grace period, so every part of the path has another cause.
BOOST_DATA_TEST_CASE(the_critical_path_explains_all_waits, kSharings, sharing) {
  const Cluster cluster = troubled(sharing);
  Gossip dsgd = dsgd_on("ring:n=16", 30);
  tests::StepLog log;
  CriticalPath path(cluster);
  Engine engine(cluster, {.algorithm = dsgd, .observer = log, .path = &path});
  engine.start();
  BOOST_REQUIRE(engine.run() == Engine::Outcome::kFinished);
  BOOST_TEST(log.heard.size() == 30u);
  Duration sum{};
  for (const Delay& delay : path.finish(engine.now()).delays)
    if (delay.cause != Cause::kWaiting) sum += delay.duration;
  BOOST_TEST(sum.count() == (engine.now() - base::kStart).count());
}

}  // namespace
BOOST_AUTO_TEST_SUITE_END()
}  // namespace consim::sim
