// Where results begin to differ, and curves in one line.
#include "analysis/first_difference.h"

#include <boost/test/unit_test.hpp>
#include <limits>

#include "analysis/aligned_text.h"

namespace consim::analysis {
BOOST_AUTO_TEST_SUITE(first_difference)

namespace {

constexpr double kNaN = std::numeric_limits<double>::quiet_NaN();

results::ResultFile run_with(const std::vector<double>& losses) {
  results::ResultFile file;
  for (const double loss : losses) {
    file.steps.push_back({.step = std::ssize(file.steps) + 1, .train_loss = loss});
    file.node_evaluations.push_back({.step = std::ssize(file.steps), .distance = {0, loss}});
  }
  return file;
}

BOOST_AUTO_TEST_CASE(the_first_row_that_differs_is_found_with_its_columns) {
  const auto found = first_differences(run_with({3, kNaN, 1}), run_with({3, kNaN, 0.5}));
  BOOST_TEST_REQUIRE(found.size() == 2u);
  BOOST_TEST(found[0].group == "steps");
  BOOST_TEST(found[0].row == 2u);
  BOOST_TEST(found[0].place == "step 3");
  BOOST_TEST_REQUIRE(found[0].columns.size() == 1u);
  BOOST_TEST(found[0].columns[0].name == "train_loss");
  BOOST_TEST(found[0].columns[0].first == "1");
  BOOST_TEST(found[0].columns[0].second == "0.5");
  BOOST_TEST(found[1].columns.at(0).name == "distance[1]");
}

BOOST_AUTO_TEST_CASE(a_longer_table_differs_after_its_common_rows) {
  BOOST_TEST(first_differences(run_with({3, kNaN}), run_with({3, kNaN})).empty());
  const auto found = first_differences(run_with({3}), run_with({3, 2}));
  BOOST_TEST_REQUIRE(!found.empty());
  BOOST_TEST(found[0].columns.empty());
  BOOST_TEST(found[0].first == 1u);
  BOOST_TEST(found[0].second == 2u);
}

BOOST_AUTO_TEST_CASE(rows_of_equal_steps_are_compared) {
  results::ResultFile first, second;
  first.evaluations = {{.step = 0}, {.step = 5}, {.step = 10, .bytes_sent = 7}};
  second.evaluations = {{.step = 5}, {.step = 10}};
  const auto found = first_differences(first, second);
  BOOST_TEST_REQUIRE(found.size() == 1u);
  BOOST_TEST(found[0].row == 1u);
  BOOST_TEST(found[0].place == "step 10");
  BOOST_TEST_REQUIRE(found[0].columns.size() == 1u);
  BOOST_TEST(found[0].columns[0].first == "7");
  BOOST_TEST(found[0].columns[0].second == "unknown");
  second.evaluations[1].bytes_sent = 7;
  BOOST_TEST(first_differences(first, second).at(0).columns.empty());
  BOOST_TEST(first_differences(first, second).at(0).row == 2u);
}

BOOST_AUTO_TEST_CASE(a_sparkline_spans_minimum_to_maximum) {
  BOOST_TEST(sparkline({1, 2, 4, 8}, 40) == "▁▂▄█");
  BOOST_TEST(sparkline({5, kNaN, 5}, 40) == "▁ ▁");
  BOOST_TEST(sparkline({0, 2, 7, 7}, 2) == "▁█");  // means of 1 and 7
  BOOST_TEST(sparkline({}, 40).empty());
}

}  // namespace

BOOST_AUTO_TEST_SUITE_END()
}  // namespace consim::analysis
