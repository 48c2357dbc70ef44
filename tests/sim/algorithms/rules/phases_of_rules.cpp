// Each algorithm after each other one: what a phase leaves doesn't harm the next.
#include <boost/test/unit_test.hpp>

#include "sim/algorithms/list.h"
#include "tests/sim/algorithms/rule_run.h"

using namespace consim;
using Eigen::MatrixXd;

BOOST_AUTO_TEST_SUITE(phases_of_rules)

namespace {

constexpr double kRate = 0.01;
constexpr std::uint32_t kFirst = 60, kSecond = 80;

std::vector<sim::RuleConfig> all_rules() {
  std::vector<sim::RuleConfig> rules;
  [&]<class... Config>(std::type_identity<std::variant<Config...>>) {
    (rules.push_back(Config{}), ...);
  }(std::type_identity<sim::RuleConfig::Variant>());
  std::erase_if(rules, [](const sim::RuleConfig& rule) {  // it has no algorithm by default
    return std::holds_alternative<sim::FromLibrary::Config>(rule) ||
           std::holds_alternative<sim::GivenRule::Config>(rule) ||
           is_asynchronous(rule_of(rule)->mixing());  // these are alone in a run
  });
  return rules;
}

}  // namespace

// With such small steps no mean leaves the ball of the nodes' starts and minima, whatever momentum
// there is. Variables of another unit would throw x out of it: 1/η is 100.
BOOST_AUTO_TEST_CASE(no_algorithm_is_misled_by_what_another_one_leaves) {
  const topologies::MixingSequence path = tests::mixing_of("path:n=6,mixing=lazy_metropolis");
  const topologies::MixingSequence star = tests::mixing_of("star:n=6,mixing=lazy_metropolis");
  const models::Quadratic learner = tests::hills(6);
  const std::vector<sim::RuleConfig> rules = all_rules();
  for (const sim::RuleConfig& first : rules)
    for (const sim::RuleConfig& second : rules) {
      const auto make = [](const sim::RuleConfig& config) {
        return [config](sim::Variables& variables) { return make_rule(config, variables); };
      };
      tests::RuleRun run(learner, {path, make(first), kRate, kFirst},
                         {{star, make(second), kRate, kSecond}});
      const double ball = run.rows(sim::kModel).rowwise().norm().maxCoeff() +
                          tests::minima_of(learner).rowwise().norm().maxCoeff();
      run.train([&](std::uint32_t step) {
        const double farthest = run.rows(sim::kModel).rowwise().norm().maxCoeff();
        BOOST_TEST_REQUIRE(farthest < ball, rule_name(first)
                                                << " then " << rule_name(second) << ", step "
                                                << step << ": " << farthest);
      });
    }
}

BOOST_AUTO_TEST_SUITE_END()
