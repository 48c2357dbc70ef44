// Equal nodes: the time of a step equals its closed form to the nanosecond.
#include <boost/test/data/monomorphic.hpp>
#include <boost/test/data/test_case.hpp>
#include <boost/test/unit_test.hpp>

#include "tests/sim/algorithms/order_text.h"
#include "tests/support/dsgd_run.h"
#include "tests/support/mixing_builders.h"
#include "tests/support/timed_run.h"
#include "tests/support/uneven_cluster.h"

namespace consim::sim {
BOOST_AUTO_TEST_SUITE(closed_forms)
namespace {

namespace data = boost::unit_test::data;
using base::Bytes;
using base::Duration;
using tests::timed_run;
using tests::TimedRun;

constexpr std::uint32_t kSteps = 5;

// m/B of 1,000,003 bytes at 3e9 bytes/s is 333,334.333 ns, rounded to 333,334.
constexpr Bytes kMessage{1'000'003};
constexpr Duration kTransfer{333'334};
constexpr LinkModel kLink{.latency = Duration{30'001}, .bandwidth = {3e9}};

struct Timing {
  Order order = Order::kAdaptThenCombine;
  std::uint32_t rounds = 1;
  Duration compute{};
  LinkModel link = kLink;
};

TimedRun run(const tests::Senders& senders, const Timing& timing) {
  const auto w = tests::uniform_mixing(senders);
  const Cluster cluster{.nodes = w.nodes(),
                        .step_time = {timing.compute},
                        .link = timing.link,
                        .message_size = kMessage};
  Phases dsgd = tests::dsgd_run(topologies::MixingSequence(w),
                                {.order = timing.order, .rounds = timing.rounds, .steps = kSteps});
  return timed_run(cluster, dsgd);
}

// Every node ends step t at (t + 1) · step.
void check_step_time(const TimedRun& run, Duration step) {
  for (const auto& ends : run.ends) {
    BOOST_TEST_REQUIRE(ends.size() == kSteps);
    for (std::uint32_t t = 0; t < kSteps; ++t)
      BOOST_TEST(ends[t].time_since_epoch().count() == ((t + 1) * step).count());
  }
  BOOST_TEST(run.logical.size() == kSteps);
}

Duration step_time(const Timing& timing, Duration round) {
  if (timing.order == Order::kAdaptThenCombine) return timing.compute + timing.rounds * round;
  return std::max(timing.compute, timing.rounds * round);
}

const auto kOrders = data::make({Order::kAdaptThenCombine, Order::kCombineThenAdapt});
const auto kRounds = data::make({1u, 2u, 3u, 7u});
const auto kComputes = data::make({0, 1'000, 1'234'567, 12'000'000});
const auto kOverheads = data::make({0, 5'003});

BOOST_DATA_TEST_CASE(a_round_takes_latency_plus_transfer_when_messages_do_not_share,
                     kOrders * kRounds * kComputes * kOverheads, order, rounds, compute, overhead) {
  Timing timing{order, rounds, Duration{compute}};
  timing.link.overhead = Duration{overhead};
  for (const auto& senders :
       {tests::ring(2), tests::ring(7), tests::complete(6), tests::directed_exponential(9)}) {
    const Duration round =
        std::ssize(senders[0]) * timing.link.overhead + kLink.latency + kTransfer;
    check_step_time(run(senders, timing), step_time(timing, round));
  }
  timing.link.overhead = {};
  for (const auto& senders : {tests::path(5), tests::random_connected(12, 9, 4)})
    check_step_time(run(senders, timing), step_time(timing, kLink.latency + kTransfer));
}

BOOST_DATA_TEST_CASE(a_round_on_a_circulant_graph_takes_degree_transfers_when_ports_are_shared,
                     kOrders * kRounds * kComputes * kOverheads, order, rounds, compute, overhead) {
  Timing timing{order, rounds, Duration{compute}};
  timing.link.sharing = Sharing::kNic;
  timing.link.overhead = Duration{overhead};
  for (const auto& senders :
       {tests::ring(2), tests::ring(3), tests::ring(8), tests::complete(7),
        tests::circulant(11, {1, 3, 8, 10}), tests::directed_exponential(12)}) {
    const auto degree = static_cast<std::int64_t>(senders[0].size());
    const Duration round = kLink.latency + timing.link.overhead + degree * kTransfer;
    check_step_time(run(senders, timing), step_time(timing, round));
  }
}

// Unequal nodes without sharing: a run equals the max-plus recursion of decentralized SGD, node by
// node and step by step.

constexpr std::uint32_t kPlusSteps = 40;
constexpr Bytes kPlusMessage{4'000'000};
constexpr Duration kPlusTransfer{3'200'000};
constexpr LinkModel kPlusLink{.latency = Duration{200'000}, .bandwidth = {1.25e9}};
constexpr Duration kDelay = kPlusLink.latency + kPlusTransfer;

struct Exchange {
  Order order = Order::kAdaptThenCombine;
  std::uint32_t rounds = 1;
};

using Times = std::vector<base::Time>;

// T_i <- max over the nodes j that i sends to or receives from of max(T_i, T_j) + delay
Times gossip_round(const tests::Senders& senders, const Times& entered) {
  Times left = entered;
  for (std::size_t i = 0; i < senders.size(); ++i)
    for (const std::int32_t sender : senders[i]) {
      const auto j = static_cast<std::size_t>(sender);
      const base::Time arrival = std::max(entered[i], entered[j]) + kDelay;
      left[i] = std::max(left[i], arrival);
      left[j] = std::max(left[j], arrival);
    }
  return left;
}

std::vector<Times> recursion(const tests::Senders& senders, const Cluster& cluster,
                             const Exchange& exchange) {
  const auto compute = tests::compute_times(cluster, kPlusSteps);
  Times now(senders.size(), base::kStart);
  std::vector<Times> ends(senders.size());
  for (std::uint32_t t = 0; t < kPlusSteps; ++t) {
    Times computed = now;
    for (std::size_t i = 0; i < now.size(); ++i) computed[i] += compute[i][t];
    const bool adapt_first = exchange.order == Order::kAdaptThenCombine;
    Times mixed = adapt_first ? computed : now;
    for (std::uint32_t r = 0; r < exchange.rounds; ++r) mixed = gossip_round(senders, mixed);
    for (std::size_t i = 0; i < now.size(); ++i) {
      now[i] = std::max(mixed[i], computed[i]);
      ends[i].push_back(now[i]);
    }
  }
  return ends;
}

void check(const tests::Senders& senders, Cluster cluster, const Exchange& exchange) {
  cluster.message_size = kPlusMessage;
  const auto w = tests::uniform_mixing(senders);
  Phases dsgd =
      tests::dsgd_run(topologies::MixingSequence(w),
                      {.order = exchange.order, .rounds = exchange.rounds, .steps = kPlusSteps});
  const tests::TimedRun run = tests::timed_run(cluster, dsgd);
  const auto expected = recursion(senders, cluster, exchange);
  for (std::size_t i = 0; i < senders.size(); ++i)
    for (std::uint32_t t = 0; t < kPlusSteps; ++t)
      BOOST_TEST_REQUIRE(
          run.ends[i].at(t).time_since_epoch().count() == expected[i][t].time_since_epoch().count(),
          "node " << i << ", step " << t);
}

const std::vector<tests::Senders> kGraphs = {tests::ring(2),
                                             tests::ring(9),
                                             tests::path(10),
                                             tests::complete(6),
                                             tests::directed_exponential(11),
                                             tests::random_connected(15, 8, 1),
                                             tests::random_connected(15, 0, 2),
                                             tests::random_directed(13, 10, 3)};

const auto kPlusOrders = data::make({Order::kAdaptThenCombine, Order::kCombineThenAdapt});
const auto kPlusRounds = data::make({1u, 2u, 5u});

BOOST_DATA_TEST_CASE(unequal_nodes_follow_the_max_plus_recursion,
                     kPlusOrders * kPlusRounds * data::xrange(kGraphs.size()), order, rounds,
                     graph) {
  const auto& senders = kGraphs[graph];
  const int n = static_cast<int>(senders.size());
  check(senders, tests::uneven_cluster(n, graph, kPlusLink), {order, rounds});
}

BOOST_DATA_TEST_CASE(jittered_nodes_follow_the_max_plus_recursion,
                     kPlusOrders * kPlusRounds * data::xrange(kGraphs.size()), order, rounds,
                     graph) {
  const auto& senders = kGraphs[graph];
  Cluster cluster = tests::uneven_cluster(static_cast<int>(senders.size()), graph, kPlusLink);
  cluster.jitter = LogNormal{0.5};
  check(senders, cluster, {order, rounds});
}

// One node is 50 times slower, so that its neighbours' messages wait for it.
BOOST_DATA_TEST_CASE(a_strong_straggler_follows_the_max_plus_recursion,
                     kPlusOrders * kPlusRounds * data::xrange(kGraphs.size()), order, rounds,
                     graph) {
  const auto& senders = kGraphs[graph];
  Cluster cluster = tests::uneven_cluster(static_cast<int>(senders.size()), graph, kPlusLink);
  cluster.step_time[1] = 50 * cluster.step_time[0];
  check(senders, cluster, {order, rounds});
}

}  // namespace
BOOST_AUTO_TEST_SUITE_END()
}  // namespace consim::sim
