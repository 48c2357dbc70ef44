// Marks of axes.
#include "analysis/svg.h"
#include "base/quantity.h"

#include <boost/test/unit_test.hpp>
#include <cmath>

#include "base/random.h"

namespace consim::analysis {
BOOST_AUTO_TEST_SUITE(ticks)

namespace {

std::vector<std::string> texts(const std::vector<Tick>& ticks) {
  std::vector<std::string> texts;
  for (const Tick& tick : ticks) texts.push_back(tick.text);
  return texts;
}

using Texts = std::vector<std::string>;

BOOST_AUTO_TEST_CASE(linear_ticks_are_round_numbers_with_equal_decimals) {
  BOOST_TEST(texts(linear_ticks({0, 0.83}, 5)) == Texts({"0.0", "0.2", "0.4", "0.6", "0.8"}),
             boost::test_tools::per_element());
  BOOST_TEST(
      texts(linear_ticks({-31, 30}, 7)) == Texts({"-30", "-20", "-10", "0", "10", "20", "30"}),
      boost::test_tools::per_element());
  BOOST_TEST(texts(linear_ticks({0, 4e7}, 4)) == Texts({"0", "1e+07", "2e+07", "3e+07", "4e+07"}),
             boost::test_tools::per_element());
}

BOOST_AUTO_TEST_CASE(decades_are_divided_if_there_are_few) {
  BOOST_TEST(texts(decade_ticks({3e-3, 40}, 5)) == Texts({"0.01", "0.1", "1", "10"}),
             boost::test_tools::per_element());
  BOOST_TEST(texts(decade_ticks({0.17, 1.5}, 5)) == Texts({"0.2", "0.3", "0.5", "0.7", "1"}),
             boost::test_tools::per_element());
  BOOST_TEST(texts(decade_ticks({0.9, 60}, 5)) == Texts({"1", "2", "5", "10", "20", "50"}),
             boost::test_tools::per_element());
}

BOOST_AUTO_TEST_CASE(a_narrow_panel_has_two_ticks_too) {
  BOOST_TEST(texts(linear_ticks({-1.6, 41.6}, 2)) == Texts({"0", "20", "40"}),
             boost::test_tools::per_element());
  BOOST_TEST(linear_ticks({0.9, 4.1}, 2).size() >= 2);
}

BOOST_AUTO_TEST_CASE(rounded_bytes_have_no_exponent) {
  BOOST_TEST(consim::base::bytes_text(987e6, 2) == "990 MB");
  BOOST_TEST(consim::base::bytes_text(997e6, 2) == "1 GB");
  BOOST_TEST(consim::base::bytes_text(1.54e6, 2) == "1.5 MB");
  BOOST_TEST(consim::base::bytes_text(-1.2171e9) == "-1.217 GB");
}

// Of any range: at least two ticks, in it, in order, not many more than were asked for, and equally
// far apart. Ticks may lie outside by 1e-9 of a step, and are products that are rounded. A range
// has at least a millionth of its place, as all that charts draw.
BOOST_AUTO_TEST_CASE(any_range_has_ticks_in_it) {
  base::RandomStream random(4, base::Purpose::kTest, {0, 0});
  for (int i = 0; i < 10'000; ++i) {
    const double low = random.normal() * std::pow(10, random.uniform() * 12 - 6);
    const double size = std::pow(10, random.uniform() * 12 - 6) + 1e-6 * std::abs(low);
    const std::vector<Tick> ticks = linear_ticks({low, low + size}, 6);
    BOOST_TEST_REQUIRE((ticks.size() >= 2 && ticks.size() <= 8), low << " + " << size);
    const double step = ticks[1].at - ticks[0].at, rounding = 1e-9 * (size + std::abs(low));
    BOOST_TEST_REQUIRE(
        (ticks.front().at >= low - rounding && ticks.back().at <= low + size + rounding));
    for (std::size_t k = 1; k < ticks.size(); ++k)
      BOOST_TEST_REQUIRE(std::abs(ticks[k].at - ticks[k - 1].at - step) <= rounding);
  }
}

}  // namespace

BOOST_AUTO_TEST_SUITE_END()
}  // namespace consim::analysis
