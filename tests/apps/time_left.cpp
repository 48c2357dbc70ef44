// Estimates of the remaining time, from given observations.
#include "apps/terminal/time_left.h"

#include <boost/test/unit_test.hpp>

#include "apps/batch/work.h"

namespace consim::apps {
// All times and amounts are small integers or binary fractions, so the arithmetic is exact.
BOOST_AUTO_TEST_SUITE(time_left)

namespace {

/// A job that is observed once per second.
struct Job {
  RecentSpeed speed;
  RecentSpeed::Observation now;

  void work(int seconds, double per_second) {
    for (int i = 0; i < seconds; ++i) {
      now = {now.seconds + 1, now.done + per_second};
      speed.observe(now);
    }
  }
};

BOOST_AUTO_TEST_CASE(there_is_no_estimate_before_the_first_progress) {
  Job job;
  BOOST_TEST(!job.speed.seconds_for(1));
  job.work(2000, 0);
  BOOST_TEST(!job.speed.seconds_for(1));
  job.work(1, 1);
  BOOST_TEST(*job.speed.seconds_for(1) == 2001);
}

BOOST_AUTO_TEST_CASE(a_short_job_uses_its_mean_speed) {
  Job job;
  job.work(100, 1);
  job.work(100, 3);
  BOOST_TEST(*job.speed.seconds_for(1000) == 500);
}

BOOST_AUTO_TEST_CASE(a_slow_period_counts_for_fifteen_minutes) {
  Job job;
  job.work(7200, 0.25);
  job.work(450, 1.75);
  BOOST_TEST(*job.speed.seconds_for(700) == 700);  // half of the window at each speed
  job.work(450, 1.75);
  BOOST_TEST(*job.speed.seconds_for(700) == 400);
}

BOOST_AUTO_TEST_CASE(a_long_suspension_is_forgotten_after_a_minute) {
  Job job;
  job.work(600, 2);
  job.work(36000, 0);
  BOOST_TEST(*job.speed.seconds_for(1000) > 36000);
  job.work(61, 2);
  BOOST_TEST(*job.speed.seconds_for(1000) == 500);
}

BOOST_AUTO_TEST_CASE(steps_that_are_longer_than_the_window_count_in_full) {
  Job job;
  for (int step = 0; step < 5; ++step) {
    job.work(3599, 0);
    job.work(1, 1);
    BOOST_TEST(*job.speed.seconds_for(2) == 7200);
  }
}

BOOST_AUTO_TEST_CASE(frequent_observations_give_the_same_speed) {
  RecentSpeed speed;
  for (int i = 1; i <= 2000 * 64; ++i) speed.observe({i / 64.0, static_cast<double>(i)});
  BOOST_TEST(*speed.seconds_for(640) == 10);
}

BOOST_AUTO_TEST_CASE(a_restarted_job_forgets_its_first_attempt) {
  Job job;
  job.work(2000, 1);
  job.now = {};
  job.work(10, 4);
  BOOST_TEST(*job.speed.seconds_for(100) == 25);
}

BOOST_AUTO_TEST_CASE(steps_from_a_checkpoint_are_no_work) {
  const run::TrainedPart branch{.begin = 0.5, .end = 1};
  BOOST_TEST(work_of(branch, {}).left == 0.5);
  const Work started = work_of(branch, {.step = 640, .steps = 1024, .inherited = 512});
  BOOST_TEST(started.done == 0.125);
  BOOST_TEST(started.left == 0.375);
  // The branch checkpoint was lost, so the run has started from its first step.
  BOOST_TEST(work_of(branch, {.step = 128, .steps = 1024}).left == 0.875);
}

BOOST_AUTO_TEST_CASE(a_pilot_counts_up_to_its_last_phase) {
  const Work pilot = work_of({.begin = 0, .end = 0.5}, {.step = 128, .steps = 512});
  BOOST_TEST(pilot.done == 0.125);
  BOOST_TEST(pilot.left == 0.375);
}

}  // namespace

BOOST_AUTO_TEST_SUITE_END()
}  // namespace consim::apps
