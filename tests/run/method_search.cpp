// The search of a comparison, on tables of scores whose truth is known. Nothing is trained.
//
// In tolerances above the baseline's final score, a setting's true score after a share t of its run
// is
//
//   bias + 2 log₂(length / 160) − 0.7 |log₂(rate / best)|² − cost of its hyperparameters − tail(t)
//
// The tail falls to 0 at the end. Each run adds a normal error, and a smaller one in each
// evaluation.
#include <boost/test/unit_test.hpp>
#include <cmath>
#include <set>

#include "base/hash.h"
#include "base/random.h"
#include "run/compare/search.h"
#include "run/compare/tuner.h"

namespace consim::run {
BOOST_AUTO_TEST_SUITE(search_on_tables)

namespace {

constexpr std::int64_t kLength = 160;
constexpr double kTolerance = 0.01;

struct Truth {
  double bias = 0, best_rate = 0.1, period_cost = 0, best_momentum = 2, averaging = 0;
};

/// A baseline, and methods with five periods and five momenta.
class Table final : public Trials {
 public:
  Table(std::uint64_t number, std::size_t rivals, double noise) : number_(number), noise_(noise) {
    base::RandomStream random(number, base::Purpose::kLookahead);
    scenarios::Scenario scenario;
    scenario.optimizer.learning_rate.peak = 0.1;
    design.options.lengths = {0.6, 0.8, 1, 1.25, 1.6, 2, 2.8, 4};
    design.tolerance = {kTolerance};
    design.methods.push_back({"baseline", "", {{"", scenario}}});
    truths.push_back({.averaging = 8});
    const std::vector<std::string> five(5);
    for (std::size_t m = 0; m < rivals; ++m) {
      design.methods.push_back({"rival" + std::to_string(m),
                                "",
                                std::vector<Variant>(25, {"", scenario}),
                                {{"period", five, 2}, {"momentum", five, 2, true, false}}});
      truths.push_back({.bias = -1 + 1.5 * random.normal(),
                        .best_rate = 0.1 * std::exp2(random.normal()),
                        .period_cost = 0.15 * std::exp(random.normal()),
                        .best_momentum = 2 + random.normal(),
                        .averaging = 8});
    }
  }

  /// Returns the true difference to the baseline's final score, in tolerances.
  double gain(const Setting& setting, std::size_t evaluation) const {
    const Truth& truth = truth_of(setting);
    const double share = static_cast<double>(evaluation_steps(setting)[evaluation]) /
                         static_cast<double>(setting.length);
    const double momentum = setting.method->tuned.empty()
                                ? 2
                                : static_cast<double>(setting.method->candidate(setting.index, 1));
    return truth.bias + 2 * std::log2(static_cast<double>(setting.length) / kLength) -
           0.7 * std::pow(std::log2(setting.rate / truth.best_rate), 2) -
           truth.period_cost * period_of(setting) -
           0.5 * std::pow(momentum - truth.best_momentum, 2) - 12 * std::pow(1 - share, 3);
  }
  double seconds(const Setting& setting, std::int64_t steps) const {
    return static_cast<double>(steps) * (1 + truth_of(setting).averaging / period_of(setting));
  }
  /// Returns the least time at which any setting's true gain is at least this.
  double least_time(double least_gain) const {
    double least = INFINITY;
    for (const Method& method : design.methods)
      for (std::size_t index = 0; index < method.variants.size(); ++index)
        for (const std::int64_t length : design.lengths(this->length()))
          for (const double rate : design.rates_of(method)) {
            const Setting setting{&method, index, length, rate};
            const std::vector<std::int64_t> steps = evaluation_steps(setting);
            for (std::size_t i = steps.size(); i-- > 0 && gain(setting, i) >= least_gain;)
              least = std::min(least, seconds(setting, steps[i]));
          }
    return least;
  }

  GivenLength length() const override { return {kLength}; }
  Criterion criterion() const override { return {}; }
  double least_seconds(const Setting& setting) override { return seconds(setting, setting.length); }
  RunCost full_cost(const Setting& setting) override { return {least_seconds(setting)}; }
  bool stays_at_chance(const Setting&) override { return false; }
  std::vector<Series> scores(const std::vector<Setting>& settings, const Seeds& seeds) override {
    std::vector<Series> all;
    for (const Setting& setting : settings)
      for (const std::uint64_t seed : seeds) all.push_back(run(setting, seed));
    return all;
  }
  Measured measure(const Setting& setting, const Seeds& seeds) override {
    Measured measured{scores({setting}, seeds)};
    for (const std::int64_t steps : evaluation_steps(setting))
      measured.costs.push_back({seconds(setting, steps)});
    return measured;
  }

