#include "sim/learning/learner/rounds.h"

#include <boost/test/unit_test.hpp>
#include <utility>
#include <vector>

namespace consim::sim {

BOOST_AUTO_TEST_SUITE(rounds_of_a_run)

BOOST_AUTO_TEST_CASE(a_new_span_cuts_a_round_short_and_continues_the_count) {
  const Rounds rounds({.spans = {{0, 4}, {10, 3}}, .members = Members(2), .steps = 17});
  const std::vector<std::int64_t> numbers = {0, 0, 0, 0, 1, 1, 1, 1, 2, 2, 3, 3, 3, 4, 4, 4, 5};
  for (std::size_t step = 0; step < numbers.size(); ++step)
    BOOST_TEST(rounds.at(static_cast<std::int64_t>(step)).number == numbers[step]);
  BOOST_TEST(rounds.count() == 6);
  BOOST_TEST(rounds.completed(6) == 1.5);
  BOOST_TEST(rounds.completed(13) == 4.0);

  std::vector<std::int64_t> begins;
  rounds.for_each_turn(17, [&](std::int64_t step, base::NodeId client) {
    if (client == 1) begins.push_back(step);
  });
  BOOST_TEST((begins == std::vector<std::int64_t>{0, 4, 8, 10, 13, 16}));
}

BOOST_AUTO_TEST_CASE(a_turn_counts_the_steps_that_its_client_does_not_skip) {
  const Rounds rounds(
      {.spans = {{0, 10, true}},
       .members = Members(2),
       .client = [](base::NodeId node, std::int64_t step) { return node + (step >= 10); },
       .samples = {10, 30, 50},
       .batches = {1, 3, 5},
       .steps_per_epoch = 5,
       .steps = 20,
       .clients = 3});
  for (const base::NodeId node : {0, 1})
    for (const std::int64_t begin : {0, 10}) {
      const base::NodeId client = rounds.client(node, begin);
      std::int64_t done = 0;
      for (std::int64_t step = begin; step < begin + 10; ++step) {
        BOOST_TEST(rounds.turn(client, step).done == done);
        done += rounds.skips(node, step) ? 0 : 1;
      }
      BOOST_TEST(done == 2 * (2 * client + 1));
      BOOST_TEST(rounds.turn(client, begin).steps == done);
    }
  const std::vector<Participant> second = rounds.participants(12);
  BOOST_TEST_REQUIRE(second.size() == 2);
  BOOST_TEST((second[0].client == 1 && second[0].share == 0.375));
  BOOST_TEST((second[1].client == 2 && second[1].share == 0.625));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace consim::sim
