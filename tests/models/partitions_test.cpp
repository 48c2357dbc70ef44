// Partitions that are dealt out once: exact counts where they are exact, moments where they are
// drawn.
#include <rapidcheck.h>

#include <algorithm>
#include <boost/test/data/test_case.hpp>
#include <boost/test/unit_test.hpp>
#include <cmath>
#include <numeric>
#include <set>

#include "models/partition.h"
#include "models/partitions/by_label.h"

BOOST_AUTO_TEST_SUITE(partitions)
namespace {

using namespace consim;
using models::PartitionInput;
using models::SampleAssignment;
namespace data = boost::unit_test::data;
using models::share_out;
using models::ShareProblem;

// 0, 1, …, classes − 1, 0, …
std::vector<std::int32_t> equal_classes(std::int32_t samples, std::int32_t classes) {
  std::vector<std::int32_t> labels;
  for (std::int32_t i = 0; i < samples; ++i) labels.push_back(i % classes);
  return labels;
}

// Samples of each class in a part of what was dealt.
std::vector<int> counts(std::span<const std::int32_t> dealt,
                        const std::vector<std::int32_t>& labels, int classes) {
  std::vector<int> result(static_cast<std::size_t>(classes));
  for (const std::int32_t sample : dealt)
    ++result[static_cast<std::size_t>(labels[static_cast<std::size_t>(sample)])];
  return result;
}

PartitionInput deck(std::uint64_t seed, int nodes, const std::vector<std::int32_t>& labels,
                    int classes) {
  return {.seed = seed,
          .nodes = nodes,
          .samples = std::ssize(labels),
          .labels = labels,
          .classes = classes};
}

template <class Kind>
std::vector<std::vector<int>> counts_of_nodes(const Kind& kind, const PartitionInput& of) {
  const SampleAssignment dealt = assign_samples(kind, of);
  std::vector<std::vector<int>> result;
  const std::vector<std::int32_t> labels(of.labels.begin(), of.labels.end());
  for (int i = 0; i < of.nodes; ++i) result.push_back(counts(dealt.of(i), labels, of.classes));
  return result;
}

template <class Kind>
std::string keys_of_problems(const Kind& kind) {
  std::string keys;
  for (const auto& problem : check(kind, {.seed = 1, .nodes = 4, .samples = 100, .classes = 10}))
    keys += problem.key + " ";
  return keys;
}

// The mean over seeds of (share − 1/C)² of the node that chooses first, and its standard error.
struct Moment {
  double mean = 0;
  double error = 0;
};
Moment first_nodes_variance(double alpha, int seeds) {
  constexpr int kNodes = 12, kClasses = 4, kShard = 30;  // 90 of each class: none runs out
  const auto labels = equal_classes(kNodes * kShard, kClasses);
  double sum = 0, squares = 0;
  for (int seed = 0; seed < seeds; ++seed) {
    const PartitionInput of = deck(static_cast<std::uint64_t>(seed), kNodes, labels, kClasses);
    const auto first = static_cast<std::size_t>(
        random_order(of, base::NodeId{kNodes}, models::kNodeOrder).front());
    double variance = 0;
    const auto nodes = counts_of_nodes(models::Dirichlet{alpha}, of);
    for (const int count : nodes[first])
      variance += std::pow(count / double{kShard} - 0.25, 2) / kClasses;
    sum += variance;
    squares += variance * variance;
  }
  const double mean = sum / seeds;
  return {mean, std::sqrt((squares / seeds - mean * mean) / seeds)};
}

BOOST_AUTO_TEST_CASE(no_sample_is_dealt_twice_and_all_nodes_have_equally_many) {
  BOOST_TEST(rc::check([] {
    const int classes = *rc::gen::inRange(1, 12), nodes = *rc::gen::inRange(1, 9);
    auto labels = *rc::gen::container<std::vector<std::int32_t>>(
        500, rc::gen::inRange<std::int32_t>(0, classes));
    for (std::int32_t i = 0; i < 8 * classes; ++i)  // of each class enough for every node
      labels[static_cast<std::size_t>(i)] = i % classes;
    const int shard = 500 / nodes;
    const PartitionInput of = deck(*rc::gen::arbitrary<std::uint64_t>(), nodes, labels, classes);
    const auto holds = [&](const auto& kind) {
      const SampleAssignment dealt = assign_samples(kind, of);
      for (int node = 0; node < nodes; ++node) RC_ASSERT(std::ssize(dealt.of(node)) == shard);
      const std::set<std::int32_t> distinct(dealt.samples.begin(), dealt.samples.end());
      RC_ASSERT(std::ssize(distinct) == nodes * shard);
      RC_ASSERT(*distinct.begin() >= 0 && *distinct.rbegin() < 500);
      RC_ASSERT(assign_samples(kind, of) == dealt);
    };
    holds(models::Dirichlet{0.01});
    holds(models::Dirichlet{1});
    holds(models::DirichletByClass{.alpha = 1, .equal = true});
    holds(models::ByLabel{classes});
    holds(models::Shards{1});
    holds(models::Shards{shard});
  }));
}

BOOST_AUTO_TEST_CASE(a_deal_is_a_function_of_the_seed) {
  const auto labels = equal_classes(400, 10);
  const auto differs = [&](const auto& kind) {
    return assign_samples(kind, deck(1, 4, labels, 10)) !=
           assign_samples(kind, deck(2, 4, labels, 10));
  };
  BOOST_TEST(differs(models::Dirichlet{0.5}));
  BOOST_TEST(differs(models::DirichletByClass{.alpha = 0.5}));
  BOOST_TEST(differs(models::ByLabel{5}));
  BOOST_TEST(differs(models::Shards{2}));
  BOOST_TEST(differs(models::Unequal{0.5}));
}

// Equal classes and n·c a multiple of C: s/c samples of each of the c classes, nothing left.
BOOST_DATA_TEST_CASE(by_label_nodes_have_equally_much_of_their_classes, data::make({1, 2, 5, 10}),
                     own) {
  const auto labels = equal_classes(2000, 10);
  std::vector<int> used(10);
  for (const auto& node : counts_of_nodes(models::ByLabel{own}, deck(7, 20, labels, 10))) {
    BOOST_TEST(std::ranges::count(node, 0) == 10 - own);
    BOOST_TEST(std::ranges::count(node, 100 / own) == own);
    for (std::size_t y = 0; y < 10; ++y) used[y] += node[y];
  }
  BOOST_TEST(used == std::vector<int>(10, 200), boost::test_tools::per_element());
}

// 16 nodes don't divide 10 classes, and these are unequal.
BOOST_DATA_TEST_CASE(by_label_nodes_have_exactly_so_many_classes, data::make({2, 3, 7, 10}), own) {
  auto labels = equal_classes(1600, 10);
  for (std::size_t i = 0; i < labels.size(); i += 97) labels[i] = 3;
  for (const auto& node : counts_of_nodes(models::ByLabel{own}, deck(1, 16, labels, 10)))
    BOOST_TEST(std::ranges::count(node, 0) == 10 - own);
}

BOOST_AUTO_TEST_CASE(classes_without_samples_belong_to_no_node) {
  auto labels = equal_classes(2000, 10);
  for (std::int32_t& label : labels) label *= 1000;
  for (const auto& node : counts_of_nodes(models::ByLabel{5}, deck(7, 20, labels, 10'000)))
    BOOST_TEST(std::ranges::count(node, 20) == 5);
  BOOST_CHECK_THROW(assign_samples(models::ByLabel{11}, deck(7, 20, labels, 10'000)),
                    base::InputError);
}

BOOST_AUTO_TEST_CASE(classes_that_cannot_be_shared_out_are_refused) {
  const auto labels = equal_classes(1600, 10);
  BOOST_CHECK_EXCEPTION(
      assign_samples(models::ByLabel{1}, deck(1, 16, labels, 10)), base::InputError,
      [](const base::InputError& error) {
        return error.what() ==
               std::string(
                   "partition.classes_per_node: 16 nodes with 1 of 10 classes each can't have 100 "
                   "samples each; expected 2, with this seed");
      });
}

// All samples are used, so the sorted labels are known: the pieces are cut from 40 times each of 0,
// 1, …, 9.
BOOST_DATA_TEST_CASE(shards_are_pieces_of_the_sorted_labels, data::make({1, 2, 4, 5, 100}), own) {
  const auto labels = equal_classes(400, 10);
  std::vector<std::int32_t> sorted(400);
  for (std::size_t i = 0; i < 400; ++i) sorted[i] = static_cast<std::int32_t>(i);
  std::ranges::stable_sort(sorted, {},
                           [&](std::int32_t i) { return labels[static_cast<std::size_t>(i)]; });
  const SampleAssignment dealt = assign_samples(models::Shards{own}, deck(5, 4, labels, 10));
  const auto size = static_cast<std::size_t>(100 / own);
  std::multiset<std::vector<int>> pieces, expected;
  for (std::size_t begin = 0; begin < 400; begin += size) {
    pieces.insert(counts(std::span(dealt.samples).subspan(begin, size), labels, 10));
    expected.insert(counts(std::span(sorted).subspan(begin, size), labels, 10));
  }
  BOOST_TEST((pieces == expected));
}

// Dirichlet-multinomial: (1/C)(1 − 1/C)(1/s)(s + αC)/(1 + αC), within 5 standard errors.
BOOST_DATA_TEST_CASE(shares_vary_with_alpha_as_the_distribution_says,
                     data::make({0.02, 0.1, 1.0, 10.0, 1e6}), alpha) {
  const Moment found = first_nodes_variance(alpha, 1500);
  const double a = 4 * alpha;
  BOOST_TEST(std::abs(found.mean - 0.25 * 0.75 / 30 * (30 + a) / (1 + a)) < 5 * found.error,
             found.mean);
}

BOOST_AUTO_TEST_CASE(a_tiny_alpha_gives_a_node_one_class_as_long_as_it_lasts) {
  const auto labels = equal_classes(360, 4);
  for (std::uint64_t seed = 0; seed < 20; ++seed) {
    int pure = 0;
    for (const auto& node : counts_of_nodes(models::Dirichlet{1e-6}, deck(seed, 12, labels, 4)))
      pure += std::ranges::count(node, 0) == 3 ? 1 : 0;
    BOOST_TEST(pure == 12);  // 90 of each class are three nodes' 30
  }
}

BOOST_AUTO_TEST_CASE(what_cannot_be_dealt_is_refused) {
  const double nan = std::nan("");
  BOOST_TEST(keys_of_problems(models::Dirichlet{0.1}) == "");
  for (const double alpha : {0.0, -1.0, nan})
    BOOST_TEST(keys_of_problems(models::Dirichlet{alpha}) == "partition.alpha ");
  for (const int own : {0, 11})
    BOOST_TEST(keys_of_problems(models::ByLabel{own}) == "partition.classes_per_node ");
  for (const int own : {0, 2, 26})
    BOOST_TEST(keys_of_problems(models::Shards{own}) == "partition.shards_per_node ");
  BOOST_TEST(keys_of_problems(models::Shards{5}) == "");
}

// Partitions that give the nodes different numbers of samples.

PartitionInput unequal_deck(std::uint64_t seed, int nodes,
                            const std::vector<std::int32_t>& labels) {
  return {
      .seed = seed, .nodes = nodes, .samples = std::ssize(labels), .labels = labels, .classes = 10};
}

// Proportions over n nodes have the variance (1/n)(1 − 1/n)/(1 + nα). Cutting at whole samples, 500
// of a class, moves a share by less than 0.002. With this α no draw is refused.
BOOST_AUTO_TEST_CASE(a_class_is_divided_in_proportions_of_the_distribution) {
  constexpr int kNodes = 4, kSeeds = 1000;
  constexpr double kAlpha = 5;
  const auto labels = equal_classes(5000, 10);
  double sum = 0, squares = 0;
  for (std::uint64_t seed = 0; seed < kSeeds; ++seed) {
    const SampleAssignment dealt = assign_samples(models::DirichletByClass{.alpha = kAlpha},
                                                  unequal_deck(seed, kNodes, labels));
    const auto own =
        std::ranges::count_if(dealt.of(0), [](auto sample) { return sample % 10 == 0; });
    const double square = std::pow(static_cast<double>(own) / 500.0 - 0.25, 2);
    sum += square;
    squares += square * square;
  }
  const double mean = sum / kSeeds, error = std::sqrt((squares / kSeeds - mean * mean) / kSeeds);
  BOOST_TEST(std::abs(mean - 0.25 * 0.75 / (1 + kNodes * kAlpha)) < 5 * error, mean);
}

BOOST_AUTO_TEST_CASE(a_divided_class_leaves_every_node_half_the_mean_and_no_sample_over) {
  const auto labels = equal_classes(5000, 10);
  for (const double alpha : {0.05, 0.1, 1.0})
    for (std::uint64_t seed = 0; seed < 10; ++seed) {
      const SampleAssignment dealt =
          assign_samples(models::DirichletByClass{.alpha = alpha}, unequal_deck(seed, 10, labels));
      const std::set<std::int32_t> distinct(dealt.samples.begin(), dealt.samples.end());
      BOOST_TEST(distinct.size() == 5000u);
      for (int node = 0; node < 10; ++node) BOOST_TEST(dealt.of(node).size() >= 250u);
    }
}

// A node's size is the sum of ten independent shares of 500 samples. Five standard errors.
BOOST_AUTO_TEST_CASE(without_balance_sizes_vary_as_sums_of_independent_shares) {
  constexpr int kNodes = 4, kSeeds = 400;
  const auto labels = equal_classes(5000, 10);
  double sum = 0, squares = 0;
  for (std::uint64_t seed = 0; seed < kSeeds; ++seed) {
    const SampleAssignment dealt =
        assign_samples(models::DirichletByClass{.alpha = 0.1, .balanced = false},
                       unequal_deck(seed, kNodes, labels));
    const double square = std::pow(static_cast<double>(dealt.of(1).size()) / 500 - 2.5, 2);
    sum += square;
    squares += square * square;
  }
  const double mean = sum / kSeeds, error = std::sqrt((squares / kSeeds - mean * mean) / kSeeds);
  BOOST_TEST(std::abs(mean - 10 * 0.25 * 0.75 / (1 + kNodes * 0.1)) < 5 * error, mean);
}

BOOST_AUTO_TEST_CASE(without_balance_every_node_still_has_a_mini_batch) {
  const auto labels = equal_classes(5000, 10);
  PartitionInput of = unequal_deck(1, 64, labels);
  of.least = 32;
  SampleAssignment dealt =
      assign_samples(models::DirichletByClass{.alpha = 0.001, .balanced = false}, of);
  for (int node = 0; node < 64; ++node) BOOST_TEST(dealt.of(node).size() >= 32u);
  BOOST_TEST(dealt.samples.size() == 5000u);
  BOOST_TEST(std::set(dealt.samples.begin(), dealt.samples.end()).size() == 5000u);
}

// As in published tables for 16 nodes: groups of 10 and 6, each with its part of the samples.
BOOST_AUTO_TEST_CASE(groups_of_nodes_share_their_part_of_the_samples) {
  const auto labels = equal_classes(1600, 10);
  const PartitionInput of = unequal_deck(3, 16, labels);
  const SampleAssignment dealt =
      assign_samples(models::DirichletByClass{.alpha = 0.1, .group = 10}, of);
  BOOST_TEST(dealt.first[10] == 1000);
  const SampleAssignment equal =
      assign_samples(models::DirichletByClass{.alpha = 0.1, .group = 10, .equal = true}, of);
  BOOST_TEST((equal.samples == dealt.samples));
  for (int node = 0; node < 16; ++node) BOOST_TEST(equal.of(node).size() == 100u);
}

BOOST_AUTO_TEST_CASE(classes_that_leave_a_node_too_little_in_every_draw_are_refused) {
  const auto labels = equal_classes(4, 1);
  BOOST_CHECK_THROW(
      assign_samples(models::DirichletByClass{.alpha = 1e-9}, unequal_deck(1, 4, labels)),
      base::InputError);
}

// What is left beside the least has proportions from Dir(α·1).
BOOST_AUTO_TEST_CASE(unequal_numbers_vary_with_alpha_and_have_a_least) {
  constexpr int kNodes = 5, kSeeds = 2000;
  for (const double alpha : {0.1, 1.0, 20.0}) {
    double sum = 0, squares = 0;
    for (std::uint64_t seed = 0; seed < kSeeds; ++seed) {
      const SampleAssignment dealt = assign_samples(
          models::Unequal{alpha}, {.seed = seed, .nodes = kNodes, .samples = 10'000, .least = 100});
      BOOST_TEST_REQUIRE(dealt.samples.size() == 10'000u);
      for (int node = 0; node < kNodes; ++node) BOOST_TEST_REQUIRE(dealt.of(node).size() >= 100u);
      const double share = (static_cast<double>(dealt.of(2).size()) - 100) / 9500;
      sum += std::pow(share - 0.2, 2);
      squares += std::pow(share - 0.2, 4);
    }
    const double mean = sum / kSeeds, error = std::sqrt((squares / kSeeds - mean * mean) / kSeeds);
    BOOST_TEST(std::abs(mean - 0.2 * 0.8 / (1 + kNodes * alpha)) < 5 * error, alpha << " " << mean);
  }
}

// Sharing out classes to nodes: a share for everybody exists exactly where Hall's condition says.

ShareProblem random_problem() {
  ShareProblem problem{.samples = *rc::gen::inRange(1, 20), .sizes = {}, .classes = {}};
  const int classes = *rc::gen::inRange(1, 6), nodes = *rc::gen::inRange(1, 7);
  for (int y = 0; y < classes; ++y) problem.sizes.push_back(*rc::gen::inRange(0, 40));
  for (int i = 0; i < nodes; ++i) {
    std::vector<int>& own = problem.classes.emplace_back();
    for (int y = 0; y < classes; ++y)
      if (*rc::gen::arbitrary<bool>()) own.push_back(y);
    if (own.empty()) own.push_back(i % classes);
  }
  return problem;
}

// After one sample of each of its classes for each node, any set of nodes finds what it lacks in
// the classes that some of them have.
bool can_share(const ShareProblem& problem) {
  std::vector<std::int64_t> left = problem.sizes;
  for (const auto& own : problem.classes) {
    if (problem.samples < std::ssize(own)) return false;
    for (const int y : own) --left[static_cast<std::size_t>(y)];
  }
  if (std::ranges::any_of(left, [](std::int64_t size) { return size < 0; })) return false;
  for (std::size_t set = 0; set < std::size_t{1} << problem.classes.size(); ++set) {
    std::int64_t lacking = 0;
    std::vector<std::int64_t> found(left.size());
    for (std::size_t i = 0; i < problem.classes.size(); ++i) {
      if (((set >> i) & 1) == 0) continue;
      lacking += problem.samples - std::ssize(problem.classes[i]);
      for (const int y : problem.classes[i])
        found[static_cast<std::size_t>(y)] = left[static_cast<std::size_t>(y)];
    }
    if (lacking > std::accumulate(found.begin(), found.end(), std::int64_t{0})) return false;
  }
  return true;
}

BOOST_AUTO_TEST_CASE(shares_are_found_exactly_where_there_are_some) {
  int found = 0, refused = 0;
  const auto holds = rc::check([&] {
    const ShareProblem problem = random_problem();
    const auto shares = share_out(problem);
    RC_ASSERT(shares.has_value() == can_share(problem));
    ++(shares ? found : refused);
    if (!shares) return;
    std::vector<std::int64_t> used(problem.sizes.size());
    for (std::size_t i = 0; i < problem.classes.size(); ++i) {
      std::int64_t sum = 0;
      for (std::size_t k = 0; k < problem.classes[i].size(); ++k) {
        RC_ASSERT((*shares)[i][k] >= 1);
        sum += (*shares)[i][k];
        used[static_cast<std::size_t>(problem.classes[i][k])] += (*shares)[i][k];
      }
      RC_ASSERT(sum == problem.samples);
    }
    for (std::size_t y = 0; y < used.size(); ++y) RC_ASSERT(used[y] <= problem.sizes[y]);
  });
  BOOST_TEST(holds);
  BOOST_TEST((found > 5 && refused > 5));
}

BOOST_AUTO_TEST_CASE(equal_classes_with_equally_many_owners_are_shared_out_evenly) {
  const auto shares =
      share_out({.samples = 100, .sizes = {100, 100, 100}, .classes = {{0, 1}, {1, 2}, {2, 0}}});
  BOOST_REQUIRE(shares.has_value());
  for (const auto& row : *shares) BOOST_TEST((row == std::vector<std::int64_t>{50, 50}));
}

// 40 of the first class are for the second node, which has no other; the path is the first node
// giving 20 of it up for 20 more of the second class.
BOOST_AUTO_TEST_CASE(others_give_way_to_a_node_that_has_no_choice) {
  const auto shares = share_out({.samples = 40, .sizes = {60, 40}, .classes = {{0, 1}, {0}}});
  BOOST_REQUIRE(shares.has_value());
  BOOST_TEST(((*shares)[0][0] == 20 && (*shares)[0][1] == 20 && (*shares)[1][0] == 40));
  BOOST_TEST(!share_out({.samples = 40, .sizes = {39, 100}, .classes = {{0, 1}, {0}}}).has_value());
}

}  // namespace
BOOST_AUTO_TEST_SUITE_END()
