
#include <rapidcheck.h>

#include <boost/test/unit_test.hpp>

#include "sim/cluster/fabrics/fabric_kinds.h"
#include "sim/kernel/message_flows.h"
#include "sim/kernel/node_account.h"
#include "sim/kernel/outbox.h"

namespace consim::sim {
BOOST_AUTO_TEST_SUITE(node_account)
namespace {

using base::Duration;
using base::kStart;
using base::Time;

Time at(std::int64_t ns) { return kStart + Duration{ns}; }

BOOST_AUTO_TEST_CASE(time_is_compute_then_communication_then_idle) {
  NodeAccount account;
  account.begin_compute(at(10));  // idle before
  account.begin_traffic(at(15));  // hidden behind computing
  account.end_compute(at(30));
  account.begin_traffic(at(35));
  account.end_traffic(at(40));
  account.end_traffic(at(47));
  const NodeTotals totals = account.totals(at(50));
  BOOST_TEST(totals.compute.count() == 20);
  BOOST_TEST(totals.communication.count() == 17);
  BOOST_TEST(totals.idle.count() == 13);
}

BOOST_AUTO_TEST_CASE(a_node_that_is_away_in_a_step_is_idle) {
  NodeAccount account;
  account.begin_compute(at(10), Duration{25});
  BOOST_TEST(account.totals(at(30)).compute.count() == 0);
  BOOST_TEST(account.totals(at(40)).compute.count() == 5);
  account.end_compute(at(50));
  BOOST_TEST(account.totals(at(60)).compute.count() == 15);
  BOOST_TEST(account.totals(at(60)).idle.count() == 45);
}

// The same sums from the activity at every single nanosecond.
BOOST_AUTO_TEST_CASE(totals_equal_those_counted_nanosecond_by_nanosecond) {
  BOOST_TEST(rc::check([] {
    NodeAccount account;
    bool computing = false;
    int under_way = 0;
    std::int64_t compute = 0, communication = 0, now = 0;
    for (int i = *rc::gen::inRange(0, 30); i > 0; --i) {
      for (auto wait = *rc::gen::inRange(0, 5); wait > 0; --wait, ++now) {
        compute += computing;
        communication += !computing && under_way > 0;
      }
      switch (*rc::gen::inRange(0, 3)) {
        case 0:
          ++under_way, account.begin_traffic(at(now));
          break;
        case 1:
          if (under_way > 0) --under_way, account.end_traffic(at(now));
          break;
        default:
          computing ? account.end_compute(at(now)) : account.begin_compute(at(now));
          computing = !computing;
      }
      const NodeTotals totals = account.totals(at(now));
      RC_ASSERT(totals.compute.count() == compute);
      RC_ASSERT(totals.communication.count() == communication);
      RC_ASSERT(totals.idle.count() == now - compute - communication);
    }
  }));
}

// Messages over a switch, by hand: each port carries a byte a nanosecond.

constexpr std::int64_t kSize = 1000;

Cluster cluster_with(const Loss& loss = {}) {
  const base::Bandwidth rate{1e9};
  return {.nodes = 3,
          .link = {.bandwidth = rate, .sharing = Sharing::kFlows},
          .loss = loss,
          .fabric = make_fabric(StarFabric{}, 3, {{}, rate, rate, {}})};
}

Event message(std::uint32_t sequence, NodeId target) {
  return {.target = target,
          .source = 0,
          .sequence = sequence,
          .tag = {sequence, 0},
          .size_bytes = kSize,
          .event_class = EventClass::kPacketArrived};
}

// When each message has arrived, by sequence number.
std::vector<std::int64_t> arrivals(MessageFlows& flows, std::size_t count) {
  std::vector<std::int64_t> times(count);
  EventQueue queue;
  base::Time now = base::kStart;
  while (flows.any() || !queue.empty()) {
    if (flows.any()) flows.next(queue, now);
    const Event event = queue.pop();
    now = event.time;
    times[event.sequence] = nanoseconds(event);
  }
  return times;
}

// Two messages to different nodes share the port; the third waits for the first to the same node.
BOOST_AUTO_TEST_CASE(messages_between_two_nodes_follow_each_other) {
  const Cluster cluster = cluster_with();
  MessageFlows flows(cluster, cluster.fabric);
  flows.begin(message(0, 1));
  flows.begin(message(1, 2));
  flows.begin(message(2, 1));
  const std::vector<std::int64_t> expected{2 * kSize, 2 * kSize, 3 * kSize};
  BOOST_TEST(arrivals(flows, 3) == expected, boost::test_tools::per_element());
}

BOOST_AUTO_TEST_CASE(each_copy_of_a_message_takes_its_time) {
  const Cluster cluster = cluster_with({.probability = 0.5});
  for (std::uint32_t i = 0; i < 20; ++i) {
    MessageFlows flows(cluster, cluster.fabric);
    flows.begin(message(i, 1));
    const std::int64_t copies = 1 + failures(cluster.loss, cluster.seed, {0, 1, i, 0});
    BOOST_TEST(arrivals(flows, i + 1).back() == copies * kSize);
  }
}

constexpr Variable kTracker{2};

void ask_everything(Outbox& outbox) {
  outbox.apply();
  outbox.enter_mixing(3);
  outbox.send(7, {3, 0}, {kModel, kTracker});
  outbox.combine(kModel, {own(kModel, 0.5), {4, 0.25}, {5, 0.125}});
  outbox.combine(kTracker, {{6, 0.75, kTracker}});
  outbox.map(kTracker, {Function::kMultiply, kModel, kTracker});
  outbox.zero(kTracker);
  outbox.join({.tag = {3, 1}});
  outbox.end_step(3, 2);
  outbox.compute(4);
}

BOOST_AUTO_TEST_CASE(intents_keep_their_order_and_terms) {
  Outbox outbox;
  ask_everything(outbox);
  const std::vector<Intent> expected = {Apply{},
                                        EnterMixing{3},
                                        Send{7, {3, 0}, {kModel, kTracker}},
                                        Combine{kModel, 0, 3},
                                        Combine{kTracker, 3, 1},
                                        Map{{Function::kMultiply, kModel, kTracker}, kTracker},
                                        Forget{kTracker},
                                        Join{.tag = {3, 1}},
                                        EndStep{3, 2},
                                        Compute{4}};
  const auto intents = outbox.intents();
  BOOST_TEST((std::vector<Intent>(intents.begin(), intents.end()) == expected));
  const auto second = outbox.terms(std::get<Combine>(intents[4]));
  BOOST_TEST_REQUIRE(second.size() == 1u);
  BOOST_TEST((second[0] == Term{6, 0.75, kTracker}));
  outbox.clear();
  BOOST_TEST(outbox.intents().empty());
}

BOOST_AUTO_TEST_CASE(a_timing_only_outbox_drops_what_concerns_variables_alone) {
  Outbox outbox(Outbox::For::kTimingOnly);
  ask_everything(outbox);
  const std::vector<Intent> expected = {Send{7, {3, 0}, {kModel, kTracker}}, Join{.tag = {3, 1}},
                                        EndStep{3, 2}, Compute{4}};
  const auto intents = outbox.intents();
  BOOST_TEST((std::vector<Intent>(intents.begin(), intents.end()) == expected));
}

}  // namespace
BOOST_AUTO_TEST_SUITE_END()
}  // namespace consim::sim
