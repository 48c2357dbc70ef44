#include "analysis/verdict.h"

#include <algorithm>
#include <array>
#include <boost/math/distributions/students_t.hpp>
#include <boost/math/tools/toms748_solve.hpp>
#include <cmath>
#include <limits>
#include <numbers>
#include <numeric>

#include "analysis/statistics.h"
#include "base/check.h"

namespace consim::analysis {
namespace {

constexpr double kConfidence = 0.95;

double normal_cdf(double x) { return std::erfc(-x / std::numbers::sqrt2) / 2; }

// Returns P(|Z_a − Z_0| ≤ √2 · bound for all arms a), for independent standard normal Z. Here and
// below, the integrand is smooth and vanishes at both ends, so equally spaced points suffice.
double coverage_with_known_variance(double bound, std::size_t arms) {
  constexpr double kStep = 0.25;
  const double reach = std::numbers::sqrt2 * bound;
  double sum = 0, weights = 0;
  for (int k = 0; k <= 24; ++k) {
    const double z = k * kStep, weight = (k == 0 ? 1 : 2) * std::exp(-z * z / 2);
    sum += weight * std::pow(normal_cdf(z + reach) - normal_cdf(z - reach), arms);
    weights += weight;
  }
  return sum / weights;
}

// Averages over the estimated deviation s = e^u, for which ν s² is χ² with ν degrees of freedom.
double coverage(double bound, std::size_t arms, double nu) {
  constexpr double kNegligible = 1e-9;
  const double step = std::min(0.15, 0.5 / std::sqrt(nu));
  double sum = 0, weights = 0;
  for (const int side : {-1, 1})
    for (int k = side < 0 ? -1 : 0;; k += side) {
      const double u = k * step, weight = std::exp(nu * (u - std::expm1(2 * u) / 2));
      if (weight < kNegligible) break;
      sum += weight * coverage_with_known_variance(bound * std::exp(u), arms);
      weights += weight;
    }
  return sum / weights;
}

double critical_value(const Effect& effect, std::size_t seeds) {
  return dunnett_critical_value(effect.arms,
                                effect.degrees_per_seed * static_cast<double>(seeds - 1));
}

Effect with_seeds(Effect effect, std::size_t seeds, double critical) {
  effect.seeds = seeds;
  effect.margin = critical * effect.deviation / std::sqrt(static_cast<double>(seeds));
  const boost::math::students_t t(static_cast<double>(seeds - 1));
  const double level = 1 - (1 - kConfidence) / 2 / static_cast<double>(effect.arms);
  effect.own_margin =
      quantile(t, level) * effect.own_deviation / std::sqrt(static_cast<double>(seeds));
  return effect;
}

Verdict pooled_verdict(const Effect& effect, double tolerance) {
  const double low = effect.mean - effect.margin, high = effect.mean + effect.margin;
  if (low > 0 && high > tolerance) return Verdict::kHelpful;
  if (low >= -tolerance) return Verdict::kHarmless;
  return high < 0 && effect.mean < -tolerance ? Verdict::kHarmful : Verdict::kUndecided;
}

bool is_harmless_only_alone(const Effect& effect, double tolerance) {
  return pooled_verdict(effect, tolerance) == Verdict::kUndecided &&
         effect.mean - effect.own_margin >= -tolerance;
}

}  // namespace

std::string_view to_string(Verdict verdict) {
  constexpr std::array<std::string_view, 4> kNames = {"harmless", "harmful", "helpful",
                                                      "undecided"};
  return kNames.at(static_cast<std::size_t>(verdict));
}

double dunnett_critical_value(std::size_t arms, double degrees) {
  CONSIM_ASSERT(arms >= 1 && degrees >= 1, arms, degrees);
  std::uintmax_t iterations = 100;
  const auto [low, high] = boost::math::tools::toms748_solve(
      [&](double bound) { return coverage(bound, arms, degrees) - kConfidence; }, 1.9, 100.0,
      boost::math::tools::eps_tolerance<double>(26), iterations);
  return (low + high) / 2;
}

Effect paired_effect(const std::vector<double>& differences) {
  const auto seeds = static_cast<double>(differences.size());
  const double critical = quantile(boost::math::students_t(seeds - 1), (1 + kConfidence) / 2);
  const double deviation = deviation_of(differences);
  return {mean_of(differences), critical * deviation / std::sqrt(seeds), deviation, 1,
          differences.size()};
}

std::vector<Effect> paired_effects(const std::vector<std::vector<double>>& differences) {
  if (differences.empty()) return {};
  const std::size_t arms = differences.size(), seeds = differences.front().size();
  std::vector<Effect> effects;
  // With e the differences less their arm's mean, and a row of zeros for the baseline, the residual
  // sum of squares is Σ_as e_as² − Σ_s (Σ_a e_as)² / (m + 1).
  std::vector<double> squares(arms), by_seed(seeds);
  for (std::size_t a = 0; a < arms; ++a) {
    CONSIM_ASSERT(seeds >= 1 && differences[a].size() == seeds, a, seeds);
    constexpr double kUnknown = std::numeric_limits<double>::quiet_NaN();
    effects.push_back({mean_of(differences[a]), kUnknown, kUnknown, arms, seeds});
    for (std::size_t s = 0; s < seeds; ++s) {
      const double error = differences[a][s] - effects[a].mean;
      squares[a] += error * error;
      by_seed[s] += error;
    }
  }
  if (seeds == 1) return effects;
  const double total = std::accumulate(squares.begin(), squares.end(), 0.0);
  double residual = total, shares = 0;
  for (const double sum : by_seed) residual -= sum * sum / static_cast<double>(arms + 1);
  const double pooled = 2 * residual / static_cast<double>(arms * (seeds - 1));
  for (const double own : squares) shares += std::pow(own / total, 2);
  for (Effect& effect : effects) effect.degrees_per_seed = std::fmax(1, 1 / shares);  // 0/0 gives 1
  const double critical = critical_value(effects.front(), seeds);
  for (std::size_t a = 0; a < arms; ++a) {
    effects[a].own_deviation = std::sqrt(squares[a] / static_cast<double>(seeds - 1));
    effects[a].deviation = std::max(std::sqrt(std::max(pooled, 0.0)), effects[a].own_deviation);
    effects[a] = with_seeds(effects[a], seeds, critical);
  }
  return effects;
}

double margin_of(const Effect& effect, double tolerance) {
  return is_harmless_only_alone(effect, tolerance) ? effect.own_margin : effect.margin;
}

Verdict verdict_of(const Effect& effect, double tolerance) {
  return is_harmless_only_alone(effect, tolerance) ? Verdict::kHarmless
                                                   : pooled_verdict(effect, tolerance);
}

std::optional<std::size_t> seeds_to_decide(const Effect& effect, double tolerance) {
  constexpr std::array<std::size_t, 12> kCounts = {3,  4,  5,  6,  8,  10,
                                                   15, 20, 30, 50, 70, kMaxAdvisedSeeds};
  if (effect.seeds == 1) return kCounts.front();
  for (const std::size_t seeds : kCounts) {
    if (seeds <= effect.seeds) continue;
    const double critical = critical_value(effect, seeds);
    if (verdict_of(with_seeds(effect, seeds, critical), tolerance) != Verdict::kUndecided)
      return seeds;
  }
  return std::nullopt;
}

}  // namespace consim::analysis
