// Shared ports: if messages leave at once, as those of asynchronous algorithms do, a run equals the
// fixed point of the ports' first-in-first-out recursion.
//
// The recursion knows no events and no queue. All messages of a run are known in advance; from a
// guess of when each node enters each exchange follow, sender by sender, when heads arrive, then,
// receiver by receiver in the order of arrival, when messages are complete, and from these a better
// guess. As every message takes time, a guess that is right up to some time gives one that is right
// beyond it, so the iteration ends in the only solution.
#include <algorithm>
#include <boost/test/data/monomorphic.hpp>
#include <boost/test/data/test_case.hpp>
#include <boost/test/unit_test.hpp>

#include "sim/algorithms/gossip.h"
#include "sim/algorithms/rules/centralized.h"
#include "sim/cluster/ddp.h"
#include "sim/cluster/fabrics/fabric_kinds.h"
#include "sim/cluster/network_cost.h"
#include "tests/sim/algorithms/order_text.h"
#include "tests/support/dsgd_run.h"
#include "tests/support/idle_costs.h"
#include "tests/support/mixing_builders.h"
#include "tests/support/timed_run.h"
#include "tests/support/uneven_cluster.h"
#include "topologies/spec.h"

namespace consim::sim {
BOOST_AUTO_TEST_SUITE(shared_ports)
namespace {

namespace data = boost::unit_test::data;
using base::Bytes;
using base::Duration;
using base::Time;

constexpr std::uint32_t kSteps = 12;
constexpr Bytes kMessage{4'000'000};
constexpr Duration kTransfer{3'200'000};

struct Exchange {
  Order order = Order::kAdaptThenCombine;
  std::uint32_t rounds = 1;
};

struct Message {
  std::size_t from = 0, to = 0;
  std::size_t exchange = 0;  // step · rounds + round
  Time head, complete;
};

class Ports {
 public:
  Ports(const tests::Senders& senders, const Cluster& cluster, const Exchange& exchange)
      : cluster_(cluster),
        how_(exchange),
        n_(senders.size()),
        exchanges_(kSteps * exchange.rounds),
        compute_(tests::compute_times(cluster, kSteps)),
        enter_(n_, std::vector<Time>(exchanges_)),
        ends_(n_, std::vector<Time>(kSteps)) {
    for (std::size_t from = 0; from < n_; ++from)
      for (std::size_t e = 0; e < exchanges_; ++e)
        for (std::size_t distance = 1; distance < n_; ++distance) {
          const std::size_t to = (from + distance) % n_;
          if (std::count(senders[to].begin(), senders[to].end(), from) > 0)
            messages_.push_back({from, to, e, {}, {}});
        }
  }

  std::vector<std::vector<Time>> solve() {
    for (std::size_t i = 0; i <= 4 * n_ * exchanges_; ++i) {
      const auto before = std::pair(enter_, ends_);
      leave_senders();
      enter_receivers();
      advance_nodes();
      if (before == std::pair(enter_, ends_)) return ends_;
    }
    BOOST_FAIL("the recursion has not converged");
    return ends_;
  }

 private:
  void leave_senders() {
    std::vector<Time> prepared(n_), free(n_);
    for (Message& m : messages_) {  // in each sender's order
      prepared[m.from] =
          std::max(prepared[m.from], enter_[m.from][m.exchange]) + cluster_.link.overhead;
      const Time begin = std::max(free[m.from], prepared[m.from]);
      free[m.from] = begin + kTransfer;
      m.head = begin + cluster_.link.latency;
    }
  }

  void enter_receivers() {
    std::vector<Message*> arrivals;
    for (Message& m : messages_) arrivals.push_back(&m);
    std::stable_sort(arrivals.begin(), arrivals.end(), [](const Message* a, const Message* b) {
      return a->head != b->head ? a->head < b->head : a->from < b->from;
    });
    std::vector<Time> free(n_);
    for (Message* m : arrivals)
      m->complete = free[m->to] = std::max(free[m->to], m->head) + kTransfer;
  }

  void advance_nodes() {
    std::vector<std::vector<Time>> received(n_, std::vector<Time>(exchanges_));
    for (const Message& m : messages_)
      received[m.to][m.exchange] = std::max(received[m.to][m.exchange], m.complete);
    for (std::size_t i = 0; i < n_; ++i) {
      Time now{};
      for (std::size_t t = 0; t < kSteps; ++t) {
        const Time computed = now + compute_[i][t];
        Time mixed = how_.order == Order::kAdaptThenCombine ? computed : now;
        for (std::size_t e = t * how_.rounds; e < (t + 1) * how_.rounds; ++e) {
          enter_[i][e] = mixed;
          mixed = std::max(mixed, received[i][e]);
        }
        now = ends_[i][t] = std::max(mixed, computed);
      }
    }
  }

