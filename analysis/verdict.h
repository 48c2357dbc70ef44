// Decides whether each of several arms of an experiment differs from a baseline, given the
// differences between runs with the same seed.
//
// With m arms and n seeds, d_as is arm a minus the baseline for seed s, and positive if the arm is
// better. Each arm gets the interval
//
//   mean_s(d_as) ± c · σ_a / √n,    σ_a² = max(2 s², v_a),    v_a = var_s(d_as)
//
// s² is the residual variance of the two-way layout of arms (with the baseline) and seeds, and c is
// the two-sided critical value of Dunnett's test. An arm at a larger distance often varies more, so
// it keeps its own variance, and c has Satterthwaite's (n − 1) (Σ v_a)² / Σ v_a² degrees of freedom
// instead of m (n − 1). For m = 1, this is the paired t-test.
//
// If the errors are normal with equal variance, all m intervals hold together with a probability of
// at least 95 %. It is about 95 % if one arm varies much more, and falls to about 88 % if the
// baseline does, since all differences then share its error.
//
// Pooling hides that a tightly controlled arm hardly varies. An arm that is undecided therefore
// gets its own paired t interval at the level 1 − 0.05/m instead, if that shows it to be harmless.
// Each of the two intervals calls a harmful arm of a phase harmless with a probability of at most
// 2.5 %.
//
//   helpful     the pooled interval is above 0, and reaches beyond the tolerance
//   harmless    otherwise, if the interval is above −tolerance: a test of non-inferiority
//   harmful     the interval is below 0, and the mean loss exceeds the tolerance
//   undecided   in all other cases, and always with one seed
//
//   const std::vector<Effect> effects = paired_effects({{-3.1, -2.8, -3.3}, {0.1, -0.2, 0.1}});
//   verdict_of(effects[0], 1.0)           // Verdict::kHarmful
//
// Source: dunnett1955multiple.
#pragma once

#include <cmath>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

namespace consim::analysis {

enum class Verdict : std::uint8_t { kHarmless, kHarmful, kHelpful, kUndecided };
std::string_view to_string(Verdict verdict);

/// The mean difference between an arm and the baseline.
struct Effect {
  double mean = 0;
  double margin = 0;     ///< half the width of the interval; NaN with one seed
  double deviation = 0;  ///< σ_a; NaN with one seed
  std::size_t arms = 1, seeds = 1;
  double own_margin = INFINITY, own_deviation = INFINITY;  ///< without pooling
  double degrees_per_seed = 1;  ///< (Σ v_a)² / Σ v_a², from 1 to the number of arms
};

/// Returns c with P(max_a |T_a| ≤ c) = 95 %, for t statistics that share their baseline and their
/// estimate of the variance. Requires arms ≥ 1 and degrees ≥ 1. Its relative error is below 1e-5.
double dunnett_critical_value(std::size_t arms, double degrees);

/// `differences` has a row for each arm. Requires rows of one length, at least 1, and finite
/// values.
std::vector<Effect> paired_effects(const std::vector<std::vector<double>>& differences);
/// Returns the mean and the margin for a single arm, much faster. Requires two differences; both
/// numbers are NaN if a difference is.
Effect paired_effect(const std::vector<double>& differences);

Verdict verdict_of(const Effect& effect, double tolerance);
/// Returns half the width of the interval that the verdict rests on.
double margin_of(const Effect& effect, double tolerance);

/// The largest number that seeds_to_decide() returns.
inline constexpr std::size_t kMaxAdvisedSeeds = 100;

/// Returns a round number of seeds that would give a verdict if the mean and the deviation stayed
/// as they are, or nothing if that exceeds kMaxAdvisedSeeds. After one seed, returns 3.
std::optional<std::size_t> seeds_to_decide(const Effect& effect, double tolerance);

}  // namespace consim::analysis
