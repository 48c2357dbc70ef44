// Draws of compute times against their laws: distribution function, tails, mean and variance.
//
// All tolerances follow from the number of draws. Sums and counts may be 5 standard errors away,
// which happens to a correct generator with probability 6e-7 (central limit theorem); the seed is
// fixed, so what passes once passes always. Quantities without a finite standard error are left
// out: the mean needs a finite variance, the variance a finite fourth moment.
#include <rapidcheck.h>

#include <algorithm>
#include <boost/math/distributions/exponential.hpp>
#include <boost/math/distributions/lognormal.hpp>
#include <boost/math/distributions/pareto.hpp>
#include <boost/math/distributions/uniform.hpp>
#include <boost/math/special_functions/erf.hpp>
#include <boost/test/data/monomorphic.hpp>
#include <boost/test/data/test_case.hpp>
#include <boost/test/unit_test.hpp>
#include <cmath>
#include <cstdint>
#include <functional>
#include <limits>
#include <numbers>
#include <string>
#include <vector>

#include "base/random.h"
#include "sim/cluster/nodes/distribution.h"

namespace consim::sim {
BOOST_AUTO_TEST_SUITE(distribution)
namespace {

namespace data = boost::unit_test::data;
namespace math = boost::math;
using base::NodeId;

constexpr double kInfinite = std::numeric_limits<double>::infinity();
constexpr double kStandardErrors = 5;
constexpr base::NodeId kNodes = 1000;
constexpr std::uint32_t kSteps = 1000;
constexpr double kDraws = 1e6;

struct Law {
  std::string name = {};
  Distribution kind = Constant{};
  double mean = 0;
  double variance = kInfinite;
  double kurtosis = kInfinite;                  // fourth central moment over the variance's square
  std::function<double(double)> below = {};     // P(X <= x)
  std::function<double(double)> quantile = {};  // of P(X <= x)
  std::function<double(double)> exceeded = {};  // the x with P(X > x) = p
};

template <class Known>
Law with(const Known& known, Law law) {
  law.below = [known](double x) { return math::cdf(known, x); };
  law.quantile = [known](double p) { return math::quantile(known, p); };
  law.exceeded = [known](double p) { return math::quantile(math::complement(known, p)); };
  return law;
}

Law lognormal(double sigma) {
  const double w = std::exp(sigma * sigma);
  return with(math::lognormal(0, sigma), {.name = "lognormal " + std::to_string(sigma),
                                          .kind = LogNormal{sigma},
                                          .mean = std::sqrt(w),
                                          .variance = (w - 1) * w,
                                          .kurtosis = ((w + 2) * w + 3) * w * w - 3});
}

Law exponential() {
  return with(
      math::exponential(1),
      {.name = "exponential", .kind = Exponential{}, .mean = 1, .variance = 1, .kurtosis = 9});
}

Law shifted(double shift) {
  Law law = exponential();
  law.name = "shifted exponential " + std::to_string(shift);
  law.kind = ShiftedExponential{shift};
  law.variance = (1 - shift) * (1 - shift);
  const auto moved = [shift](const std::function<double(double)>& quantile) {
    return [=](double p) { return shift + (1 - shift) * quantile(p); };
  };
  law.below = [shift](double x) {
    return x > shift ? -std::expm1(-(x - shift) / (1 - shift)) : 0.0;
  };
  law.quantile = moved(law.quantile);
  law.exceeded = moved(law.exceeded);
  return law;
}

Law pareto(double a) {
  Law law{.name = "pareto " + std::to_string(a), .kind = Pareto{a}, .mean = a / (a - 1)};
  if (a > 2) law.variance = a / ((a - 1) * (a - 1) * (a - 2));
  if (a > 4) law.kurtosis = 3 * (a - 2) * (3 * a * a + a + 2) / (a * (a - 3) * (a - 4));
  return with(math::pareto(1, a), law);
}

Law uniform(double low, double high) {
  return with(math::uniform(low, high), {.name = "uniform " + std::to_string(low),
                                         .kind = Uniform{low, high},
                                         .mean = (low + high) / 2,
                                         .variance = (high - low) * (high - low) / 12,
                                         .kurtosis = 9.0 / 5});
}

const std::vector<Law> kLaws = {
    lognormal(0.05), lognormal(0.5),   lognormal(2),         exponential(), shifted(0),
    shifted(0.75),   pareto(1.1),      pareto(1.5),          pareto(2.5),   pareto(9),
    pareto(1000.0),  uniform(0.25, 4), uniform(0.999, 1.001)};

std::vector<double> sample(const Law& law) {
  std::vector<double> draws;
  draws.reserve(static_cast<std::size_t>(kDraws));
  for (base::NodeId node = 0; node < kNodes; ++node)
    for (std::uint32_t step = 0; step < kSteps; ++step)
      draws.push_back(draw(law.kind, 20260101, node, step));
  return draws;
}

template <class Value>
double mean_of(const std::vector<double>& draws, Value value) {
  double sum = 0;
  for (const double x : draws) sum += value(x);
  return sum / static_cast<double>(draws.size());
}

void check_near(double found, double expected, double standard_error) {
  BOOST_TEST(std::abs(found - expected) <= kStandardErrors * standard_error,
             found << " is " << (found - expected) / standard_error << " standard errors from "
                   << expected);
}

const auto kEachLaw = data::xrange(kLaws.size());

BOOST_AUTO_TEST_CASE(a_transient_slowdown_has_one_of_two_values) {
  const std::vector<double> draws = sample({.kind = Transient{0.03, 6}});
  const auto slow = static_cast<double>(std::ranges::count(draws, 6.0));
  BOOST_TEST(slow + static_cast<double>(std::ranges::count(draws, 1.0)) == kDraws);
  check_near(slow / kDraws, 0.03, std::sqrt(0.03 * 0.97 / kDraws));
}

// Kolmogorov: P(√n · D > x) → 2 exp(−2x²), 1e-6 at this limit.
BOOST_DATA_TEST_CASE(draws_follow_their_distribution_function, kEachLaw, index) {
  const Law& law = kLaws[index];
  std::vector<double> draws = sample(law);
  std::sort(draws.begin(), draws.end());
  double distance = 0;
  for (std::size_t i = 0; i < draws.size(); ++i) {
    const double p = law.below(draws[i]);
    const double rank = static_cast<double>(i) / kDraws;
    distance = std::max({distance, p - rank, rank + 1 / kDraws - p});
  }
  BOOST_TEST(distance * std::sqrt(kDraws) < std::sqrt(std::log(2e6) / 2), law.name);
}

// The draws beyond a quantile are a binomial count of at least 100 expected.
BOOST_DATA_TEST_CASE(tails_are_as_heavy_as_the_law_says, kEachLaw, index) {
  const Law& law = kLaws[index];
  const auto draws = sample(law);
  for (const double p : {1e-4, 1e-3, 1e-2, 0.1}) {
    const double low = law.quantile(p);
    const double high = law.exceeded(p);
    const double standard_error = std::sqrt(p * (1 - p) / kDraws);
    BOOST_TEST_CONTEXT(law.name << ", tail " << p) {
      check_near(mean_of(draws, [&](double x) { return x <= low; }), p, standard_error);
      check_near(mean_of(draws, [&](double x) { return x > high; }), p, standard_error);
    }
  }
}

BOOST_DATA_TEST_CASE(the_mean_is_that_of_the_law, kEachLaw, index) {
  const Law& law = kLaws[index];
  if (!std::isfinite(law.variance)) return;
  BOOST_TEST_CONTEXT(law.name)
  check_near(mean_of(sample(law), [](double x) { return x; }), law.mean,
             std::sqrt(law.variance / kDraws));
}

// Var((x − mean)²) = (kurtosis − 1) · variance²; beyond a kurtosis of 1e4 that is a tenth of the
// variance, and the logarithms below say more.
BOOST_DATA_TEST_CASE(the_variance_is_that_of_the_law, kEachLaw, index) {
  const Law& law = kLaws[index];
  if (!(law.kurtosis < 1e4)) return;
  const auto square = [&](double x) { return (x - law.mean) * (x - law.mean); };
  BOOST_TEST_CONTEXT(law.name)
  check_near(mean_of(sample(law), square), law.variance,
             law.variance * std::sqrt((law.kurtosis - 1) / kDraws));
}

// The logarithm of a Pareto draw is exponential with mean 1/shape, so it has all moments where the
// draw has none; the logarithm of a log-normal draw is normal.
BOOST_DATA_TEST_CASE(the_logarithms_of_heavy_draws_have_their_moments,
                     data::make({1.0001, 1.1, 1.5, 3.0}), shape) {
  const auto draws = sample(Law{.kind = Pareto{shape}});
  const auto scaled = [&](double x) { return shape * std::log(x); };
  const auto square = [&](double x) { return std::pow(scaled(x) - 1, 2); };
  check_near(mean_of(draws, scaled), 1, 1 / std::sqrt(kDraws));
  check_near(mean_of(draws, square), 1, std::sqrt(8 / kDraws));
}

BOOST_DATA_TEST_CASE(the_logarithms_of_log_normal_draws_have_normal_moments,
                     data::make({1e-3, 0.3, 2.0}), sigma) {
  const auto draws = sample(Law{.kind = LogNormal{sigma}});
  constexpr double kMoments[] = {1, 0, 1, 0, 3, 0, 15, 0, 105};
  for (int k = 1; k <= 4; ++k)
    check_near(mean_of(draws, [&](double x) { return std::pow(std::log(x) / sigma, k); }),
               kMoments[k], std::sqrt((kMoments[2 * k] - kMoments[k] * kMoments[k]) / kDraws));
}

// The median of a log-normal factor, the minimum of a Pareto factor and both ends of a uniform one
// are what scenarios state as the nominal time.
BOOST_AUTO_TEST_CASE(draws_stay_within_the_support_of_their_law) {
  for (const Law& law : kLaws) {
    const auto draws = sample(law);
    const auto [least, most] = std::minmax_element(draws.begin(), draws.end());
    BOOST_TEST_CONTEXT(law.name) {
      BOOST_TEST(*least > 0);
      BOOST_TEST(law.below(*least) >= 0);
      BOOST_TEST(*least >= law.quantile(0));
      BOOST_TEST(std::isfinite(*most));
      if (const auto* flat = std::get_if<Uniform>(&law.kind)) BOOST_TEST(*most <= flat->high);
    }
  }
}

// A draw is a function of (seed, node, step) alone, and draws at different places are independent.

struct Place {
  std::uint64_t seed = 0;
  NodeId node = 0;
  std::uint32_t step = 0;
};

double draw_at(const Distribution& kind, const Place& place) {
  return draw(kind, place.seed, place.node, place.step);
}

std::uint64_t first_word(const Place& place) {
  const base::DrawPlace where{static_cast<std::uint64_t>(place.node), place.step};
  return base::RandomStream(place.seed, base::Purpose::kComputeTime, where).bits64();
}

// The quantile of each law at the uniform number that the first 64 random bits of the place spell.
struct Inverse {
  std::uint64_t word = 0;
  long double uniform() const { return static_cast<long double>(word >> 11) * 0x1p-53L; }

