// Messages that don't share anything: latency, overhead and one rounded transfer time each.
#include <rapidcheck.h>

#include <algorithm>
#include <boost/test/data/monomorphic.hpp>
#include <boost/test/data/test_case.hpp>
#include <boost/test/unit_test.hpp>
#include <limits>
#include <numeric>
#include <vector>

#include "base/archive.h"
#include "sim/cluster/ddp.h"
#include "sim/cluster/fabrics/fabric_kinds.h"
#include "sim/cluster/fabrics/network.h"
#include "sim/cluster/network_cost.h"
#include "tests/support/idle_costs.h"

namespace consim::sim {
BOOST_AUTO_TEST_SUITE(network)
namespace {

namespace data = boost::unit_test::data;
using base::Bytes;
using base::Duration;
using base::kStart;
using base::NodeId;
using base::Time;

__extension__ using Wide = __int128;

std::int64_t nanoseconds(Time time) { return time.time_since_epoch().count(); }

// 1,000,003 bytes at 3e9 bytes/s are 333,334.33 ns; 1,000,001 bytes 333,333.67 ns.
constexpr LinkModel kLink{
    .latency = Duration{30'001}, .bandwidth = {3e9}, .overhead = Duration{502}};

BOOST_AUTO_TEST_CASE(a_message_takes_overhead_latency_and_its_size_over_the_bandwidth) {
  Network network(kLink, 4);
  const Time now = kStart + Duration{1'000'000'000};
  BOOST_TEST((network.deliver_directly(now, Bytes{1'000'003}) - now).count() ==
             502 + 30'001 + 333'334);
  BOOST_TEST((network.deliver_directly(now, Bytes{1'000'001}) - now).count() ==
             502 + 30'001 + 333'334);
  BOOST_TEST((network.deliver_directly(now, Bytes{3}) - now).count() == 502 + 30'001 + 1);
  BOOST_TEST((network.deliver_directly(now, Bytes{0}) - now).count() == 502 + 30'001);
  BOOST_TEST((network.deliver_directly(now, Bytes{3}, 4) - now).count() == 502 + 4 * (30'001 + 1));
}

BOOST_AUTO_TEST_CASE(an_infinite_bandwidth_leaves_the_latency) {
  LinkModel link = kLink;
  link.bandwidth = {std::numeric_limits<double>::infinity()};
  Network network(link, 2);
  BOOST_TEST(nanoseconds(network.deliver_directly(kStart, Bytes{std::int64_t{1} << 60})) ==
             502 + 30'001);
}

// 10 Gbit/s are 1.25 bytes/ns: 5 bytes 4 ns; 1 to 4 bytes 0.8, 1.6, 2.4 and 3.2 ns.
BOOST_AUTO_TEST_CASE(a_transfer_is_rounded_to_the_nearest_nanosecond) {
  Network network({.bandwidth = {1.25e9}}, 2);
  const std::int64_t expected[] = {0, 1, 2, 2, 3, 4};
  for (std::int64_t bytes = 0; bytes <= 5; ++bytes)
    BOOST_TEST(nanoseconds(network.deliver_directly(kStart, Bytes{bytes})) == expected[bytes]);
  Network half({.bandwidth = {2e9}}, 2);  // ties go up
  BOOST_TEST(nanoseconds(half.deliver_directly(kStart, Bytes{1})) == 1);
  BOOST_TEST(nanoseconds(half.deliver_directly(kStart, Bytes{5})) == 3);
}

// |t·B − 1e9·m| <= B/2 in whole numbers; a millionth of B more where the double quotient is next to
// a tie.
BOOST_AUTO_TEST_CASE(a_transfer_is_within_half_a_nanosecond_of_its_quotient) {
  BOOST_TEST(rc::check([] {
    const auto bytes = *rc::gen::inRange<std::int64_t>(0, 1'000'000'000);
    const auto rate = *rc::gen::inRange<std::int64_t>(1'000'000, 100'000'000'000);
    Network network({.bandwidth = {static_cast<double>(rate)}}, 2);
    const std::int64_t time = nanoseconds(network.deliver_directly(kStart, Bytes{bytes}));
    const Wide excess = Wide{time} * rate - Wide{1'000'000'000} * bytes;
    RC_ASSERT((excess < 0 ? -excess : excess) <= Wide{rate / 2 + rate / 1'000'000 + 1});
  }));
}

// The cost of k messages is k times that of one, to the nanosecond: nothing is rounded twice.
BOOST_AUTO_TEST_CASE(a_message_is_delivered_the_same_whatever_else_is_sent) {
  BOOST_TEST(rc::check([] {
    Network busy(kLink, 8);
    for (int i = *rc::gen::inRange(1, 30); i > 0; --i) {
      const Time now = kStart + Duration{*rc::gen::inRange(0, 1'000'000)};
      const Bytes size{*rc::gen::inRange(0, 4) * 999'999};  // few sizes, so that some repeat
      Network idle(kLink, 8);
      RC_ASSERT(busy.deliver_directly(now, size) == idle.deliver_directly(now, size));
    }
  }));
}

// Shared ports: closed forms of what one sender, one receiver and rings of them need.

constexpr std::int64_t kLatency = 30'001;
constexpr std::int64_t kTransfer = 333'334;  // 333,334.33 ns
constexpr Bytes kMessage{1'000'003};

LinkModel link(std::int64_t overhead) {
  return {.latency = Duration{kLatency},
          .bandwidth = {3e9},
          .overhead = Duration{overhead},
          .sharing = Sharing::kNic};
}

struct Flow {
  NodeId from = 0, to = 0;
  Time left = kStart;
};

// Completion times of messages that leave in the given order, by flow. Heads arrive by time.
std::vector<std::int64_t> deliver(Network& network, const std::vector<Flow>& flows) {
  std::vector<Time> heads;
  for (const Flow& flow : flows) heads.push_back(network.depart(flow.from, flow.left, kMessage));
  std::vector<std::size_t> order(flows.size());
  std::iota(order.begin(), order.end(), std::size_t{0});
  std::stable_sort(order.begin(), order.end(),
                   [&](std::size_t a, std::size_t b) { return heads[a] < heads[b]; });
  std::vector<std::int64_t> ends(flows.size());
  for (const std::size_t i : order)
    ends[i] = nanoseconds(network.arrive(flows[i].to, heads[i], kMessage));
  return ends;
}

const auto kOverheads = data::make({0, 502});

BOOST_DATA_TEST_CASE(an_idle_pair_takes_what_it_takes_without_sharing, kOverheads, overhead) {
  Network shared(link(overhead), 2);
  LinkModel alone = link(overhead);
  alone.sharing = Sharing::kNone;
  Network direct(alone, 2);
  const Time now = kStart + Duration{77};
  BOOST_TEST(deliver(shared, {{0, 1, now}})[0] ==
             nanoseconds(direct.deliver_directly(now, kMessage)));
  BOOST_TEST(deliver(shared, {{1, 0, kStart}})[0] == overhead + kLatency + kTransfer);
}

// The k-th message of one sender is complete after k transfers, whoever receives it.
BOOST_DATA_TEST_CASE(a_sender_transmits_one_message_after_another, kOverheads, overhead) {
  Network network(link(overhead), 9);
  std::vector<Flow> flows;
  for (NodeId to = 1; to < 9; ++to) flows.push_back({0, to});
  const auto ends = deliver(network, flows);
  for (std::int64_t k = 1; k <= 8; ++k)
    BOOST_TEST(ends[static_cast<std::size_t>(k - 1)] == kLatency + k * (overhead + kTransfer));
}

// k senders at once: all heads arrive together, and the receiver takes k transfers.
BOOST_DATA_TEST_CASE(a_receiver_takes_one_message_after_another, kOverheads, overhead) {
  Network network(link(overhead), 9);
  std::vector<Flow> flows;
  for (NodeId from = 1; from < 9; ++from) flows.push_back({from, 0});
  const auto ends = deliver(network, flows);
  for (std::int64_t k = 1; k <= 8; ++k)
    BOOST_TEST(ends[static_cast<std::size_t>(k - 1)] == overhead + kLatency + k * kTransfer);
}

// A long message of one sender and a short way to another receiver: heads are served as they come.
BOOST_AUTO_TEST_CASE(a_receiver_serves_heads_in_the_order_of_their_arrival) {
  Network network(link(0), 4);
  const auto ends = deliver(network, {{0, 3, kStart + Duration{10}}, {1, 3}, {2, 3}});
  BOOST_TEST(ends[1] == kLatency + kTransfer);
  BOOST_TEST(ends[2] == kLatency + 2 * kTransfer);
  BOOST_TEST(ends[0] == kLatency + 3 * kTransfer);
}

BOOST_AUTO_TEST_CASE(a_port_that_has_been_idle_starts_at_once) {
  Network network(link(0), 2);
  deliver(network, {{0, 1}});
  const Time later = kStart + Duration{10 * kTransfer};
  BOOST_TEST(deliver(network, {{0, 1, later}})[0] == 11 * kTransfer + kLatency);
}

BOOST_AUTO_TEST_CASE(a_port_sends_and_receives_at_the_same_time) {
  Network network(link(0), 2);
  for (const std::int64_t end : deliver(network, {{0, 1}, {1, 0}}))
    BOOST_TEST(end == kLatency + kTransfer);
}

// On a ring every node sends to both neighbours: a round is α + 2m/B, with overhead α + 2(o + m/B).
BOOST_DATA_TEST_CASE(a_round_on_a_ring_takes_two_transfers, kOverheads, overhead) {
  constexpr NodeId kNodes = 7;
  Network network(link(overhead), kNodes);
  std::vector<Flow> flows;
  for (const NodeId distance : {1, kNodes - 1})
    for (NodeId node = 0; node < kNodes; ++node)
      flows.push_back({node, (node + distance) % kNodes});
  const auto ends = deliver(network, flows);
  BOOST_TEST(*std::max_element(ends.begin(), ends.end()) == kLatency + 2 * (overhead + kTransfer));
}

// Alternating sizes: each takes its own time.
BOOST_AUTO_TEST_CASE(every_message_takes_the_time_of_its_own_size) {
  Network network(link(0), 2);
  std::int64_t sent = 0;
  for (const std::int64_t size : {3'000, 6'000, 3'000, 0, 3'000'000, 6'000}) {
    BOOST_TEST(nanoseconds(network.depart(0, kStart, Bytes{size})) == kLatency + sent);
    sent += size / 3;
    BOOST_TEST(nanoseconds(network.arrive(1, kStart, Bytes{size})) == sent);
  }
}

// Three copies hold the sender's port, and the last one's head arrives after three latencies.
BOOST_AUTO_TEST_CASE(lost_copies_take_the_senders_port) {
  Network network(link(0), 2);
  BOOST_TEST(nanoseconds(network.depart(0, kStart, kMessage, 3)) == 2 * kTransfer + 3 * kLatency);
  BOOST_TEST(nanoseconds(network.depart(0, kStart, kMessage)) == 3 * kTransfer + kLatency);
}

// A port never works on two messages at once and never rests while one waits: with nothing but
// transfers of one length, ends are at least one length apart, and each is one length after its
// head's arrival or after another end.
BOOST_AUTO_TEST_CASE(a_receiving_port_is_busy_while_a_message_waits) {
  BOOST_TEST(rc::check([] {
    Network network(link(*rc::gen::inRange(0, 1000)), 6);
    std::vector<std::int64_t> heads;
    for (int i = *rc::gen::inRange(1, 20); i > 0; --i)
      heads.push_back(*rc::gen::inRange<std::int64_t>(0, 10 * kTransfer));
    std::sort(heads.begin(), heads.end());
    std::int64_t last = -kTransfer;
    for (const std::int64_t head : heads) {
      const auto end = nanoseconds(network.arrive(5, kStart + Duration{head}, kMessage));
      RC_ASSERT(end - kTransfer >= std::max(head, last));
      RC_ASSERT(end - kTransfer == head || end - kTransfer == last);
      last = end;
    }
  }));
}

BOOST_AUTO_TEST_CASE(a_saved_network_goes_on_as_if_it_had_not_been) {
  Network network(link(502), 3);
  const std::vector<Flow> flows = {{0, 1}, {0, 2}, {1, 2}, {2, 0}, {0, 1}};
  deliver(network, flows);
  base::Saver saver;
  saver(network);
  const std::string bytes = saver.take();
  Network loaded(link(502), 3);
  deliver(loaded, {{1, 0}, {1, 0}});  // what it held before is gone
  base::Loader loader(bytes);
  loader(loaded);
  BOOST_TEST(loader.at_end());
  BOOST_TEST(deliver(loaded, flows) == deliver(network, flows), boost::test_tools::per_element());
}

// What is left of an average of gradients when the backward pass has ended, and averages on
// fabrics.

Cluster cluster(std::int64_t step_us) {
  return {.nodes = 5,
          .step_time = {Duration{step_us * 1000}},
          .link = {.latency = Duration{1000}, .bandwidth = {1e9}},
          .bucket = base::Bytes{1'000'000}};
}

// One bucket after another, as it would be done: each waits for its part of the gradient and for
// the bucket before it.
std::int64_t by_hand(std::int64_t buckets, Duration each, Duration backward) {
  double end = 0;
  for (std::int64_t i = 1; i <= buckets; ++i) {
    const double ready = static_cast<double>(backward.count()) * static_cast<double>(i) /
                         static_cast<double>(buckets);
    end = std::max(end, ready) + static_cast<double>(each.count());
  }
  return std::llround(end - static_cast<double>(backward.count()));
}

BOOST_DATA_TEST_CASE(buckets_hide_behind_the_backward_pass,
                     boost::unit_test::data::make({3, 3000, 15'000, 300'000}) *
                         boost::unit_test::data::make({1, 2, 7}),
                     step_us, buckets) {
  const Cluster nodes = cluster(step_us);
  const Bytes size{buckets * 1'000'000};
  const Duration each = all_reduce_cost(nodes, AllReduce::kRing, *nodes.bucket).duration;
  const CollectiveCost cost = gradient_cost(nodes, AllReduce::kRing, size);
  const std::int64_t expected = by_hand(buckets, each, nodes.step_time[0] * 2 / 3);
  BOOST_TEST(std::abs(cost.duration.count() - expected) <= 1);  // both round once
  BOOST_TEST(cost.bytes_sent.count == 2 * 4 * size.count / 5);
}

BOOST_AUTO_TEST_CASE(without_buckets_all_comes_afterwards) {
  Cluster nodes = cluster(10'000);
  nodes.bucket = {};
  const Bytes size{7'000'000};
  BOOST_TEST(gradient_cost(nodes, AllReduce::kRing, size).duration.count() ==
             all_reduce_cost(nodes, AllReduce::kRing, size).duration.count());
}

// Four switches with four nodes each, joined by one cable each, which is as fast as a port. A byte
// takes 1 ns, the latency is 1 µs, and a way between switches 1 µs more.
BOOST_AUTO_TEST_CASE(a_hierarchical_average_crosses_switches_less_often) {
  const HostLink link{.latency = Duration{1000}, .bandwidth = {1e9}, .port = {1e9}, .window = {}};
  const FatTree tree{.hosts_per_switch = 4, .oversubscription = 4, .hop_latency = Duration{500}};
  const Cluster nodes{.nodes = 16,
                      .link = {.sharing = Sharing::kFlows},
                      .fabric = make_fabric(tree, 16, link),
                      .group = hosts_together(tree)};
  const auto cost = [&](AllReduce kind) {
    return all_reduce_cost(nodes, kind, Bytes{16'000}).duration.count();
  };
  // 30 times 1000 bytes; 6 times 4000 bytes at a switch, and 6 times four messages of 1000 bytes
  // that share a cable.
  BOOST_TEST(cost(AllReduce::kRing) == 30 * (2000 + 1000));
  BOOST_TEST(cost(AllReduce::kHierarchical) == 6 * (1000 + 4000) + 6 * (2000 + 4000));
}

BOOST_AUTO_TEST_CASE(a_host_with_a_slow_port_receives_slowly) {
  const HostLink link{.latency = Duration{1000}, .bandwidth = {1e9}, .port = {1e9}, .window = {}};
  Fabric star = make_fabric(StarFabric{}, 3, link);
  limit_ports(star, {{1e9}, {1e9}, {0.25e9}});
  Flows flows(star);
  BOOST_TEST(flow_time(flows, {{0, 1}}, Bytes{5000}).count() == 1000 + 5000);
  BOOST_TEST(flow_time(flows, {{0, 2}}, Bytes{5000}).count() == 1000 + 4 * 5000);
}

// The hub receives three messages of 2178 years. The clock counts nanoseconds in 63 bits.
BOOST_AUTO_TEST_CASE(a_round_may_take_longer_than_the_clock_can_count) {
  const Cluster nodes{
      .nodes = 4, .link = {.latency = Duration{1000}, .bandwidth = {1}, .sharing = Sharing::kNic}};
  const topologies::MixingMatrix w =
      make_topology(topologies::parse_topology_spec("star:n=4")).mixing.at(0);
  const Bytes message{std::int64_t{1} << 36};
  BOOST_TEST(round_seconds(nodes, w, message) ==
             3 * 0x1p36);  // a double can't hold the latency too
}

}  // namespace
BOOST_AUTO_TEST_SUITE_END()
}  // namespace consim::sim
