// The end of the clock (2^62 ns) is an outcome, and what is too large for the engine is refused.
#include <rapidcheck.h>

#include <boost/test/data/monomorphic.hpp>
#include <boost/test/data/test_case.hpp>
#include <boost/test/unit_test.hpp>
#include <limits>
#include <memory>

#include "base/check.h"
#include "sim/cluster/fabrics/fabric_kinds.h"
#include "sim/kernel/engine.h"
#include "tests/sim/kernel/toy_algorithms.h"
#include "tests/support/timed_run.h"
#include "tests/support/uneven_cluster.h"

namespace consim::sim {
BOOST_AUTO_TEST_SUITE(engine)
namespace {

namespace data = boost::unit_test::data;
using base::Bytes;
using base::Duration;
using base::kStart;
using tests::Cycle;
using tests::Scripted;
using tests::StepLog;

constexpr std::int64_t kEndOfClock = std::int64_t{1} << 62;
constexpr std::int64_t kSecond = 1'000'000'000;
constexpr std::int64_t kHour = 3600 * kSecond;

struct Ended {
  Engine::Outcome outcome{};
  std::int64_t now = 0;
  std::uint64_t events = 0;
  std::uint64_t messages = 0;
  std::uint32_t steps = 0;  ///< of node 0
};

// Asking again, also after a pause request and after saving and loading, has the same outcome.
Ended run(const Cluster& cluster, Algorithm& algorithm) {
  tests::StepLog log;
  Engine engine(cluster, {algorithm, nullptr, log});
  engine.start();
  Ended ended{.outcome = engine.run()};
  engine.request_pause();
  base::Saver saver;
  saver(engine);
  const std::string bytes = saver.take();
  base::Loader loader(bytes);
  Engine loaded(cluster, {algorithm, nullptr, log});
  loader(loaded);
  if (ended.outcome == Engine::Outcome::kTimeExhausted) BOOST_TEST((engine.run() == ended.outcome));
  BOOST_TEST((loaded.run() == ended.outcome));
  ended.now = engine.now().time_since_epoch().count();
  ended.events = engine.events();
  ended.messages = engine.messages();
  ended.steps = engine.totals(0).steps;
  return ended;
}

Scripted computes_forever() {
  return Scripted([](NodeId, Outbox& outbox) { outbox.compute(0); },
                  [](NodeId, const Payload& event, Outbox& outbox) {
                    const std::uint32_t step = std::get<ComputeDone>(event).step;
                    outbox.end_step(step, 0);
                    outbox.compute(step + 1);
                  });
}

BOOST_DATA_TEST_CASE(steps_end_as_long_as_they_end_before_the_clock,
                     data::make({1000 * kHour, kEndOfClock / 4, kEndOfClock / 3, kEndOfClock - 1,
                                 kEndOfClock, std::numeric_limits<std::int64_t>::max()}),
                     step) {
  const Cluster cluster{.nodes = 1, .step_time = {Duration{step}}};
  Scripted algorithm = computes_forever();
  const Ended ended = run(cluster, algorithm);
  const std::int64_t steps = (kEndOfClock - 1) / step;
  BOOST_TEST((ended.outcome == Engine::Outcome::kTimeExhausted));
  BOOST_TEST(ended.steps == steps);
  BOOST_TEST(ended.now == steps * step);
}

// The place of seed 1 and node 0 with 1 − u = 5.6e-10: the Pareto factor of shape 1 + 1e-9 is
// 1.78e9, 203,000 years of an hour and 8 months of 12 ms.
BOOST_AUTO_TEST_CASE(a_draw_beyond_the_clock_ends_the_run_and_one_within_is_not_cut_off) {
  constexpr std::uint32_t kExtreme = 297'772'857;
  Scripted algorithm([](NodeId, Outbox& outbox) { outbox.compute(kExtreme); });
  Cluster cluster{.nodes = 1, .seed = 1, .step_time = {Duration{kHour}}};
  cluster.jitter = Pareto{1 + 1e-9};
  const Ended beyond = run(cluster, algorithm);
  BOOST_TEST((beyond.outcome == Engine::Outcome::kTimeExhausted));
  BOOST_TEST(beyond.now == 0);
  BOOST_TEST(beyond.events == 0u);
  cluster.step_time = {Duration{12'000'000}};
  const Ended within = run(cluster, algorithm);
  BOOST_TEST((within.outcome == Engine::Outcome::kFinished));
  BOOST_TEST(within.now == compute_time(cluster, 0, kExtreme).count());
  BOOST_TEST(static_cast<double>(within.now) > 1.7e9 * 12e6);
}

const Distribution kLong[] = {LogNormal{2}, Exponential{}, ShiftedExponential{0.5}, Pareto{1.5},
                              Uniform{1, 1e6}};

// Whatever the law, a run of long steps ends so, with no factor lost and none beyond the clock.
BOOST_AUTO_TEST_CASE(any_jitter_of_long_steps_comes_to_the_end_of_the_clock) {
  for (const Distribution& jitter : kLong) {
    Cluster cluster{.nodes = 1, .seed = 4, .step_time = {Duration{1000 * kHour}}};
    cluster.jitter = jitter;
    Scripted algorithm = computes_forever();
    const Ended ended = run(cluster, algorithm);
    BOOST_TEST((ended.outcome == Engine::Outcome::kTimeExhausted));
    std::int64_t sum = 0;
    for (std::uint32_t step = 0; step < ended.steps; ++step)
      sum += compute_time(cluster, 0, step).count();
    BOOST_TEST(ended.now == sum);
    const double next = 1000.0 * kHour * draw(jitter, 4, 0, ended.steps);
    BOOST_TEST(static_cast<double>(sum) + next >= static_cast<double>(kEndOfClock));
  }
}

// 2^30 bytes take 2^30 s; 4 · 2^30 s is before the end of the clock, 5 · 2^30 s behind it.
constexpr Bytes kSlow{std::int64_t{1} << 30};

Cluster slow_network(Sharing sharing) {
  return {.nodes = 2, .link = {.bandwidth = {1.0}, .sharing = sharing}, .message_size = kSlow};
}

Scripted sends(int count) {
  return Scripted([=](NodeId node, Outbox& outbox) {
    for (int i = 0; i < count && node == 0; ++i) outbox.send(1, {0, 0});
  });
}

BOOST_DATA_TEST_CASE(messages_queue_at_a_port_up_to_the_end_of_the_clock,
                     data::make({4, 5, 6, 1'000'000}), count) {
  Scripted algorithm = sends(count);
  const Ended ended = run(slow_network(Sharing::kNic), algorithm);
  const auto exhausted = ended.outcome == Engine::Outcome::kTimeExhausted;
  BOOST_TEST(exhausted == (count > 4));
  BOOST_TEST(ended.messages == static_cast<std::uint64_t>(std::min(count, 5)));
  // The fifth message reaches the port at 4 · 2^30 s, before the end of the fourth in the order of
  // events; a sixth is refused at the start.
  if (count == 4) BOOST_TEST(algorithm.told.size() == 4u);
  if (count == 5) BOOST_TEST(algorithm.told.size() == 3u);
  if (count <= 5) BOOST_TEST(ended.now == 4 * kSlow.count * kSecond);
  if (count > 5) BOOST_TEST(ended.now == 0);
}

BOOST_AUTO_TEST_CASE(messages_that_do_not_share_end_at_the_same_time) {
  Scripted algorithm = sends(1000);
  const Ended ended = run(slow_network(Sharing::kNone), algorithm);
  BOOST_TEST((ended.outcome == Engine::Outcome::kFinished));
  BOOST_TEST(ended.now == kSlow.count * kSecond);
}

// Each takes 2(n − 1) · 2^58 ns = 2^60 ns: three end before the clock does.
BOOST_AUTO_TEST_CASE(collectives_end_as_long_as_they_end_before_the_clock) {
  const Cluster cluster{.nodes = 3, .link = {.latency = Duration{kEndOfClock / 16}}};
  Scripted algorithm([](NodeId, Outbox& outbox) { outbox.join({.tag = {0, 0}}); },
                     [](NodeId, const Payload& event, Outbox& outbox) {
                       const std::uint32_t step = std::get<CollectiveDone>(event).tag.step;
                       outbox.end_step(step, 0);
                       outbox.join({.tag = {step + 1, 0}});
                     });
  const Ended ended = run(cluster, algorithm);
  BOOST_TEST((ended.outcome == Engine::Outcome::kTimeExhausted));
  BOOST_TEST(ended.steps == 3u);
  BOOST_TEST(ended.now == 3 * (kEndOfClock / 4));
}

// At 1e18 bytes/s the largest message holds a port for 2^56 / 1e18 s.
BOOST_AUTO_TEST_CASE(
    a_message_below_2_to_the_56_bytes_is_charged_in_full_and_a_larger_one_refused) {
  const auto cluster_of = [](std::int64_t size) {
    return Cluster{.nodes = 2,
                   .link = {.bandwidth = {1e18}, .sharing = Sharing::kNic},
                   .message_size = Bytes{size}};
  };
  constexpr std::int64_t kLargest = (std::int64_t{1} << 56) - 1;
  Scripted largest = sends(1);
  BOOST_TEST(run(cluster_of(kLargest), largest).now == 72'057'594);
  BOOST_TEST_REQUIRE(largest.told.size() == 1u);
  BOOST_TEST(std::get<MessageReceived>(largest.told[0].event).size.count == kLargest);
  for (const std::int64_t size : {kLargest + 1, std::int64_t{-1}}) {
    Scripted refused = sends(1);
    BOOST_CHECK_THROW(run(cluster_of(size), refused), base::LogicError);
  }
}

BOOST_AUTO_TEST_CASE(a_link_whose_times_could_leave_64_bits_is_refused) {
  Scripted algorithm = computes_forever();
  tests::StepLog log;
  const Duration longest = base::kMaxModeledDuration;
  for (const Duration wrong : {longest + Duration{1}, Duration{-1}}) {
    const Cluster slow{.link = {.latency = wrong}};
    const Cluster busy{.link = {.overhead = wrong}};
    BOOST_CHECK_THROW(Engine(slow, {algorithm, nullptr, log}), base::LogicError);
    BOOST_CHECK_THROW(Engine(busy, {algorithm, nullptr, log}), base::LogicError);
  }
  const Cluster allowed{.link = {.latency = longest, .overhead = longest}};
  BOOST_CHECK_NO_THROW(Engine(allowed, {algorithm, nullptr, log}));
}

// A run that is paused, or saved and loaded, has the events of one that is not.

Cluster any_cluster() {
  const LinkModel link{
      .latency = base::Duration{*rc::gen::inRange(0, 5'000'000)},
      .bandwidth = {1e5},
      .overhead = base::Duration{*rc::gen::inRange(0, 100'000)},
      .sharing = *rc::gen::element(Sharing::kNone, Sharing::kNic, Sharing::kFlows)};
  Cluster cluster = tests::uneven_cluster(*rc::gen::inRange(1, 8), 7, link);
  cluster.jitter = LogNormal{0.3};
  cluster.message_size = base::Bytes{1000};
  if (link.sharing == Sharing::kFlows) {  // two nodes on each host, but the last may be alone
    cluster.fabric = make_fabric(FatTree{.hosts_per_switch = 2}, (cluster.nodes + 1) / 2,
                                 {link.latency, link.bandwidth, link.bandwidth, {}});
    for (int node = 0; node < cluster.nodes; ++node) cluster.hosts.push_back(node / 2);
  }
  return cluster;
}

struct Parts {
  explicit Parts(const Cluster& cluster, std::uint32_t steps)
      : cycle({.nodes = cluster.nodes, .steps = steps, .join_every = 3}),
        engine(cluster, {cycle, nullptr, log}) {}

  template <class Archive>
  void persist(Archive& archive) {
    archive(engine);
    if constexpr (Archive::kLoading)
      cycle.load(archive);
    else
      cycle.save(archive);
  }

  StepLog log;
  Cycle cycle;
  Engine engine;
};

// What the observer hears is compared apart, since a loaded engine doesn't repeat it.
bool equal(const Engine& a, const Engine& b, int nodes) {
  for (NodeId node = 0; node < nodes; ++node) {
    const NodeTotals x = a.totals(node), y = b.totals(node);
    if (x.compute != y.compute || x.communication != y.communication || x.idle != y.idle ||
        x.bytes_sent != y.bytes_sent || x.bytes_received != y.bytes_received || x.steps != y.steps)
      return false;
  }
  return a.event_hash().value() == b.event_hash().value() && a.now() == b.now() &&
         a.events() == b.events() && a.messages() == b.messages();
}

bool same_ends(const std::vector<StepEnd>& a, const std::vector<StepEnd>& b) {
  return std::ranges::equal(a, b, [](const StepEnd& x, const StepEnd& y) {
    return x.step == y.step && x.rounds == y.rounds && x.time == y.time &&
           x.bytes_sent == y.bytes_sent;
  });
}

BOOST_AUTO_TEST_CASE(pauses_change_nothing) {
  BOOST_TEST(rc::check([] {
    const Cluster cluster = any_cluster();
    const auto steps = *rc::gen::inRange<std::uint32_t>(1, 12);
    Parts straight(cluster, steps), paused(cluster, steps);
    straight.engine.start();
    RC_ASSERT(straight.engine.run() == Engine::Outcome::kFinished);
    paused.log.pause_at = {0, steps / 2, steps - 1};
    paused.engine.start();
    std::size_t pauses = 0;
    for (; paused.engine.run() == Engine::Outcome::kPaused; ++pauses)
      RC_ASSERT(paused.log.heard.back().step == paused.log.pause_at[pauses]);
    RC_ASSERT(equal(straight.engine, paused.engine, cluster.nodes));
    RC_ASSERT(same_ends(straight.log.heard, paused.log.heard));
  }));
}

BOOST_AUTO_TEST_CASE(a_run_saved_and_loaded_at_any_event_ends_like_one_that_is_not) {
  BOOST_TEST(rc::check([] {
    const Cluster cluster = any_cluster();
    const auto steps = *rc::gen::inRange<std::uint32_t>(1, 12);
    Parts straight(cluster, steps);
    straight.engine.start();
    straight.engine.run();
    auto parts = std::make_unique<Parts>(cluster, steps);
    parts->engine.start();
    parts->log.pause_at = {*rc::gen::inRange(0u, steps)};
    parts->engine.run();
    const std::vector<StepEnd> before = parts->log.heard;
    base::Saver saver;
    saver(*parts);
    parts = std::make_unique<Parts>(cluster, steps);
    const std::string bytes = saver.take();
    base::Loader loader(bytes);
    loader(*parts);
    RC_ASSERT(loader.at_end());
    RC_ASSERT(parts->engine.run() == Engine::Outcome::kFinished);
    RC_ASSERT(equal(straight.engine, parts->engine, cluster.nodes));
    std::vector<StepEnd> ends = before;
    ends.insert(ends.end(), parts->log.heard.begin(), parts->log.heard.end());
    RC_ASSERT(same_ends(straight.log.heard, ends));
  }));
}

BOOST_AUTO_TEST_CASE(requests_before_a_run_pause_it_once_before_its_first_event) {
  const Cluster cluster{.nodes = 3};
  Parts parts(cluster, 2);
  parts.engine.start();
  parts.engine.request_pause();
  parts.engine.request_pause();
  BOOST_TEST((parts.engine.run() == Engine::Outcome::kPaused));
  BOOST_TEST(parts.engine.events() == 0u);
  BOOST_TEST((parts.engine.run() == Engine::Outcome::kFinished));
  BOOST_TEST(parts.engine.events() > 0u);
}

// The hash is one of the events' keys: a different seed draws different times.
BOOST_AUTO_TEST_CASE(other_times_give_another_hash) {
  Cluster first{.nodes = 3, .seed = 1, .jitter = LogNormal{0.3}};
  first.step_time = {base::Duration{1'000'000}};
  Cluster second = first;
  second.seed = 2;
  Parts a(first, 4), b(second, 4);
  for (Parts* parts : {&a, &b}) {
    parts->engine.start();
    parts->engine.run();
  }
  BOOST_TEST(a.engine.events() == b.engine.events());
  BOOST_TEST(a.engine.event_hash().value() != b.engine.event_hash().value());
}

// What nodes do with their time, and what a collective costs them.

std::int64_t ns(base::Time time) { return time.time_since_epoch().count(); }

// Node 0 computes 10 ms, node 1 30 ms, a message takes 2 + 3 ms. By hand: node 1 computes all the
// time, in [30 t, 30 (t + 1)], since the message it needs is there before it ends; its own travels
// in the 5 ms after that, unnoticed but for the last. Node 0's step t ends at 30 (t + 1) + 5; in it
// node 0 computes 10 ms and has messages under way for 5 + 5 ms.
BOOST_AUTO_TEST_CASE(steps_of_two_unequal_nodes_are_compute_communication_and_idle_time) {
  const auto ms = [](std::int64_t count) { return Duration{count * 1'000'000}; };
  const Cluster cluster{.nodes = 2,
                        .step_time = {ms(10), ms(30)},
                        .link = {.latency = ms(2), .bandwidth = {1e6}},
                        .message_size = Bytes{3000}};
  Cycle cycle({.nodes = 2, .steps = 4});
  const tests::TimedRun run = tests::timed_run(cluster, cycle);
  BOOST_TEST(ns(run.now) == ms(4 * 30 + 5).count());
  BOOST_TEST(run.totals[0].compute.count() == (4 * ms(10)).count());
  BOOST_TEST(run.totals[0].communication.count() == (4 * ms(10)).count());
  BOOST_TEST(run.totals[0].idle.count() == ms(125 - 40 - 40).count());
  BOOST_TEST(run.totals[1].compute.count() == (4 * ms(30)).count());
  BOOST_TEST(run.totals[1].communication.count() == ms(5).count());
  BOOST_TEST(run.totals[1].idle.count() == 0);
}

BOOST_AUTO_TEST_CASE(a_node_computes_as_long_as_its_draws_say_and_the_parts_add_up) {
  BOOST_TEST(rc::check([] {
    const auto sharing = *rc::gen::element(Sharing::kNone, Sharing::kNic);
    const LinkModel link{.latency = Duration{1'000'000}, .bandwidth = {1e6}, .sharing = sharing};
    Cluster cluster = tests::uneven_cluster(*rc::gen::inRange(1, 9), 3, link);
    cluster.jitter = Pareto{1.01};  // whose draws are looked at for the end of the clock
    cluster.seed = *rc::gen::arbitrary<std::uint64_t>();
    cluster.message_size = Bytes{5000};
    Cycle cycle({.nodes = cluster.nodes, .steps = 9, .join_every = 2});
    const tests::TimedRun run = tests::timed_run(cluster, cycle);
    const auto draws = tests::compute_times(cluster, 9);
    for (std::size_t node = 0; node < draws.size(); ++node) {
      const NodeTotals& totals = run.totals[node];
      Duration sum{};
      for (const Duration draw : draws[node]) sum += draw;
      RC_ASSERT(totals.compute == sum);
      RC_ASSERT(totals.communication.count() >= 0 && totals.idle.count() >= 0);
      RC_ASSERT(totals.compute + totals.communication + totals.idle == run.now - kStart);
      RC_ASSERT(totals.steps == 9u);
    }
    RC_ASSERT(run.logical.size() == 9u);
  }));
}

BOOST_AUTO_TEST_CASE(sent_bytes_are_counted_once_and_all_arrive) {
  const Cluster cluster{.nodes = 5, .message_size = Bytes{77}};
  Cycle cycle({.nodes = 5, .steps = 3});
  const tests::TimedRun run = tests::timed_run(cluster, cycle);
  for (const NodeTotals& totals : run.totals) {
    BOOST_TEST(totals.bytes_sent == 3 * 77);
    BOOST_TEST(totals.bytes_received == 3 * 77);
  }
  BOOST_TEST(run.messages == 15u);
  BOOST_TEST(run.logical.back().bytes_sent == 15 * 77);
}

struct CollectiveEnd {
  NodeId node = 0;
  Tag tag;
  base::Time time;
};

// Two collectives are open at once; node i joins them after (i + 1) ms, the last node in the other
// order. They share the network, so that one follows the other.
BOOST_AUTO_TEST_CASE(a_collective_begins_with_the_last_node_and_ends_everywhere_at_once) {
  constexpr int kNodes = 3;
  const auto after = [](int nodes) { return Duration{nodes * 1'000'000}; };
  const Cluster cluster{.nodes = kNodes,
                        .step_time = {after(1), after(2), after(3)},
                        .link = {.latency = Duration{1000}, .bandwidth = {1e9}},
                        .message_size = Bytes{300}};
  const Engine* clock = nullptr;
  std::vector<CollectiveEnd> ends;
  Scripted script([](NodeId, Outbox& outbox) { outbox.compute(0); },
                  [&](NodeId node, const Payload& event, Outbox& outbox) {
                    if (const auto* done = std::get_if<CollectiveDone>(&event)) {
                      ends.push_back({node, done->tag, clock->now()});
                      return;
                    }
                    const bool last = node == kNodes - 1;
                    const Join one{.tag = {0, 0}};
                    const Join other{.tag = {0, 1}, .variables = {kModel, kGradient}};
                    outbox.join(last ? other : one);
                    outbox.join(last ? one : other);
                  });
  tests::StepLog log;
  Engine engine(cluster, {script, nullptr, log});
  clock = &engine;
  engine.start();
  BOOST_TEST((engine.run() == Engine::Outcome::kFinished));
  // 2(n − 1) exchanges of ⌈m/n⌉ bytes: 100 bytes take 100 ns, those of two variables 200 ns.
  BOOST_TEST_REQUIRE(ends.size() == 2u * kNodes);
  for (const CollectiveEnd& end : ends)
    BOOST_TEST(ns(end.time) == after(3).count() + 4 * 1200 + (end.tag.round == 0 ? 4 * 1100 : 0));
  for (NodeId node = 0; node < kNodes; ++node) {
    const NodeTotals totals = engine.totals(node);
    BOOST_TEST(totals.bytes_sent == 4 * (100 + 200));
    BOOST_TEST(totals.bytes_received == totals.bytes_sent);
    BOOST_TEST(totals.communication.count() == 4 * (1100 + 1200));
    BOOST_TEST(totals.idle.count() == (after(3) - after(node + 1)).count());
  }
}

}  // namespace
BOOST_AUTO_TEST_SUITE_END()
}  // namespace consim::sim
