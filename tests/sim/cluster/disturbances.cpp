// How many messages get lost.
#include <algorithm>
#include <boost/test/unit_test.hpp>
#include <cmath>

#include "sim/cluster/nodes/disturbances.h"

namespace consim::sim {
BOOST_AUTO_TEST_SUITE(disturbances)
namespace {

using base::Duration;
using base::Time;

constexpr int kDraws = 100'000;
constexpr std::uint64_t kSeed = 5;

// Sums over draws of (3 → 4) in as many steps.
struct Counts {
  double lost = 0, failures = 0, both = 0;
};

Counts count(const Loss& loss) {
  Counts counts;
  for (std::uint32_t step = 0; step < kDraws; ++step) {
    const std::int64_t there = failures(loss, kSeed, {.from = 3, .to = 4, .step = step});
    const std::int64_t back = failures(loss, kSeed, {.from = 4, .to = 3, .step = step});
    counts.lost += there > 0;
    counts.failures += static_cast<double>(there);
    counts.both += there > 0 && back > 0;
  }
  return counts;
}

// Five standard deviations of a number of successes.
double tolerance(double probability) {
  return 5 * std::sqrt(kDraws * probability * (1 - probability));
}

BOOST_AUTO_TEST_CASE(each_message_is_lost_with_the_probability) {
  using enum Loss::Kind;
  for (const double p : {0.01, 0.3})
    for (const Loss::Kind kind : {kResent, kMessages, kLinks}) {
      const Counts found = count({.kind = kind, .probability = p});
      BOOST_TEST(std::abs(found.lost - kDraws * p) < tolerance(p));
      const double both = kind == kLinks ? p : p * p;
      BOOST_TEST(std::abs(found.both - kDraws * both) < tolerance(both));
    }
}

// Failures are geometrically distributed: mean p/(1 − p), variance p/(1 − p)².
BOOST_AUTO_TEST_CASE(a_message_is_sent_again_until_it_arrives) {
  const double p = 0.3, spread = std::sqrt(kDraws * p) / (1 - p);
  const Counts found = count({.probability = p});
  BOOST_TEST(std::abs(found.failures - kDraws * p / (1 - p)) < 5 * spread);
}

BOOST_AUTO_TEST_CASE(without_a_probability_nothing_is_lost) {
  BOOST_TEST(count({}).failures == 0);
  BOOST_TEST(!is_lost({.kind = Loss::Kind::kLinks}, kSeed, {}));
}

// When nodes are away, against a walk through each unit of time.

constexpr Time at(std::int64_t nanoseconds) { return Time{Duration{nanoseconds}}; }

Outage outage(int node, int from, int to) { return {node, Duration{from}, Duration{to}}; }

// Out of order, touching, overlapping, from the beginning.
const GivenOutages kGiven{{outage(1, 20, 30), outage(0, 5, 6), outage(1, 0, 3), outage(1, 30, 31),
                           outage(1, 25, 28), outage(1, 40, 45), outage(1, 44, 50)}};

bool is_away(int node, int time) {
  for (const auto& [away, from, to] : kGiven.list)
    if (away == node && from.count() <= time && time < to.count()) return true;
  return false;
}

BOOST_AUTO_TEST_CASE(a_node_is_back_and_has_worked_when_the_list_says_so) {
  for (int node = 0; node < 3; ++node) {
    Outages outages(kGiven, 3, 1);
    for (int now = 0; now < 60; ++now) {
      int back = now;
      while (is_away(node, back)) ++back;
      BOOST_TEST(outages.back(node, at(now)).time_since_epoch().count() == back);
      for (int work = 1; work < 40; ++work) {
        int end = now;
        for (int done = 0; done < work; ++end) done += !is_away(node, end);
        BOOST_TEST(outages.end_of(node, at(now), Duration{work}).time_since_epoch().count() == end);
      }
    }
  }
}

// Of a long time, lasting / every is lost. Both the number N of outages and the sum of their
// lengths have a relative standard deviation of 1/√N, so what is lost has √(2/N).
BOOST_AUTO_TEST_CASE(random_outages_take_their_part_of_the_time) {
  const RandomOutages config{.every = Duration{9'000'000}, .lasting = Duration{1'000'000}};
  Outages outages(config, 2, 7);
  constexpr double kOutages = 20'000;
  const Duration work{static_cast<std::int64_t>(kOutages) * config.every.count()};
  const double lost = base::seconds(outages.end_of(1, base::kStart, work) - base::kStart - work) /
                      base::seconds(work);
  BOOST_TEST(std::abs(lost - 1.0 / 9) < 5 * std::sqrt(2 / kOutages) / 9);
}

// As after a resumption: what was asked before doesn't matter.
BOOST_AUTO_TEST_CASE(random_outages_follow_from_the_seed) {
  const RandomOutages config{.every = Duration{900}, .lasting = Duration{100}};
  Outages all(config, 2, 7), other(config, 2, 8);
  int different = 0;
  for (int now = 0; now < 20'000; now += 10) {
    const Time back = all.back(1, at(now));
    BOOST_TEST((Outages(config, 2, 7).back(1, at(now)) == back));
    different += other.back(1, at(now)) != back;
  }
  BOOST_TEST(different > 0);
}

BOOST_AUTO_TEST_CASE(the_end_of_the_clock_is_the_end) {
  const Duration forever = base::kEndOfTime - base::kStart;
  Outages outages(GivenOutages{{{0, Duration{5}, forever}}}, 1, 1);
  BOOST_TEST((outages.back(0, at(5)) == base::kEndOfTime));
  BOOST_TEST((outages.end_of(0, at(0), Duration{5}) == at(5)));
  BOOST_TEST((outages.end_of(0, at(0), Duration{6}) == base::kEndOfTime));
  BOOST_TEST(!Outages(NoOutages{}, 1, 1).any());
}

// How many nodes are slow, and by how much.

BOOST_AUTO_TEST_CASE(a_slowdown_slows_its_share_of_the_nodes_whatever_the_seed) {
  for (std::uint64_t seed = 0; seed < 20; ++seed)
    for (const double fraction : {0.0, 0.1, 0.26, 0.5, 1.0}) {
      const auto factors = straggler_factors(Slowdown{fraction, 3}, 10, seed);
      BOOST_TEST(factors.size() == 10u);
      BOOST_TEST(std::ranges::count(factors, 3.0) == std::lround(10 * fraction));
      BOOST_TEST(std::ranges::count(factors, 1.0) == 10 - std::lround(10 * fraction));
    }
}

BOOST_AUTO_TEST_CASE(the_seed_says_which_nodes_are_slow) {
  const Slowdown half{0.5, 2};
  BOOST_TEST((straggler_factors(half, 64, 1) == straggler_factors(half, 64, 1)));
  BOOST_TEST((straggler_factors(half, 64, 1) != straggler_factors(half, 64, 2)));
}

BOOST_AUTO_TEST_CASE(given_nodes_are_slow) {
  BOOST_TEST(
      (straggler_factors(SlowNodes{{{0, 2}, {2, 5}}}, 4, 1) == std::vector<double>{2, 1, 5, 1}));
}

BOOST_AUTO_TEST_CASE(without_stragglers_all_nodes_are_alike) {
  BOOST_TEST((straggler_factors(NoStragglers{}, 3, 1) == std::vector<double>{1, 1, 1}));
}

}  // namespace
BOOST_AUTO_TEST_SUITE_END()
}  // namespace consim::sim
