// Max-min fair sharing: systems that were solved by hand, and what holds in all of them.
#include <boost/test/data/monomorphic.hpp>
#include <boost/test/data/test_case.hpp>
#include <boost/test/unit_test.hpp>
#include <set>

#include "base/archive.h"
#include "sim/cluster/fabrics/fabric.h"
#include "sim/cluster/fabrics/flows.h"
#include "tests/sim/cluster/flow_case.h"

namespace consim::sim {
BOOST_AUTO_TEST_SUITE(flows)
namespace {

using base::Duration;
using base::Time;
using tests::FlowCase;

constexpr base::Bandwidth kRate{1e9};  // a byte a nanosecond

// Hosts around one switch.
Fabric star(int hosts, base::Bandwidth rate = kRate) {
  Fabric fabric{.hosts = hosts, .switches = 1, .cables = {}};
  for (int i = 0; i < hosts; ++i) fabric.cables.push_back({i, hosts, rate, {}, true});
  return fabric;
}

std::vector<std::int64_t> ends(const FlowCase& one) {
  std::vector<std::int64_t> found;
  for (const Time time : tests::arrivals(one)) found.push_back(time.time_since_epoch().count());
  return found;
}

Time at(std::int64_t nanoseconds) { return Time{Duration{nanoseconds}}; }

#define CHECK_ENDS(one, ...)                                        \
  BOOST_TEST(ends(one) == (std::vector<std::int64_t>{__VA_ARGS__}), \
             boost::test_tools::per_element())

BOOST_AUTO_TEST_CASE(a_message_alone_takes_its_transfer_time) {
  CHECK_ENDS((FlowCase{star(2, {3e9}), {{at(5), {0, 1}, {1'000'003}}}}), 5 + 333'334);
}

BOOST_AUTO_TEST_CASE(both_ways_of_a_cable_are_free) {
  CHECK_ENDS((FlowCase{star(2), {{at(0), {0, 1}, {1000}}, {at(0), {1, 0}, {1000}}}}), 1000, 1000);
}

// Three share host 0's cable. When the short one has gone, two do, and then one.
BOOST_AUTO_TEST_CASE(who_is_left_gets_the_share_of_those_who_have_gone) {
  CHECK_ENDS(
      (FlowCase{star(4), {{at(0), {0, 1}, {300}}, {at(0), {0, 2}, {600}}, {at(0), {0, 3}, {900}}}}),
      900, 1500, 1800);
}

// The second begins when a half of the first has arrived.
BOOST_AUTO_TEST_CASE(a_message_that_begins_later_halves_the_rate) {
  CHECK_ENDS((FlowCase{star(3), {{at(0), {0, 1}, {1000}}, {at(500), {0, 2}, {1000}}}}), 1500, 2000);
}

// bertsekas1992data, figure 6.10 in short: on a line of cables of one capacity, the long flow and
// its neighbour on the crowded cable get a third each; where the long flow meets one other, that
// one gets two thirds.
BOOST_AUTO_TEST_CASE(a_flow_gets_what_its_fullest_cable_leaves) {
  const Fabric line{.hosts = 6,
                    .switches = 3,
                    .cables = {{0, 6, {1e12}},
                               {1, 6, {1e12}},
                               {2, 7, {1e12}},
                               {3, 7, {1e12}},
                               {4, 8, {1e12}},
                               {5, 8, {1e12}},
                               {6, 7, kRate},
                               {7, 8, kRate}}};
  // 0 -> 4 crosses both, 1 -> 2 and 1 -> 3 the first, 2 -> 5 the second.
  CHECK_ENDS((FlowCase{line,
                       {{at(0), {0, 4}, {1000}},
                        {at(0), {1, 2}, {1000}},
                        {at(0), {1, 3}, {1000}},
                        {at(0), {2, 5}, {2000}}}}),
             3000, 3000, 3000, 3000);
}

BOOST_AUTO_TEST_CASE(a_flow_stays_below_its_limit) {
  Fabric fabric = star(4);
  fabric.limit = {4e8};
  CHECK_ENDS((FlowCase{fabric, {{at(0), {0, 1}, {400}}, {at(0), {0, 2}, {400}}}}), 1000, 1000);
  CHECK_ENDS(
      (FlowCase{fabric, {{at(0), {0, 1}, {300}}, {at(0), {0, 2}, {300}}, {at(0), {0, 3}, {300}}}}),
      900, 900, 900);
}

// 4000 bytes on their way for 2 · 10 µs: 0.2 bytes a nanosecond.
BOOST_AUTO_TEST_CASE(a_window_limits_a_flow_over_a_long_way) {
  Fabric fabric = star(2);
  fabric.latency = Duration{10'000};
  fabric.window = {4000};
  CHECK_ENDS((FlowCase{fabric, {{at(0), {0, 1}, {1000}}}}), 15'000);
}

BOOST_AUTO_TEST_CASE(nothing_and_messages_to_oneself_arrive_at_once) {
  CHECK_ENDS((FlowCase{star(2), {{at(7), {0, 1}, {0}}, {at(7), {1, 1}, {1000}}}}), 7, 7);
}

BOOST_AUTO_TEST_CASE(what_the_clock_does_not_reach_ends_beyond_it) {
  Flows flows(star(2, {1e-9}));
  flows.begin(base::kStart, {0, 1}, {1000});
  BOOST_CHECK(flows.next_end() >= base::kEndOfTime);
}

// No cable carries more than it can: the bytes on it take at least their transfer time. Half a
// nanosecond for each change of a rate.
BOOST_DATA_TEST_CASE(no_cable_is_faster_than_it_is, boost::unit_test::data::xrange(60), seed) {
  const FlowCase one = tests::random_case(static_cast<std::uint64_t>(seed));
  const std::vector<Time> ends = tests::arrivals(one);
  Routes routes(one.fabric);
  for (int channel = 0; channel < 2 * std::ssize(one.fabric.cables); ++channel) {
    double bytes = 0;
    Time first = base::kEndOfTime, last = base::kStart;
    for (std::size_t i = 0; i < ends.size(); ++i) {
      const std::vector<int>& way = routes.between(one.messages[i].hosts).channels;
      if (std::ranges::find(way, channel) == way.end()) continue;
      bytes += static_cast<double>(one.messages[i].size.count);
      first = std::min(first, one.messages[i].start);
      last = std::max(last, ends[i]);
    }
    const double rate =
        one.fabric.cables[static_cast<std::size_t>(channel / 2)].bandwidth.bytes_per_second;
    if (bytes > 0)
      BOOST_TEST(bytes / rate <= base::seconds(last - first) + 0.5e-9 * 2 * std::ssize(ends));
  }
}

// At any moment, also while rates of this moment haven't been found yet.
BOOST_AUTO_TEST_CASE(saved_flows_end_as_if_they_had_not_been) {
  const FlowCase one = tests::random_case(5);
  Flows flows(one.fabric), copy(one.fabric);
  std::vector<Time> ends, expected;
  for (const FlowCase::Message& message : one.messages) {
    while (flows.any() && flows.next_end() <= message.start) flows.end_next();
    flows.begin(message.start, message.hosts, message.size);
  }
  base::Saver saver;
  saver(flows);
  const std::string bytes = saver.take();
  base::Loader loader(bytes);
  loader(copy);
  BOOST_TEST(loader.at_end());
  for (const FlowCase::Message& message : one.messages)  // whose ids may differ
    for (Flows* each : {&flows, &copy}) each->begin(flows.now(), message.hosts, message.size);
  for (; flows.any(); flows.end_next()) expected.push_back(flows.next_end());
  for (; copy.any(); copy.end_next()) ends.push_back(copy.next_end());
  BOOST_CHECK(ends == expected);
  BOOST_TEST(ends.size() > 5);
}

constexpr base::Bandwidth kCableRate{1e9};

BOOST_AUTO_TEST_CASE(a_route_has_the_fewest_cables_and_then_the_least_latency) {
  // Hosts 0 and 1; switches 2 and 3 join them in two cables, 4 and 5 in three.
  const base::Duration slow{500}, fast{100};
  const Fabric fabric{.hosts = 2,
                      .switches = 4,
                      .cables = {{0, 2, kCableRate, slow},
                                 {2, 1, kCableRate, slow},
                                 {0, 3, kCableRate, fast},
                                 {3, 1, kCableRate, fast},
                                 {0, 4, kCableRate},
                                 {4, 5, kCableRate},
                                 {5, 1, kCableRate}}};
  Routes routes(fabric);
  const Route& there = routes.between({0, 1});
  BOOST_TEST(there.channels == (std::vector{4, 6}), boost::test_tools::per_element());
  BOOST_TEST(there.latency.count() == 200);
  BOOST_TEST(routes.between({1, 0}).channels == (std::vector{7, 5}),
             boost::test_tools::per_element());
  BOOST_TEST(routes.between({1, 1}).channels.empty());
  BOOST_TEST(routes.between({1, 1}).latency.count() == 0);
}

// Hosts 0 to 7 are at switch 16, 8 to 15 at switch 17. Four upper switches join both. Each pair of
// hosts uses one of them, and together they use all.
BOOST_AUTO_TEST_CASE(equal_routes_are_all_used) {
  Fabric fabric{.hosts = 16, .switches = 6, .cables = {}};
  for (int host = 0; host < 16; ++host) fabric.cables.push_back({host, 16 + host / 8, kCableRate});
  for (int leaf = 16; leaf < 18; ++leaf)
    for (int spine = 18; spine < 22; ++spine) fabric.cables.push_back({leaf, spine, kCableRate});
  Routes routes(fabric);
  std::set<int> taken;
  for (int from = 0; from < 8; ++from)
    for (int to = 8; to < 16; ++to) {
      const Route& route = routes.between({from, to});
      BOOST_TEST(route.channels.size() == 4);
      taken.insert(route.channels[1]);
    }
  BOOST_TEST(taken.size() == 4);
}

BOOST_AUTO_TEST_CASE(a_host_passes_messages_on_only_where_there_is_no_other_way) {
  // 0 – 1 – 2 in a line, and 0 and 2 joined over three switches too.
  Fabric fabric{.hosts = 3, .switches = 3, .cables = {{0, 1, kCableRate}, {1, 2, kCableRate}}};
  BOOST_TEST(Routes(fabric).between({0, 2}).channels.size() == 2);
  for (const auto& [one, other] : {std::pair{0, 3}, {3, 4}, {4, 5}, {5, 2}})
    fabric.cables.push_back({one, other, kCableRate});
  BOOST_TEST(Routes(fabric).between({0, 2}).channels.size() == 4);
}

BOOST_AUTO_TEST_CASE(hosts_without_a_way_are_found) {
  Routes routes(
      Fabric{.hosts = 3, .switches = 1, .cables = {{0, 3, kCableRate}, {1, 3, kCableRate}}});
  BOOST_TEST(routes.are_joined({0, 1}));
  BOOST_TEST(!routes.are_joined({0, 2}));
}

}  // namespace
BOOST_AUTO_TEST_SUITE_END()
}  // namespace consim::sim
