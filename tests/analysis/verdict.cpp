// Verdicts on paired differences, and the faults of a baseline.
#include "analysis/verdict.h"

#include <algorithm>
#include <boost/test/unit_test.hpp>
#include <cmath>
#include <random>

#include "analysis/training_faults.h"

namespace consim::analysis {
BOOST_AUTO_TEST_SUITE(verdicts)

namespace {

using Rows = std::vector<std::vector<double>>;

// Returns three seeds of a phase. Each run has the arm's effect, its seed's level, and an error
// with the arm's standard deviation; that of the baseline is 1.
Rows phase_of(unsigned set, const std::vector<double>& effects, double first_deviation = 1) {
  std::mt19937_64 generator(set);
  std::normal_distribution<double> normal;
  Rows differences(effects.size());
  for (int seed = 0; seed < 3; ++seed) {
    const double level = 10 * normal(generator), baseline = level + normal(generator);
    for (std::size_t a = 0; a < effects.size(); ++a)
      differences[a].push_back(level + effects[a] +
                               (a == 0 ? first_deviation : 1) * normal(generator) - baseline);
  }
  return differences;
}

int count_of_1000(const auto& holds) {
  int count = 0;
  for (unsigned set = 0; set < 1000; ++set) count += holds(set) ? 1 : 0;
  return count;
}

// Two-sided 5 % points of scipy.stats.multivariate_t, to two decimals, and of Student's t for one
// arm.
BOOST_AUTO_TEST_CASE(critical_values_are_those_of_scipy) {
  struct Entry {
    std::size_t arms;
    double degrees, value;
  };
  for (const Entry& one :
       {Entry{2, 5, 3.03}, {4, 8, 3.02}, {3, 10, 2.76}, {5, 20, 2.73}, {9, 60, 2.77}})
    BOOST_TEST(std::abs(dunnett_critical_value(one.arms, one.degrees) - one.value) < 0.006);
  for (const Entry& one : {Entry{1, 1, 12.706205}, {1, 2, 4.302653}, {1, 30, 2.042272}})
    BOOST_TEST(std::abs(dunnett_critical_value(one.arms, one.degrees) / one.value - 1) < 1e-5);
}

// By hand: the deviations from the arms' means are (−1, 0, 1) and (0, 0, 0). With the baseline's
// zeros, the residuals' squares sum to 2 − 2/3, so 2 s² = 2 · (4/3) / 4. Only one arm varies, which
// leaves 2 degrees of freedom.
BOOST_AUTO_TEST_CASE(an_arm_has_the_pooled_variance_unless_its_own_is_larger) {
  const std::vector<Effect> effects = paired_effects({{1, 2, 3}, {5, 5, 5}});
  constexpr double kRounding = 1e-12;
  BOOST_TEST(effects[0].mean == 2);
  BOOST_TEST(std::abs(effects[0].deviation - 1) < kRounding);
  BOOST_TEST(std::abs(effects[1].deviation - std::sqrt(2.0 / 3)) < kRounding);
  BOOST_TEST(std::abs(effects[0].margin - dunnett_critical_value(2, 2) / std::sqrt(3)) < kRounding);
}

// The bounds of 70 are 2.9 standard deviations above the 50 that a level of 5 % allows.
BOOST_AUTO_TEST_CASE(without_an_effect_few_phases_have_a_harmful_or_helpful_arm) {
  const auto is_found = [](const Effect& effect) {
    const Verdict verdict = verdict_of(effect, 1e-9);  // the tolerance that hides the least
    return verdict == Verdict::kHarmful || verdict == Verdict::kHelpful;
  };
  const auto false_alarms = [&](double deviation) {
    return count_of_1000([&](unsigned set) {
      return std::ranges::any_of(paired_effects(phase_of(set, {0, 0, 0, 0}, deviation)), is_found);
    });
  };
  const int equal = false_alarms(1), unequal = false_alarms(10);
  BOOST_TEST_MESSAGE("false alarms: " << equal << ", with one noisier arm: " << unequal);
  BOOST_TEST(equal <= 70);
  BOOST_TEST(unequal <= 70);
}

BOOST_AUTO_TEST_CASE(an_effect_of_five_standard_deviations_is_found_in_nine_of_ten) {
  for (const double sign : {-1.0, 1.0}) {
    const int found = count_of_1000([&](unsigned set) {
      return verdict_of(paired_effects(phase_of(set, {5 * sign, 0, 0, 0})).front(), 1) ==
             (sign < 0 ? Verdict::kHarmful : Verdict::kHelpful);
    });
    BOOST_TEST_MESSAGE("found: " << found);
    BOOST_TEST(found >= 900);
  }
}

BOOST_AUTO_TEST_CASE(an_effect_just_beyond_the_tolerance_is_rarely_harmless) {
  for (const double tolerance : {3.0, 100.0}) {
    const double effect = -1.0001 * tolerance;
    const int missed = count_of_1000([&](unsigned set) {
      return std::ranges::any_of(
          paired_effects(phase_of(set, {effect, effect, effect, effect})),
          [&](const Effect& one) { return verdict_of(one, tolerance) == Verdict::kHarmless; });
    });
    BOOST_TEST_MESSAGE("called harmless: " << missed);
    BOOST_TEST(missed <= 70);
  }
}

BOOST_AUTO_TEST_CASE(the_verdict_follows_from_the_interval) {
  const auto verdict = [](double mean, double margin) { return verdict_of({mean, margin}, 1); };
  BOOST_TEST((verdict(-0.5, 0.4) == Verdict::kHarmless));
  BOOST_TEST((verdict(0, 1.1) == Verdict::kUndecided));
  BOOST_TEST((verdict(-0.8, 0.4) == Verdict::kUndecided));
  BOOST_TEST((verdict(-1.2, 0.4) == Verdict::kHarmful));
  BOOST_TEST((verdict(-5, 6) == Verdict::kUndecided));
  BOOST_TEST((verdict(0.8, 0.4) == Verdict::kHelpful));
  BOOST_TEST((verdict(0.3, 0.1) == Verdict::kHarmless));
  BOOST_TEST((verdict(0.25, 1.25) == Verdict::kHarmless));  // a possible gain is no harm
  BOOST_TEST((verdict(5, 6) == Verdict::kHarmless));
  BOOST_TEST((verdict(5, 6.25) == Verdict::kUndecided));
  const Effect alone = paired_effects({{0.0}}).front();
  BOOST_TEST((verdict_of(alone, 1) == Verdict::kUndecided));
  BOOST_TEST(seeds_to_decide(alone, 1).value() == 3);
}

// The second arm's deviation is 0.1, and t(2) at 1 − 0.025/2 is 6.205.
BOOST_AUTO_TEST_CASE(a_steady_arm_is_harmless_beside_a_noisy_one) {
  const Effect steady = paired_effects({{-1, -5, -9}, {-0.1, 0, 0.1}}).back();
  BOOST_TEST(steady.margin > 1);
  BOOST_TEST((verdict_of(steady, 1) == Verdict::kHarmless));
  BOOST_TEST(std::abs(margin_of(steady, 1) - 6.205 * 0.1 / std::sqrt(3)) < 1e-4);
  BOOST_TEST(margin_of(steady, 0.3) == steady.margin);
  // The second interval only rules out harm. Finding gains with it too would add false alarms.
  const Effect better = paired_effects({{-1, -5, -9}, {1.9, 2, 2.1}}).back();
  BOOST_TEST((verdict_of(better, 1) == Verdict::kHarmless));
}

// With a mean of 0 and a deviation of 1, t / √n first falls below 1 at n = 7 (2.447 / 2.646).
BOOST_AUTO_TEST_CASE(the_advised_seeds_are_the_next_round_number_that_decides) {
  const Effect effect = paired_effects({{-1, 0, 1}}).front();
  BOOST_TEST(seeds_to_decide(effect, 1).value() == 8);
  BOOST_TEST(!seeds_to_decide(effect, 0.1).has_value());  // it would take 387
}

results::ResultFile with_losses(const auto& loss_at) {
  results::ResultFile file;
  for (int step = 1; step <= 200; ++step)
    file.steps.push_back({.step = step, .train_loss = loss_at(step)});
  return file;
}

BOOST_AUTO_TEST_CASE(a_spike_undoes_much_of_the_progress_and_noise_does_not) {
  const auto falling = [](int step) { return 2.3 * std::exp(-step / 20.0); };
  const auto noisy = [&](int step) { return falling(step) + (step % 50 == 0 ? 2 : 0); };
  const auto spiking = [&](int step) { return step > 100 && step <= 105 ? 4 : falling(step); };
  BOOST_TEST(!loss_spike(with_losses(falling)));
  BOOST_TEST(!loss_spike(with_losses(noisy)));
  const LossSpike spike = loss_spike(with_losses(spiking)).value();
  BOOST_TEST(spike.step == 105);
  BOOST_TEST(std::abs(spike.to - 4) < 1e-12);  // the rounding of a mean of five
}

BOOST_AUTO_TEST_CASE(chance_is_the_share_of_the_largest_class) {
  results::ResultFile file;
  file.evaluations = {{.step = 0, .train_loss = 1},
                      {.step = 9, .train_loss = 1, .train_accuracy = 0.9}};
  for (const double share : {0.0, 0.5, 0.9}) {
    file.summary.attributes.majority_share = share;
    BOOST_TEST(stays_at_chance(file) == (share == 0.9));
  }
  BOOST_TEST(makes_no_progress(file));
  file.evaluations.back().train_loss = 0.9;
  BOOST_TEST(!makes_no_progress(file));
}

}  // namespace

BOOST_AUTO_TEST_SUITE_END()
}  // namespace consim::analysis
