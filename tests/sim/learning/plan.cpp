
#include <boost/test/unit_test.hpp>

#include "sim/learning/schedules/learning_rate.h"
#include "sim/learning/schedules/plan.h"
#include "sim/learning/schedules/stop_when.h"

BOOST_AUTO_TEST_SUITE(plan)
namespace {

using consim::sim::LearningRate;
using consim::sim::Plan;
using consim::sim::RunLength;
using namespace consim;
using sim::Reached;
using sim::StopWhen;

BOOST_AUTO_TEST_CASE(warm_up_is_a_straight_line_and_decay_divides) {
  const LearningRate rate{.peak = 1.6,
                          .warmup_from = 0.1,
                          .warmup_epochs = 5,
                          .decay_at = {0.5, 0.75},
                          .decay_factor = 0.1,
                          .run = {.steps_per_epoch = 40, .steps = 4000}};
  for (std::int64_t t = 0; t < 200; ++t)
    BOOST_TEST(rate.at(t) == 0.1 + 1.5 * static_cast<double>(t) / 200,
               boost::test_tools::tolerance(1e-15));  // one rounding each
  BOOST_TEST(rate.at(0) == 0.1);
  BOOST_TEST(rate.at(200) == 1.6);
  BOOST_TEST(rate.at(1999) == 1.6);
  BOOST_TEST(rate.at(2000) == 1.6 * 0.1);
  BOOST_TEST(rate.at(2999) == 1.6 * 0.1);
  BOOST_TEST(rate.at(3000) == 1.6 * 0.1 * 0.1);
  BOOST_TEST(rate.at(1'000'000'000) == 1.6 * 0.1 * 0.1);
}

BOOST_AUTO_TEST_CASE(steps_of_warm_up_need_not_be_whole) {
  const LearningRate rate{.peak = 1.0, .warmup_from = 0.0, .warmup_epochs = 2.5};
  BOOST_TEST(rate.at(1) == 0.4);
  BOOST_TEST(rate.at(2) == 0.8);
  BOOST_TEST(rate.at(3) == 1.0);
}

// Of all percentages p and run lengths T, the first step t with 100 t >= p T, in whole numbers.
BOOST_AUTO_TEST_CASE(a_percentage_of_a_run_is_over_with_the_step_that_whole_numbers_give) {
  for (std::int64_t steps = 1; steps <= 1000; ++steps)
    for (std::int64_t percent = 0; percent <= 100; ++percent) {
      const std::int64_t exact = (percent * steps + 99) / 100;
      const std::int64_t found =
          RunLength{.steps = steps}.step_at(static_cast<double>(percent) / 100);
      if (found != exact) BOOST_TEST(found == exact, percent << " % of " << steps);
    }
  BOOST_TEST(RunLength{.steps = 4294967295}.step_at(0.5) == 2147483648);
  BOOST_TEST(RunLength{.steps = 9}.step_at(0.5) == 5);
}

// By the formulas, at their beginnings, middles and ends; the cosine of π/2 is rounded.
BOOST_AUTO_TEST_CASE(the_other_schedules_follow_their_formulas_after_the_warm_up) {
  LearningRate rate{.peak = 0.4,
                    .warmup_epochs = 1,
                    .schedule = consim::sim::Decay::kCosine,
                    .end = 0.1,
                    .run = {.steps_per_epoch = 100, .steps = 500}};
  BOOST_TEST(rate.at(50) == 0.2);
  BOOST_TEST(rate.at(100) == 0.4);
  BOOST_TEST(rate.at(300) == 0.25, boost::test_tools::tolerance(1e-15));
  BOOST_TEST(rate.at(500) == 0.1);
  BOOST_TEST(rate.at(900) == 0.1);
  rate.schedule = consim::sim::Decay::kInverseSqrt;
  BOOST_TEST(rate.at(50) == 0.2);
  BOOST_TEST(rate.at(100) == 0.4);
  BOOST_TEST(rate.at(400) == 0.2);
  BOOST_TEST(rate.at(10'000) == 0.4 / 10, boost::test_tools::tolerance(1e-15));
}

// All values are exact in binary.
BOOST_AUTO_TEST_CASE(the_linear_schedules_reach_their_end_with_the_run) {
  LearningRate rate{.peak = 1.25,
                    .schedule = consim::sim::Decay::kLinear,
                    .end = 0.25,
                    .run = {.steps = 80},
                    .warmup_steps = 16};
  BOOST_TEST(rate.at(8) == 0.625);
  BOOST_TEST(rate.at(16) == 1.25);
  BOOST_TEST(rate.at(48) == 0.75);
  BOOST_TEST(rate.at(99) == 0.25);
  rate.schedule = consim::sim::Decay::kWarmupStableDecay;
  rate.decay_fraction = 0.25;
  BOOST_TEST(rate.at(8) == 0.625);
  BOOST_TEST(rate.at(60) == 1.25);
  BOOST_TEST(rate.at(75) == 0.5);
  BOOST_TEST(rate.at(80) == 0.25);
}

BOOST_AUTO_TEST_CASE(without_warm_up_and_decay_the_rate_is_the_peak) {
  BOOST_TEST(LearningRate{.peak = 0.3}.at(0) == 0.3);
  BOOST_TEST(LearningRate{.peak = 0.3}.at(1 << 30) == 0.3);
}

BOOST_AUTO_TEST_CASE(the_last_step_is_recorded_and_evaluated_whatever_the_plan) {
  const Plan plan{.steps = 405, .record_every = 10, .evaluate_every = 40};
  int recorded = 0, evaluated = 0;
  for (std::int64_t t = 0; t < plan.steps; ++t) {
    recorded += plan.recorded(t) ? 1 : 0;
    evaluated += plan.evaluated(t) ? 1 : 0;
    BOOST_TEST(plan.recorded(t) == (t % 10 == 9 || t == 404));
    BOOST_TEST(plan.evaluated(t) == (t % 40 == 39 || t == 404));
  }
  BOOST_TEST(recorded == 41);
  BOOST_TEST(evaluated == 11);
  BOOST_TEST(!(Plan{.steps = 10, .evaluate_every = 0}.evaluated(4)));
  BOOST_TEST((Plan{.steps = 10, .evaluate_every = 0}.evaluated(9)));
}

// What ends a run early, in the words that the result file has.

BOOST_AUTO_TEST_CASE(each_condition_is_met_at_its_value_and_not_before) {
  const Reached now{.test_accuracy = 0.5,
                    .test_loss = 1.5,
                    .train_loss = 1.25,
                    .simulated_time = base::kStart + std::chrono::seconds(3),
                    .bytes_sent = 1000};
  BOOST_TEST(StopWhen{}.reached(now) == "");
  BOOST_TEST(StopWhen{.test_accuracy = 0.5}.reached(now) == "test_accuracy is 0.5");
  BOOST_TEST(StopWhen{.test_accuracy = 0.51}.reached(now) == "");
  BOOST_TEST(StopWhen{.test_loss = 1.5}.reached(now) == "test_loss is 1.5");
  BOOST_TEST(StopWhen{.test_loss = 1.49}.reached(now) == "");
  BOOST_TEST(StopWhen{.train_loss = 1.25}.reached(now) == "train_loss is 1.25");
  BOOST_TEST(StopWhen{.train_loss = 1.24}.reached(now) == "");
  BOOST_TEST(StopWhen{.simulated_time = std::chrono::seconds(3)}.reached(now) ==
             "simulated_time is 3 s");
  BOOST_TEST(StopWhen{.simulated_time = std::chrono::seconds(4)}.reached(now) == "");
  BOOST_TEST(StopWhen{.bytes_sent = base::Bytes{1000}}.reached(now) == "bytes_sent is 1000");
  BOOST_TEST(StopWhen{.bytes_sent = base::Bytes{1001}}.reached(now) == "");
}

BOOST_AUTO_TEST_CASE(what_isnt_measured_is_never_reached) {
  BOOST_TEST(
      (StopWhen{.test_accuracy = 0.1, .test_loss = 1e9, .train_loss = 1e9}.reached({}) == ""));
}

}  // namespace
BOOST_AUTO_TEST_SUITE_END()
