#include "models/clients.h"

#include <boost/test/unit_test.hpp>
#include <set>
#include <vector>

namespace consim::models {
namespace {

constexpr int kClients = 30, kNodes = 5;

std::vector<sim::NodeId> clients_at(const ClientSampler& turns, std::int64_t step) {
  std::vector<sim::NodeId> clients;
  for (sim::NodeId node = 0; node < kNodes; ++node) clients.push_back(turns.client({node, step}));
  return clients;
}

}  // namespace

BOOST_AUTO_TEST_SUITE(client_turns)

BOOST_AUTO_TEST_CASE(a_round_has_other_clients_than_the_one_before_and_each_once) {
  const ClientSampler turns({.clients = kClients, .seed = 3}, {{0, 4}, {10, 3}});
  // 4 + 4 + 2 steps, then 3 each
  const std::set<std::int64_t> begins = {0, 4, 8, 10, 13, 16, 19};
  for (std::int64_t step = 0; step < 20; ++step) {
    const std::vector<sim::NodeId> now = clients_at(turns, step);
    BOOST_TEST((std::set(now.begin(), now.end()).size() == kNodes));
    if (step > 0) BOOST_TEST((now != clients_at(turns, step - 1)) == begins.contains(step));
  }
}

BOOST_AUTO_TEST_CASE(all_clients_are_drawn_equally_often) {
  const ClientSampler turns({.clients = kClients, .seed = 3}, {{0, 1}});
  constexpr int kRounds = 6000;
  std::vector<int> drawn(kClients);
  for (std::int64_t step = 0; step < kRounds; ++step)
    for (const sim::NodeId client : clients_at(turns, step))
      ++drawn[static_cast<std::size_t>(client)];
  // Each is there in a round with probability 1/6: 1000 times, with a standard deviation of
  // sqrt(6000 · 5/36) = 28.9. Of 30 normal numbers one is beyond 5 deviations in 60,000 tests.
  for (const int times : drawn) BOOST_TEST(std::abs(times - 1000) < 145);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace consim::models