  const Cluster& cluster_;
  Exchange how_;
  std::size_t n_, exchanges_;
  std::vector<std::vector<Duration>> compute_;
  std::vector<std::vector<Time>> enter_;  // [node][exchange]
  std::vector<std::vector<Time>> ends_;   // [node][step]
  std::vector<Message> messages_;
};

const std::vector<tests::Senders> kGraphs = {tests::ring(2),
                                             tests::ring(8),
                                             tests::path(7),
                                             tests::complete(6),
                                             tests::directed_exponential(9),
                                             tests::random_connected(10, 8, 1),
                                             tests::random_connected(9, 0, 2),
                                             tests::random_directed(10, 12, 3)};

LinkModel link(std::int64_t overhead) {
  return {.latency = Duration{200'000},
          .bandwidth = {1.25e9},
          .overhead = Duration{overhead},
          .sharing = Sharing::kNic};
}

// Passes on the intents of a timing-only algorithm, with messages that don't wait for receivers.
class SendsAtOnce final : public Algorithm {
 public:
  explicit SendsAtOnce(Algorithm& inner) : inner_(inner) {}

  StepRange steps() const override { return inner_.steps(); }
  void begin_step(NodeId node, std::uint32_t step, Outbox& outbox) override {
    inner_.begin_step(node, step, own_);
    pass_on(outbox);
  }
  void on(NodeId node, const Payload& event, Outbox& outbox) override {
    inner_.on(node, event, own_);
    pass_on(outbox);
  }
  void save(base::Saver&) override {}
  void load(base::Loader&) override {}

 private:
  void pass_on(Outbox& outbox) {
    for (const Intent& intent : own_.intents()) {
      if (const auto* send = std::get_if<Send>(&intent)) outbox.send(send->to, send->tag);
      if (const auto* compute = std::get_if<Compute>(&intent)) outbox.compute(compute->step);
      if (const auto* end = std::get_if<EndStep>(&intent)) outbox.end_step(end->step, end->rounds);
    }
    own_.clear();
  }

  Algorithm& inner_;
  Outbox own_{Outbox::For::kTimingOnly};
};

void check(const tests::Senders& senders, const Cluster& cluster, const Exchange& exchange) {
  const auto w = tests::uniform_mixing(senders);
  Phases dsgd =
      tests::dsgd_run(topologies::MixingSequence(w),
                      {.order = exchange.order, .rounds = exchange.rounds, .steps = kSteps});
  SendsAtOnce eager(dsgd);
  const tests::TimedRun run = tests::timed_run(cluster, eager);
  const auto expected = Ports(senders, cluster, exchange).solve();
  for (std::size_t i = 0; i < senders.size(); ++i)
    for (std::uint32_t t = 0; t < kSteps; ++t)
      BOOST_TEST_REQUIRE(
          run.ends[i].at(t).time_since_epoch().count() == expected[i][t].time_since_epoch().count(),
          "node " << i << ", step " << t);
}

const auto kOrders = data::make({Order::kAdaptThenCombine, Order::kCombineThenAdapt});
const auto kRounds = data::make({1u, 3u});
const auto kOverheads = data::make({0, 70'001});

BOOST_DATA_TEST_CASE(equal_nodes_follow_the_recursion_of_ports,
                     kOrders * kRounds * kOverheads * data::xrange(kGraphs.size()), order, rounds,
                     overhead, graph) {
  const auto& senders = kGraphs[graph];
  const Cluster cluster{.nodes = static_cast<int>(senders.size()),
                        .step_time = {Duration{12'000'000}},
                        .link = link(overhead),
                        .message_size = kMessage};
  check(senders, cluster, {order, rounds});
}

BOOST_DATA_TEST_CASE(jittered_unequal_nodes_follow_the_recursion_of_ports,
                     kOrders * kRounds * kOverheads * data::xrange(kGraphs.size()), order, rounds,
                     overhead, graph) {
  const auto& senders = kGraphs[graph];
  Cluster cluster = tests::uneven_cluster(static_cast<int>(senders.size()), 7, link(overhead));
  cluster.message_size = kMessage;
  cluster.jitter = LogNormal{0.3};
  check(senders, cluster, {order, rounds});
}

// Gossip over a fabric: a step of equal nodes takes the compute time and a round, which flow_time
// finds without events.

constexpr int kNodes = 32;
constexpr Duration kStep{10'000'000}, kLatency{30'000};
constexpr Bytes kFabricMessage{1'000'000};

const std::vector<FabricConfig> kFabrics = {
    StarFabric{}, FatTree{8, 4, Duration{1000}}, Dragonfly{2, 4, Duration{1000}}, Dgx1{1},
    DirectFabric{topologies::parse_topology_spec("torus:rows=4,cols=8")}};

Cluster cluster_on(const FabricConfig& fabric) {
  const HostLink link{kLatency, {1e9}, {1e9}, {}};
  return {.nodes = kNodes,
          .step_time = {kStep},
          .link = {.latency = kLatency, .bandwidth = {1e9}, .sharing = Sharing::kFlows},
          .fabric = make_fabric(fabric, kNodes, link),
          .message_size = kFabricMessage};
}

Duration time_of(const Cluster& cluster, const topologies::MixingSequence& mixing,
                 std::uint32_t steps) {
  Phases dsgd = tests::dsgd_run(mixing, {.steps = steps});
  return tests::timed_run(cluster, dsgd).now - base::kStart;
}

BOOST_DATA_TEST_CASE(a_step_takes_the_compute_time_and_a_round,
                     data::xrange(5) * data::make({"ring:n=32", "torus:rows=4,cols=8",
                                                   "exponential:n=32", "complete:n=32"}),
                     fabric, graph) {
  const Cluster cluster = cluster_on(kFabrics[static_cast<std::size_t>(fabric)]);
  const topologies::MixingSequence mixing =
      make_topology(topologies::parse_topology_spec(graph)).mixing;
  const double round = round_seconds(cluster, mixing.at(0), kFabricMessage);
  BOOST_TEST(time_of(cluster, mixing, 1).count() == (kStep + base::round_seconds(round)).count());
}

// In a star, messages wait for each other at the center.
BOOST_DATA_TEST_CASE(a_step_over_ports_takes_the_compute_time_and_a_round,
                     data::make({"ring:n=32", "torus:rows=4,cols=8", "star:n=32",
                                 "binary_tree:n=32", "complete:n=32"}),
                     graph) {
  Cluster cluster = cluster_on(StarFabric{});
  cluster.link.sharing = Sharing::kNic;
  cluster.link.overhead = Duration{700};
  const topologies::MixingSequence mixing =
      make_topology(topologies::parse_topology_spec(graph)).mixing;
  const double round = round_seconds(cluster, mixing.at(0), kFabricMessage);
  BOOST_TEST(time_of(cluster, mixing, 1).count() == (kStep + base::round_seconds(round)).count());
}

// α + 2m/B: both messages of a node share its cable.
BOOST_AUTO_TEST_CASE(a_ring_around_one_switch_takes_its_closed_form) {
  const topologies::MixingSequence ring =
      make_topology(topologies::parse_topology_spec("ring:n=32")).mixing;
  BOOST_TEST(time_of(cluster_on(StarFabric{}), ring, 7).count() ==
             7 * (kStep + kLatency + Duration{2'000'000}).count());
}

// On one switch no message of an exchange meets another, so that nothing differs from links alone.
BOOST_AUTO_TEST_CASE(an_all_reduce_around_one_switch_takes_its_closed_form) {
  const Cluster cluster = cluster_on(StarFabric{});
  LinkModel alone = cluster.link;
  alone.sharing = Sharing::kNone;
  for (const AllReduce kind :
       {AllReduce::kRing, AllReduce::kHalvingDoubling, AllReduce::kRecursiveDoubling})
    BOOST_TEST(
        all_reduce_cost(cluster, kind, kFabricMessage).duration.count() ==
        all_reduce_cost(kind, {kNodes, kFabricMessage}, alone, cluster.reduction).duration.count());
}

// In the first exchange all partners are behind other switches. There, 8 messages share 2 cables in
// place of 8.
BOOST_AUTO_TEST_CASE(oversubscribed_cables_make_distant_exchanges_slower) {
  const auto cost = [](double oversubscription) {
    return all_reduce_cost(cluster_on(FatTree{8, oversubscription, {}}),
                           AllReduce::kHalvingDoubling, kFabricMessage)
        .duration;
  };
  BOOST_TEST(cost(4).count() > 2 * cost(1).count());
}

BOOST_AUTO_TEST_CASE(neighbours_in_a_server_use_nvlink) {
  const Cluster cluster = cluster_on(Dgx1{4});
  Flows flows(cluster.fabric);
  const auto pair = [&](int other) { return flow_time(flows, {{0, other}}, {47'900'000}); };
  BOOST_TEST(pair(1).count() == 1'005'000);                      // two cables
  BOOST_TEST(pair(3).count() == 2'005'000);                      // one
  BOOST_TEST(pair(8).count() == 47'900'000 + kLatency.count());  // the other server's first
}

// GPUs without NVLink between them use PCIe, however many network ports the server has.
BOOST_AUTO_TEST_CASE(messages_within_a_server_stay_there) {
  for (const int ports : {1, 2, 4}) {
    const Fabric fabric = make_fabric(Dgx1{ports}, 16, {kLatency, {1e9}, {1e9}, {}});
    Routes routes(fabric);
    for (int from = 0; from < 8; ++from)
      for (int to = 0; to < 16; ++to) {
        bool crosses = false;
        for (const int channel : routes.between({from, to}).channels)
          crosses |= fabric.cables[static_cast<std::size_t>(channel / 2)].port;
        BOOST_TEST(crosses == (to >= 8), ports << " ports, " << from << " to " << to);
      }
  }
}

BOOST_AUTO_TEST_CASE(nodes_on_one_host_exchange_messages_in_no_time) {
  Cluster cluster = cluster_on(StarFabric{});
  for (int node = 0; node < kNodes; ++node) cluster.hosts.push_back(node / kNodes);
  const topologies::MixingSequence ring =
      make_topology(topologies::parse_topology_spec("ring:n=32")).mixing;
  BOOST_TEST(time_of(cluster, ring, 3).count() == 3 * kStep.count());
}

// The average of a gradient may begin while nodes compute, that of parameters may not.
BOOST_AUTO_TEST_CASE(only_gradients_are_averaged_in_buckets) {
  const auto time = [](Centralized::Average average, Bytes bucket) {
    Cluster cluster = cluster_on(StarFabric{});
    cluster.bucket = bucket;
    Variables variables;
    auto rule = std::make_unique<Centralized>(average, variables);
    const topologies::MixingSequence any =
        make_topology(topologies::parse_topology_spec("complete:n=32")).mixing;
    Gossip training(std::move(rule), any, {.steps = {0, 2}});
    tests::StepLog log;
    Engine engine(cluster, {training, nullptr, log, nullptr, {.early = variables.early()}});
    engine.start();
    BOOST_CHECK(engine.run() == Engine::Outcome::kFinished);
    return (engine.now() - base::kStart).count();
  };
  using enum Centralized::Average;
  const Cluster cluster = cluster_on(StarFabric{});
  const std::int64_t whole =
      all_reduce_cost(cluster, AllReduce::kRing, kFabricMessage).duration.count();
  BOOST_TEST(time(kParameters, {}) == 2 * (kStep.count() + whole));
  BOOST_TEST(time(kParameters, {500'000}) == 2 * (kStep.count() + whole));
  Cluster bucketed = cluster;
  bucketed.bucket = {500'000};
  const std::int64_t left =
      gradient_cost(bucketed, AllReduce::kRing, kFabricMessage).duration.count();
  BOOST_TEST(left < whole);
  // The first step begins with an average of the parameters, which is free.
  BOOST_TEST(time(kGradients, {500'000}) == 2 * (kStep.count() + left));
}

// 1 MB at 1e-9 bytes a second takes 1e15 s, and the clock ends at 4.6e9 s. The other messages
// arrive.
BOOST_AUTO_TEST_CASE(a_message_that_takes_too_long_ends_the_run) {
  Cluster cluster = cluster_on(StarFabric{});
  cluster.fabric.cables[3].bandwidth = {1e-9};
  const topologies::MixingSequence ring =
      make_topology(topologies::parse_topology_spec("ring:n=32")).mixing;
  Phases dsgd = tests::dsgd_run(ring, {.steps = 50});
  tests::StepLog log;
  Engine engine(cluster, {dsgd, nullptr, log});
  engine.start();
  BOOST_CHECK(engine.run() == Engine::Outcome::kTimeExhausted);
}

}  // namespace
BOOST_AUTO_TEST_SUITE_END()
}  // namespace consim::sim