  ComparisonDesign design;
  std::vector<Truth> truths;
  std::set<std::pair<Setting, std::uint64_t>> trained;

 private:
  const Truth& truth_of(const Setting& setting) const {
    return truths[static_cast<std::size_t>(setting.method - design.methods.data())];
  }
  static double period_of(const Setting& setting) {
    return setting.method->tuned.empty()
               ? 1
               : std::exp2(1 + setting.method->candidate(setting.index, 0));
  }
  Series run(const Setting& setting, std::uint64_t seed) {
    trained.emplace(setting, seed);
    base::Hash64 hash;
    for (const double part :
         {static_cast<double>(number_), static_cast<double>(setting.method - design.methods.data()),
          static_cast<double>(setting.index), static_cast<double>(setting.length), setting.rate,
          static_cast<double>(seed)})
      hash.add(part);
    base::RandomStream random(hash.value(), base::Purpose::kLookahead);
    const double error = random.normal();
    Series values(evaluation_steps(setting).size());
    for (std::size_t i = 0; i < values.size(); ++i)
      values[i] = 0.8 + kTolerance * (gain(setting, i) + noise_ * (error + 0.3 * random.normal()));
    return values;
  }

  std::uint64_t number_;
  double noise_;
};

const MethodAnswer& row_of(const ComparisonAnswer& answer, const char* name) {
  return *std::ranges::find(answer.methods, name, [](auto& row) { return row.method().name; });
}

}  // namespace

// With up to 2,000 rows, the observed shares have standard errors of about 0.5 %.
BOOST_AUTO_TEST_CASE(at_most_one_claim_in_twenty_is_false) {
  for (const double noise : {0.2, 0.5, 1.0}) {
    double confirmed = 0, missed = 0, rows = 0, wrongly_confirmed = 0, wrongly_missed = 0,
           too_low = 0, too_high = 0;
    for (std::uint64_t number = 0; number < 400; ++number) {
      Table table(number, 4, noise);
      table.design.options.complete = number % 2 == 0;
      const ComparisonAnswer answer = search_methods(table.design, table);
      const double reference = table.gain(answer.reference.setting, answer.reference.stop);
      for (const MethodAnswer& row : answer.methods) {
        if (!row.measured) continue;
        const double truth = kTolerance * (table.gain(row.setting, row.stop) - reference);
        rows += 1;
        confirmed += row.is_confirmed();
        missed += row.status == MethodStatus::kMissed;
        wrongly_confirmed += row.is_confirmed() && truth < -kTolerance;
        wrongly_missed += row.status == MethodStatus::kMissed && truth >= -kTolerance;
        too_high += row.difference - row.margin > truth;
        too_low += row.difference + row.margin < truth;
      }
    }
    BOOST_TEST_MESSAGE("noise " << noise << ": " << wrongly_confirmed << " of " << confirmed
                                << " confirmed, " << wrongly_missed << " of " << missed
                                << " missed, bounds " << too_high << " and " << too_low << " of "
                                << rows);
    BOOST_TEST(std::min(confirmed, missed) > 50);
    BOOST_TEST(wrongly_confirmed <= 0.05 * confirmed);
    BOOST_TEST(wrongly_missed <= 0.05 * missed);
    BOOST_TEST(std::max(too_high, too_low) <= 0.05 * rows);
  }
}

// Seeds can confirm only a run that is some way above the target, so the oracle keeps that
// distance.
BOOST_AUTO_TEST_CASE(the_recommendation_is_close_to_the_best_of_all_settings) {
  for (const auto& [noise, least_gain] : {std::pair(0.0, -1.0), std::pair(0.3, -0.6)}) {
    std::vector<double> ratios;
    double runs = 0;
    for (std::uint64_t number = 0; number < 60; ++number) {
      Table table(number, 3, noise);
      ratios.push_back(search_methods(table.design, table).methods.front().cost.seconds /
                       table.least_time(least_gain));
      for (const auto& [setting, seed] : table.trained)
        runs += static_cast<double>(setting.length) / kLength / 60;
    }
    std::ranges::sort(ratios);
    BOOST_TEST_MESSAGE("noise " << noise << ": median " << ratios[30] << ", 90 % " << ratios[54]
                                << ", worst " << ratios.back() << ", runs " << runs);
    BOOST_TEST(ratios[30] <= 1.05);
    BOOST_TEST(ratios[54] <= (noise == 0 ? kTieFactor : 1.25));
  }
}

// 12 (1 − t)³ ≤ 1 from t = 0.563 on. Shorter runs lose more than their tails save.
BOOST_AUTO_TEST_CASE(the_baseline_stops_at_the_target_too) {
  Table table(0, 0, 0);
  table.design.options.lengths = {1};
  const MethodAnswer row = search_methods(table.design, table).methods.front();
  BOOST_TEST(row.steps() == 96);
  BOOST_TEST(row.cost.seconds == 96 * 9);
}

BOOST_AUTO_TEST_CASE(a_method_that_misses_says_by_how_much_and_a_slow_one_is_not_trained) {
  Table table(0, 2, 0.01);
  table.truths[1] = {.bias = -9, .averaging = 1};
  table.truths[2] = {.averaging = 1e4};
  const ComparisonAnswer answer = search_methods(table.design, table);
  const MethodAnswer &biased = row_of(answer, "rival0"), &slow = row_of(answer, "rival1");
  BOOST_TEST((biased.status == MethodStatus::kMissed));
  BOOST_TEST(std::abs(biased.difference / kTolerance - (-9 + 4)) < 0.05);  // five times the noise
  BOOST_TEST(biased.measured->values.size() == 3u);
  BOOST_TEST((slow.status == MethodStatus::kRuledOut));
  for (const auto& [setting, seed] : table.trained) BOOST_TEST(setting.method != &slow.method());
}

BOOST_AUTO_TEST_CASE(an_undecided_run_that_could_win_gets_more_seeds_and_is_then_not_shown) {
  int undecided = 0;
  for (std::uint64_t number = 0; number < 40; ++number) {
    Table table(number, 1, 0.5);
    table.design.options.lengths = {1};
    table.design.options.rates = {0.1};
    table.truths[1] = {.bias = -0.9, .averaging = 1};
    const MethodAnswer row = row_of(search_methods(table.design, table), "rival0");
    if (row.status != MethodStatus::kNotShown || row.difference < -kTolerance) continue;
    ++undecided;
    BOOST_TEST(row.measured->values.size() == 12u);
  }
  BOOST_TEST(undecided >= 5);
}

BOOST_AUTO_TEST_CASE(candidates_without_an_order_are_all_tried_and_a_budget_buys_steps) {
  Table table(0, 1, 0);
  table.truths[1] = {.period_cost = 0.12, .best_momentum = 4, .averaging = 8};
  table.design.methods[1].tuned[1] = {"momentum", std::vector<std::string>(5), 0, false, false};
  table.design.time = base::parse_duration("900 s");
  const MethodAnswer best = search_methods(table.design, table).methods.front();
  BOOST_TEST(best.method().candidate(best.setting.index, 1) == 4u);
  BOOST_TEST(best.method().candidate(best.setting.index, 0) ==
             2u);  // maximizes −2 log₂(1 + 8/H) − 0.12 H
  BOOST_TEST((best.cost.seconds <= 900 && best.cost.seconds >= 0.99 * 900));
}

// The longest runs with the periods 2, 4 and 8 take 3200, 1920 and 1280 s.
BOOST_AUTO_TEST_CASE(time_that_no_length_can_use_goes_to_shorter_periods) {
  Table table(0, 1, 0);
  const Bar bar;
  Tuner tuner(table.design, table, bar);
  const Method& rival = table.design.methods[1];
  const Setting start{&rival, rival.first_variant(), kLength, 0.1};
  for (const auto& [seconds, period] : {std::pair(1000, 2uz), {1900, 2}, {2000, 1}, {9000, 0}})
    BOOST_TEST(tuner.slowed(start, seconds).index == rival.with(start.index, 0, period));
  BOOST_TEST(table.trained.empty());
}

BOOST_AUTO_TEST_CASE(progress_only_rises_and_names_the_best_so_far) {
  Table table(1, 2, 0.3);
  std::vector<double> fractions;
  std::string last;
  search_methods(table.design, table, [&](double fraction, const std::string& state) {
    fractions.push_back(fraction);
    last = state;
  });
  BOOST_TEST(
      (std::ranges::is_sorted(fractions) && fractions.back() > 0.66 && fractions.back() < 1));
  BOOST_TEST(last.contains("best so far"));
}

BOOST_AUTO_TEST_SUITE_END()
}  // namespace consim::run