  long double operator()(Constant) const { return 1; }
  long double operator()(LogNormal law) const {
    const long double middle = (static_cast<long double>(word >> 12) + 0.5L) * 0x1p-52L;
    const long double z =
        word >> 63 ? std::numbers::sqrt2_v<long double> * boost::math::erfc_inv(2 * (1 - middle))
                   : -std::numbers::sqrt2_v<long double> * boost::math::erfc_inv(2 * middle);
    return std::exp(law.sigma * z);
  }
  long double operator()(Exponential) const { return -std::log1p(-uniform()); }
  long double operator()(ShiftedExponential law) const {
    return law.shift - (1 - static_cast<long double>(law.shift)) * std::log1p(-uniform());
  }
  long double operator()(Pareto law) const { return std::exp(-std::log1p(-uniform()) / law.shape); }
  long double operator()(Uniform law) const {
    return law.low + (static_cast<long double>(law.high) - law.low) * uniform();
  }
  long double operator()(Transient law) const {
    return uniform() < static_cast<long double>(law.probability) ? law.factor : 1;
  }
};

Distribution any_distribution() {
  const double unit = *rc::gen::inRange(0, 1001) / 1000.0;
  switch (*rc::gen::inRange(0, 6)) {
    case 0:
      return LogNormal{2 * unit};
    case 1:
      return Exponential{};
    case 2:
      return ShiftedExponential{unit};
    case 3:
      return Pareto{1.0001 + 10 * unit};
    case 4:
      return Uniform{0.5, 0.5 + unit};
    default:
      return Constant{};
  }
}

Place any_place() {
  return {*rc::gen::arbitrary<std::uint64_t>(), *rc::gen::inRange<NodeId>(0, 1 << 30),
          *rc::gen::arbitrary<std::uint32_t>()};
}

// z is good to 1e-15 and the factor's exponent at most 2·8.3, so 1e-13 leaves room for the rest.
BOOST_AUTO_TEST_CASE(a_draw_is_the_quantile_of_the_first_random_number_of_its_place) {
  BOOST_TEST(rc::check([] {
    const Distribution kind = any_distribution();
    const Place place = any_place();
    const long double expected = std::visit(Inverse{first_word(place)}, kind);
    RC_ASSERT(std::abs(draw_at(kind, place) - expected) <= 1e-13L * expected);
  }));
}

// These two numbers of seed 1 are the most extreme of 4e8: 1 − u = 5.6e-10 and u = 1.9e-9.
BOOST_AUTO_TEST_CASE(extreme_draws_are_the_extreme_quantiles) {
  for (const Place& place : {Place{1, 0, 297'772'857}, Place{1, 0, 156'419'341}})
    for (const Distribution& kind :
         {Distribution{LogNormal{2}}, Distribution{Exponential{}}, Distribution{Pareto{1.0001}},
          Distribution{Pareto{1e6}}, Distribution{ShiftedExponential{0.1}},
          Distribution{Uniform{1e-3, 1e3}}}) {
      const long double expected = std::visit(Inverse{first_word(place)}, kind);
      const double factor = draw_at(kind, place);
      BOOST_TEST(factor > 0);
      BOOST_TEST(std::abs(factor - expected) <= 1e-13L * expected,
                 "kind " << kind.index() << ": " << factor);
    }
  BOOST_TEST(draw_at(Pareto{1.0001}, {1, 0, 297'772'857}) > 1e9);
  BOOST_TEST(draw_at(Exponential{}, {1, 0, 297'772'857}) > 20);
}

BOOST_AUTO_TEST_CASE(a_draw_does_not_depend_on_other_draws) {
  BOOST_TEST(rc::check([] {
    const Distribution kind = any_distribution();
    const Place place = any_place();
    const double first = draw_at(kind, place);
    for (int i = *rc::gen::inRange(1, 10); i > 0; --i) draw_at(any_distribution(), any_place());
    RC_ASSERT(draw_at(kind, place) == first);
  }));
}

BOOST_AUTO_TEST_CASE(laws_without_spread_give_their_only_value) {
  BOOST_TEST(rc::check([] {
    const Place place = any_place();
    RC_ASSERT(draw_at(Constant{}, place) == 1.0);
    RC_ASSERT(draw_at(LogNormal{0}, place) == 1.0);
    RC_ASSERT(draw_at(ShiftedExponential{1}, place) == 1.0);
    RC_ASSERT(draw_at(Uniform{0.7, 0.7}, place) == 0.7);
  }));
}

// A standard normal number at each place of a square of nodes and steps.
constexpr std::uint32_t kSide = 700;
constexpr double kSquare = double{kSide} * kSide;

double normal_at(const Place& place) { return std::log(draw_at(LogNormal{1}, place)); }

// Sums over independent places; 5 standard errors happen with probability 6e-7, and the seed is
// fixed. Var(z w) = 1 and Var((z² − 1)(w² − 1)) = 4 for independent standard normal z and w.
void check_uncorrelated(const std::function<Place(Place)>& other) {
  double product = 0, squares = 0;
  for (std::uint32_t node = 0; node < kSide; ++node)
    for (std::uint32_t step = 0; step < kSide; ++step) {
      const Place here{5, static_cast<NodeId>(node), step};
      const double z = normal_at(here);
      const double w = normal_at(other(here));
      product += z * w;
      squares += (z * z - 1) * (w * w - 1);
    }
  BOOST_TEST(std::abs(product) <= 5 * std::sqrt(kSquare), product / std::sqrt(kSquare));
  BOOST_TEST(std::abs(squares) <= 5 * std::sqrt(4 * kSquare), squares / std::sqrt(4 * kSquare));
}

BOOST_AUTO_TEST_CASE(draws_of_different_places_are_uncorrelated) {
  check_uncorrelated([](Place p) { return Place{p.seed, p.node + 1, p.step}; });
  check_uncorrelated([](Place p) { return Place{p.seed, p.node, p.step + 1}; });
  check_uncorrelated([](Place p) { return Place{p.seed, p.node + 1, p.step + 1}; });
  check_uncorrelated([](Place p) { return Place{p.seed + 1, p.node, p.step}; });
  // Node and step exchanged, with steps from kSide on so that no place meets itself.
  check_uncorrelated([](Place p) {
    return Place{p.seed, static_cast<NodeId>(p.step + kSide), static_cast<std::uint32_t>(p.node)};
  });
}

// n·(mean of n)² is χ² with one degree of freedom, mean 1 and variance 2, unless something is
// common to a step's nodes or to a node's steps.
BOOST_DATA_TEST_CASE(nothing_is_common_to_a_step_or_to_a_node, data::make({true, false}), by_step) {
  double sum = 0;
  for (std::uint32_t i = 0; i < kSide; ++i) {
    double line = 0;
    for (std::uint32_t j = 0; j < kSide; ++j)
      line += normal_at({6, static_cast<NodeId>(by_step ? j : i), by_step ? i : j});
    sum += line * line / kSide;
  }
  BOOST_TEST(std::abs(sum - kSide) <= 5 * std::sqrt(2.0 * kSide), sum);
}

// The normal quantile against its definition, Φ(normal_quantile(u)) = u, in 64 bits of mantissa.

constexpr double kEpsilon = std::numeric_limits<double>::epsilon();
// The approximations are good to half an epsilon. The last roundings of numerator, denominator,
// quotient and product, half an epsilon each, and those before them that count less, add the rest.
constexpr double kFullAccuracy = 4 * kEpsilon;

// z − Φ⁻¹(u) by one step of Newton's method. In the middle both sides are taken from 1/2, so that
// nothing cancels.
long double error(double z, double u) {
  const long double x = z;
  const long double scaled = x / std::numbers::sqrt2_v<long double>;
  const long double density = std::exp(-x * x / 2) / std::sqrt(2 * std::numbers::pi_v<long double>);
  if (std::abs(u - 0.5) < 0.25)
    return (std::erf(scaled) / 2 - (static_cast<long double>(u) - 0.5L)) / density;
  if (u < 0.5) return (std::erfc(-scaled) / 2 - u) / density;
  return ((1.0L - u) - std::erfc(scaled) / 2) / density;
}

void check_full_accuracy(double u) {
  const double z = normal_quantile(u);
  BOOST_TEST_REQUIRE(std::isfinite(z), "u = " << u);
  BOOST_TEST(
      std::abs(error(z, u)) <= kFullAccuracy * std::abs(z),
      "u = " << u << ", z = " << z << ", relative error " << static_cast<double>(error(z, u)) / z);
}

// The last one stands in wichura1988algorithm, with 1 − p in place of p as a test of the far tail.
BOOST_AUTO_TEST_CASE(tabulated_quantiles_have_all_their_digits) {
  const std::pair<double, double> tabulated[] = {
      {0.75, 0.6744897501960817},  {0.9, 1.2815515655446004},  {0.95, 1.6448536269514722},
      {0.975, 1.959963984540054},  {0.99, 2.3263478740408408}, {0.995, 2.5758293035489004},
      {0.001, -3.090232306167814}, {1e-20, -9.262340089798408}};
  for (const auto& [u, z] : tabulated)
    BOOST_TEST(std::abs(normal_quantile(u) - z) <= kFullAccuracy * std::abs(z),
               "u = " << u << ": " << normal_quantile(u) << " is not " << z);
  BOOST_TEST(normal_quantile(0.5) == 0.0);
}

BOOST_AUTO_TEST_CASE(the_inverse_has_full_accuracy_over_the_middle) {
  for (int i = 1; i < 4096; ++i) check_full_accuracy(i / 4096.0);
  for (const double distance : {1e-3, 1e-6, 1e-9, 1e-12, 1e-15, 0x1p-53})
    check_full_accuracy(0.5 + distance);
}

BOOST_AUTO_TEST_CASE(the_inverse_has_full_accuracy_in_both_tails) {
  for (double u = 0.5; u > 1e-300; u *= 0.83) check_full_accuracy(u);
  for (double u = 0.5; u >= 0x1p-53; u *= 0.5) check_full_accuracy(1.0 - u);
}

// Where one approximation ends and the next begins: |u − 1/2| = 0.425 and u = exp(−25).
BOOST_DATA_TEST_CASE(the_inverse_has_full_accuracy_on_either_side_of_a_seam,
                     data::make({0.075, 0.925, 1.3887943864964021e-11}), seam) {
  double u = seam;
  for (int i = 0; i < 50; ++i) u = std::nextafter(u, 0.0);
  for (int i = 0; i < 100; ++i, u = std::nextafter(u, 1.0)) check_full_accuracy(u);
}

// 1 − u is exact for multiples of 2^-53, and so are all the numbers that a draw can ask for.
BOOST_AUTO_TEST_CASE(the_quantile_is_exactly_symmetric) {
  BOOST_TEST(rc::check([] {
    const auto words = *rc::gen::inRange<std::uint64_t>(1, std::uint64_t{1} << 52);
    const auto shift = *rc::gen::inRange(0, 52);  // few words are near 0 otherwise
    const double u = static_cast<double>((words >> shift) | 1) * 0x1p-53;
    RC_ASSERT(normal_quantile(1.0 - u) == -normal_quantile(u));
  }));
}

BOOST_AUTO_TEST_CASE(the_quantile_ascends) {
  constexpr int kPoints = 1 << 16;
  double last = normal_quantile(0.5 / kPoints);
  for (int i = 1; i < kPoints; ++i) {
    const double next = normal_quantile((i + 0.5) / kPoints);
    BOOST_TEST_REQUIRE(last < next, "point " << i);
    last = next;
  }
}

}  // namespace
BOOST_AUTO_TEST_SUITE_END()
}  // namespace consim::sim
