// TCP's slow start against a simulation of single packets.
#include "sim/cluster/tcp.h"

#include <boost/test/unit_test.hpp>
#include <chrono>

namespace consim::sim {
BOOST_AUTO_TEST_SUITE(tcp)
namespace {

using namespace std::chrono_literals;

constexpr std::int64_t kSegment = 1448;
constexpr base::Duration kPerPacket = 200us, kRoundTrip = 100ms;
constexpr base::Bandwidth kPathRate{kSegment / 200e-6};  // 500 packets per round trip
const Cluster kTcpNodes{.nodes = 4, .slow_start = SlowStart::kAfterIdle};

// Each acknowledgment lets two more packets leave. Returns the time beyond that at the full rate.
base::Duration stall_of_packets(std::int64_t packets, std::int64_t window) {
  std::vector<base::Duration> left;
  for (std::int64_t i = 0; i < packets; ++i) {
    const base::Duration allowed =
        i < window ? 0ns : left[static_cast<std::size_t>((i - window) / 2)] + kRoundTrip;
    left.push_back(std::max(allowed, left.empty() ? 0ns : left.back() + kPerPacket));
  }
  return left.back() - (packets - 1) * kPerPacket;
}

Burst burst_of(std::int64_t packets) { return {{packets * kSegment}, kPathRate, kRoundTrip}; }

// Returns the stall of a large message, this long after the previous one.
base::Duration stall_after(base::Duration idle, const Cluster& cluster = kTcpNodes) {
  TcpConnections tcp(cluster);
  tcp.send(tcp.between(0, 1, 0), base::kStart, burst_of(5000));
  tcp.end(tcp.between(0, 1, 0), base::kStart + 9s);
  return tcp.send(tcp.between(0, 1, 1), base::kStart + 9s + idle, burst_of(5000));
}

// Stalls are rounded once, from a sum of at most ten doubles.
bool are_close(base::Duration one, base::Duration other) { return abs(one - other) <= 2ns; }

}  // namespace

BOOST_AUTO_TEST_CASE(a_new_connection_stalls_as_its_packets_do) {
  for (const std::int64_t packets : {1, 10, 11, 30, 31, 100, 310, 311, 630, 631, 700, 5000}) {
    TcpConnections tcp(kTcpNodes);
    const base::Duration stall = tcp.send(tcp.between(0, 1, 0), base::kStart, burst_of(packets));
    BOOST_TEST(are_close(stall, stall_of_packets(packets, 10)), packets << " packets");
  }
}

BOOST_AUTO_TEST_CASE(each_timeout_of_idleness_halves_the_window) {
  BOOST_TEST(stall_after(299ms).count() == 0);  // the window has 750 packets
  BOOST_TEST(are_close(stall_after(300ms), stall_of_packets(5000, 375)));
  BOOST_TEST(stall_after(600ms) > stall_after(599ms));
  BOOST_TEST(are_close(stall_after(1h), stall_of_packets(5000, 10)));
  BOOST_TEST(stall_after(1h, {.nodes = 4, .slow_start = SlowStart::kWhenNew}).count() == 0);
}

BOOST_AUTO_TEST_CASE(another_client_on_the_same_node_opens_a_new_connection) {
  Cluster sampled = kTcpNodes;
  sampled.client = [](base::NodeId node, std::int64_t step) { return node + 4 * int(step); };
  BOOST_TEST(are_close(stall_after(0s, sampled), stall_of_packets(5000, 10)));
}

BOOST_AUTO_TEST_CASE(two_connections_fill_their_port_like_one_with_both_windows) {
  TcpConnections tcp(kTcpNodes);
  Burst burst = burst_of(5000);
  burst.upload = kPathRate;
  tcp.send(tcp.between(0, 1, 0), base::kStart, burst);
  BOOST_TEST(
      are_close(tcp.send(tcp.between(0, 2, 0), base::kStart, burst), stall_of_packets(10000, 20)));
}

BOOST_AUTO_TEST_CASE(a_message_does_not_overtake_one_that_stalls) {
  TcpConnections tcp(kTcpNodes);
  const base::Duration first = tcp.send(tcp.between(0, 1, 0), base::kStart, burst_of(5000));
  BOOST_CHECK(tcp.send(tcp.between(0, 1, 0), base::kStart + 1ms, burst_of(1)) == first - 1ms);
}

BOOST_AUTO_TEST_SUITE_END()
}  // namespace consim::sim
