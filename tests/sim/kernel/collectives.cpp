// All-reduces among subgroups: their times and means against closed forms.
#include <algorithm>
#include <boost/test/unit_test.hpp>
#include <cmath>
#include <optional>

#include "base/check.h"
#include "sim/kernel/engine.h"
#include "sim/learning/swarm.h"
#include "tests/sim/kernel/toy_algorithms.h"
#include "tests/support/timed_run.h"
#include "tests/support/toy_learner.h"

namespace consim::sim {
BOOST_AUTO_TEST_SUITE(collectives)
namespace {

using Group = std::vector<NodeId>;
using Rounds = std::vector<std::vector<Group>>;  ///< an empty group stands for all nodes

constexpr int kSix = 6;
const Cluster kSixNodes{.nodes = kSix,
                        .link = {.latency = base::Duration{1000}, .bandwidth = {1e9}},
                        .message_size = base::Bytes{600}};

// A ring of k nodes takes 2(k − 1)(α + m/(kB)) nanoseconds.
constexpr std::int64_t ring_of(std::int64_t k) { return 2 * (k - 1) * (1000 + 600 / k); }

void join_own_group(NodeId node, std::uint32_t round, const Rounds& rounds, Outbox& outbox) {
  for (const Group& group : rounds[round])
    if (group.empty() || std::ranges::count(group, node) > 0)
      outbox.join({.tag = {0, round}}, group);
}

// All nodes join all their collectives at time 0. Returns the end times by round and node.
std::vector<std::vector<std::int64_t>> ends_of(const Rounds& rounds, const Cluster& cluster) {
  std::vector ends(rounds.size(), std::vector<std::int64_t>(kSix));
  const Engine* clock = nullptr;
  tests::Scripted script(
      [&](NodeId node, Outbox& outbox) {
        for (std::uint32_t k = 0; k < rounds.size(); ++k) join_own_group(node, k, rounds, outbox);
      },
      [&](NodeId node, const Payload& event, Outbox&) {
        ends[std::get<CollectiveDone>(event).tag.round][static_cast<std::size_t>(node)] =
            clock->now().time_since_epoch().count();
      });
  tests::StepLog log;
  Engine engine(cluster, {script, nullptr, log});
  clock = &engine;
  engine.start();
  engine.run();
  return ends;
}

BOOST_AUTO_TEST_CASE(disjoint_groups_run_concurrently_and_overlapping_ones_in_turn) {
  const auto ends = ends_of({{{0, 1}, {2, 3, 4, 5}}, {{1, 5}}, {Group{}}}, kSixNodes);
  const std::int64_t two = ring_of(2), four = ring_of(4);
  BOOST_TEST(ends[0] == (std::vector{two, two, four, four, four, four}));
  BOOST_TEST(ends[1] == (std::vector<std::int64_t>{0, four + two, 0, 0, 0, four + two}));
  BOOST_TEST(ends[2] == std::vector(kSix, four + two + ring_of(6)));
}

BOOST_AUTO_TEST_CASE(an_offline_node_delays_only_its_own_group) {
  Cluster cluster = kSixNodes;
  cluster.outages = GivenOutages{{{.node = 4, .to = base::Duration{50'000}}}};
  const std::int64_t early = ring_of(3), late = 50'000 + ring_of(3);
  BOOST_TEST(ends_of({{{0, 1, 2}, {3, 4, 5}}}, cluster)[0] ==
             (std::vector{early, early, early, late, late, late}));
}

BOOST_AUTO_TEST_CASE(an_invalid_group_is_rejected) {
  for (const Group& group : {Group{1, 0}, Group{0, 0}, Group{0, 6}})
    BOOST_CHECK_THROW(ends_of({{group}}, kSixNodes), base::LogicError);
}

// The nodes of a 2 × 3 grid average along its rows and then along its columns, which gives the
// global mean. The run is saved and loaded into a new engine after every event.
BOOST_AUTO_TEST_CASE(each_group_gets_its_own_mean_also_after_resuming) {
  const Rounds rounds = {{{0, 1, 2}, {3, 4, 5}}, {{0, 3}, {1, 4}, {2, 5}}};
  const tests::ToyLearner learner({.nodes = kSix, .dimension = 1, .scalar = Scalar::kDouble});
  const Swarm::Config config;
  Swarm swarm(learner, config);
  std::vector<double> x;
  for (NodeId node = 0; node < kSix; ++node) x.push_back(swarm.values(node, kModel)[0]);
  const double top = (x[0] + x[1] + x[2]) / 3, bottom = (x[3] + x[4] + x[5]) / 3;
  BOOST_TEST_REQUIRE(std::abs(top - bottom) > 1e-3);
  std::optional<Engine> engine;
  tests::Scripted script(
      [&](NodeId node, Outbox& outbox) { join_own_group(node, 0, rounds, outbox); },
      [&](NodeId node, const Payload& event, Outbox& outbox) {
        const auto& done = std::get<CollectiveDone>(event);
        const double mean = done.tag.round == 1 ? (top + bottom) / 2 : node < 3 ? top : bottom;
        // A few roundings of numbers of size 1.
        BOOST_TEST(std::abs(swarm.received(done.version)[0][0] - mean) < 1e-14);
        outbox.combine(kModel, {{done.version, 1}});
        if (done.tag.round == 0) join_own_group(node, 1, rounds, outbox);
        engine->request_pause();
      });
  tests::StepLog log;
  engine.emplace(kSixNodes, Engine::Parts{script, &swarm, log}).start();
  while (engine->run() == Engine::Outcome::kPaused) {
    base::Saver saver;
    saver(*engine);
    const std::string bytes = saver.take();
    base::Loader loader(bytes);
    loader(engine.emplace(kSixNodes, Engine::Parts{script, &swarm, log}));
  }
  BOOST_TEST(script.told.size() == 2u * kSix);
  BOOST_TEST(engine->now().time_since_epoch().count() == ring_of(3) + ring_of(2));
  BOOST_TEST(engine->totals(0).bytes_sent == 4 * 200 + 2 * 300);
}

}  // namespace
BOOST_AUTO_TEST_SUITE_END()
}  // namespace consim::sim
