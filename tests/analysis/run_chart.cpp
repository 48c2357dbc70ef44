// Curves of results.
#include "analysis/run_chart.h"

#include <boost/test/unit_test.hpp>

#include "base/errors.h"

namespace consim::analysis {
BOOST_AUTO_TEST_SUITE(run_charts)

namespace {

using Numbers = std::vector<double>;

// A run whose k-th evaluation, after 10 k steps, has the accuracy `first` + 0.1 k.
results::ResultFile run_with(double first, std::int64_t evaluations, double seconds_a_step) {
  results::ResultFile file;
  file.summary.status = results::Status::kComplete;
  for (std::int64_t k = 0; k < evaluations; ++k) {
    results::EvaluationRow row;
    row.step = 10 * k;
    row.epoch = static_cast<double>(k);
    row.simulated_time = seconds_a_step * static_cast<double>(row.step);
    row.test_accuracy = first + 0.1 * static_cast<double>(k);
    row.bytes_sent = 1'000'000'000 * k;
    file.evaluations.push_back(row);
  }
  return file;
}

void check(const Numbers& found, const Numbers& expected) {
  BOOST_TEST_REQUIRE(found.size() == expected.size());
  for (std::size_t i = 0; i < found.size(); ++i)
    BOOST_TEST(std::abs(found[i] - expected[i]) < 1e-12);  // roundings of numbers up to 100
}

const std::vector<Quantity> kAccuracy = {parse_quantity("test_accuracy")};

BOOST_AUTO_TEST_CASE(seeds_are_averaged_after_equal_steps_and_keep_their_last_values) {
  const results::ResultFile a = run_with(0.1, 4, 1), b = run_with(0.3, 3, 2);
  const RunChart made = chart_of({{&a, "ring"}, {&b, "ring"}},
                                 {.values = kAccuracy, .against = Progress{"simulated_time"}});
  const Curve& curve = made.chart.at(0, 0).front();
  check(curve.x, {0, 15, 30, 35});
  check(curve.y, {20, 30, 40, 45});
  check(curve.low, {10, 20, 30, 40});
  check(curve.high, {30, 40, 50, 50});
  BOOST_TEST_REQUIRE(made.notes.size() == 1);
  BOOST_TEST(made.notes.front().ends_with("the mean of their ends (ring)"));
  BOOST_TEST(made.chart.x.label == "simulated time [s]");
  BOOST_TEST(made.chart.y.front().label == "test accuracy [%]");
}

BOOST_AUTO_TEST_CASE(a_curve_continues_without_a_seed_that_has_diverged_or_has_no_rows) {
  const results::ResultFile a = run_with(0.1, 4, 1), empty = run_with(0, 0, 1);
  results::ResultFile b = run_with(0.3, 2, 1);
  b.summary.status = results::Status::kDiverged;
  const RunChart made = chart_of({{&empty, ""}, {&b, ""}, {&a, ""}}, {.values = kAccuracy});
  check(made.chart.at(0, 0).front().x, {0, 1, 2, 3});
  check(made.chart.at(0, 0).front().y, {20, 30, 30, 40});
  BOOST_TEST_REQUIRE(made.notes.size() == 1);
  BOOST_TEST(made.notes.front().ends_with("average fewer runs"));
}

BOOST_AUTO_TEST_CASE(an_end_between_the_evaluations_of_another_seed_counts) {
  const results::ResultFile a = run_with(0.1, 3, 1);
  results::ResultFile b = run_with(0.3, 3, 1);
  b.evaluations.back().step = 14;
  const RunChart made =
      chart_of({{&a, ""}, {&b, ""}}, {.values = kAccuracy, .against = Progress{"step"}});
  check(made.chart.at(0, 0).front().x, {0, 10, 17});
  check(made.chart.at(0, 0).front().y, {20, 30, 40});
}

BOOST_AUTO_TEST_CASE(only_a_missing_value_at_the_end_cuts_a_curve_and_gets_a_note) {
  const results::ResultFile a = run_with(0.1, 4, 1);
  for (const std::size_t missing : {1U, 3U}) {
    results::ResultFile b = a;
    b.evaluations[missing].test_accuracy = results::kNone;
    const RunChart made = chart_of({{&a, ""}, {&b, ""}}, {.values = kAccuracy});
    BOOST_TEST(made.chart.at(0, 0).front().x.size() == 3);
    BOOST_TEST(made.notes.size() == (missing == 3 ? 1 : 0));
  }
}

BOOST_AUTO_TEST_CASE(a_long_curve_is_thinned_out_to_means) {
  const results::ResultFile a = run_with(0, 1000, 1);
  const RunChart made = chart_of({{&a, "a"}}, {.values = kAccuracy});
  const Curve& curve = made.chart.at(0, 0).front();
  BOOST_TEST(made.rows_a_point == 3);
  BOOST_TEST(curve.x.size() == 334);
  BOOST_TEST(curve.x[1] == 4);
  BOOST_TEST(std::abs(curve.y[1] - 40) < 1e-10);  // a few roundings of numbers up to 10,000
  BOOST_TEST(curve.x.back() == 999);              // the last row alone
  BOOST_TEST(curve.low.empty());
}

BOOST_AUTO_TEST_CASE(a_key_is_an_axis_of_numbers_or_of_names) {
  const results::ResultFile a = run_with(0.1, 2, 1), b = run_with(0.3, 2, 1);
  const ChartRequest request{.values = kAccuracy, .against = KeyAxis{"topology.nodes"}};
  const Chart numbers = chart_of({{&a, "", "", "16"}, {&b, "", "", "8"}}, request).chart;
  check(numbers.at(0, 0).front().x, {8, 16});
  check(numbers.at(0, 0).front().y, {40, 20});
  const Chart names = chart_of({{&a, "", "", "ring"}, {&b, "", "", "8"}}, request).chart;
  BOOST_TEST(names.x.names == std::vector<std::string>({"ring", "8"}),
             boost::test_tools::per_element());
  check(names.at(0, 0).front().y, {20, 40});
}

BOOST_AUTO_TEST_CASE(a_number_of_each_run_is_an_axis_of_points) {
  const results::ResultFile a = run_with(0.1, 3, 1), b = run_with(0.3, 3, 2);
  const Chart chart = chart_of({{&a, ""}, {&b, ""}},
                               {.values = kAccuracy,
                                .against = parse_quantity("simulated_time@test_accuracy>=25%")})
                          .chart;
  check(chart.at(0, 0).front().x, {20, 0});
  check(chart.at(0, 0).front().y, {30, 50});
  BOOST_TEST(!chart.lines);
  BOOST_TEST(chart.x.label == "simulated time [s] until test accuracy ≥ 25 %");
}

BOOST_AUTO_TEST_CASE(seeds_of_a_configuration_are_one_point_with_error_bars) {
  const results::ResultFile a = run_with(0.1, 2, 3), b = run_with(0.3, 2, 5), c = run_with(0, 2, 1);
  const auto seed = [](const results::ResultFile& file, const char* config) {
    return ChartRun{.file = &file, .label = "", .config = config};
  };
  const Chart chart = chart_of({seed(a, "slow"), seed(c, "fast"), seed(b, "slow")},
                               {.values = kAccuracy, .against = parse_quantity("simulated_time")})
                          .chart;
  const Curve& curve = chart.at(0, 0).front();
  check(curve.x, {10, 40});
  check(curve.left, {10, 30});
  check(curve.right, {10, 50});
  check(curve.y, {10, 30});
  check(curve.low, {10, 20});
  check(curve.high, {10, 40});
  BOOST_TEST((chart.lines && chart.error_bars));
}

BOOST_AUTO_TEST_CASE(long_texts_are_wrapped_or_rotated_instead_of_shrunk) {
  const std::string text = "a very long label of which no single line can ever hold all the words";
  Chart chart{.x = {text}, .y = {{text}}, .columns = {text, text, text}, .labels = {text + text}};
  for (int k = 0; k < 40; ++k) chart.x.names.push_back("category number " + std::to_string(k));
  chart.curves.assign(3, {{.label = text + text, .x = {0, 39}, .y = {1, 2}}});
  const std::string svg = draw(chart), mark = "font-size=\"";
  for (std::size_t at = 0; (at = svg.find(mark, at)) != std::string::npos; ++at)
    BOOST_TEST(std::stod(svg.substr(at + mark.size(), 6)) >= 5);
  BOOST_TEST(omitted_labels(chart).size() == 1);
  BOOST_TEST(
      wrapped("aa bb cccccccc", 10, 33) == std::vector<std::string>({"aa bb", "cccccc", "cc"}),
      boost::test_tools::per_element());
}

BOOST_AUTO_TEST_CASE(what_is_not_there_is_an_error_and_what_is_not_positive_is_told) {
  const results::ResultFile a = run_with(0, 3, 1);
  BOOST_CHECK_THROW(chart_of({{&a, ""}}, {.values = {parse_quantity("test_bleu")}}),
                    base::InputError);
  const RunChart made = chart_of({{&a, ""}}, {.values = kAccuracy, .log_x = true, .log_y = true});
  BOOST_TEST(made.left_out.size() == 1);
  BOOST_TEST(!made.chart.y.front().logarithmic);  // percentages never are
  check(made.chart.at(0, 0).front().x, {1, 2});
}

BOOST_AUTO_TEST_CASE(a_number_of_a_whole_run_is_no_curve_and_incomplete_runs_have_none) {
  results::ResultFile a = run_with(0.1, 3, 1);
  const std::vector<Quantity> goal = {parse_quantity("simulated_time@test_accuracy>=25%")};
  BOOST_CHECK_THROW(chart_of({{&a, ""}}, {.values = goal}), base::InputError);
  const ChartRequest by_key{.values = goal, .against = KeyAxis{"topology.nodes"}};
  check(chart_of({{&a, "", "", "8"}}, by_key).chart.at(0, 0).front().y, {20});
  const results::ResultFile low = run_with(0, 2, 1);  // never comes there
  const RunChart two = chart_of({{&a, "", "", "8"}, {&low, "", "", "8"}}, by_key);
  check(two.chart.at(0, 0).front().y, {20});
  BOOST_TEST(two.without == 1);
  a.summary.status = results::Status::kDiverged;
  BOOST_CHECK_THROW(chart_of({{&a, "", "", "8"}}, by_key), base::InputError);
}

BOOST_AUTO_TEST_CASE(panels_share_colours_and_the_figure_is_the_same_text_each_time) {
  const results::ResultFile a = run_with(0.1, 3, 1), b = run_with(0.3, 3, 2);
  const Chart chart =
      chart_of({{&a, "ring & star", "left"}, {&b, "<b>", "right"}}, {.values = kAccuracy}).chart;
  const std::string svg = draw(chart);
  BOOST_TEST(svg == draw(chart));
  BOOST_TEST(svg.find("ring &amp; star") != std::string::npos);
  BOOST_TEST(svg.find("<b>") == std::string::npos);
  BOOST_TEST(svg.find("nan") == std::string::npos);
}

}  // namespace

BOOST_AUTO_TEST_SUITE_END()
}  // namespace consim::analysis
