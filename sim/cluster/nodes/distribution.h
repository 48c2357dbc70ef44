// Compute jitter: a random factor that multiplies the nominal time of one local step on one node.
//
// Each draw is a function of (seed, node, step) only, independent of other draws. Factors are
// non-negative.
//
//   | kind                | factor                                   | mean                  |
//   |---------------------|------------------------------------------|-----------------------|
//   | Constant            | 1                                        | 1                     |
//   | LogNormal           | exp(sigma·z), z ~ N(0, 1): median 1      | exp(sigma²/2)         |
//   | Exponential         | E, E ~ Exp(1)                            | 1                     |
//   | ShiftedExponential  | shift + (1 − shift)·E, 0 ≤ shift ≤ 1     | 1                     |
//   | Pareto              | U^(−1/shape), shape > 1: minimum 1       | shape/(shape − 1)     |
//   | Uniform             | low + (high − low)·U, 0 < low ≤ high     | (low + high)/2        |
//   | Transient           | `factor` with `probability`, else 1      | 1 + p (factor − 1)    |
//
//   double factor = draw(LogNormal{0.05}, seed, node, step);
//
// Scenarios refer to a distribution by the name in `part()`. One with `kNominal` can also describe
// the step time itself; `kNominal` names the statistic that the scenario then specifies, such as
// the median.
#pragma once

#include <cstdint>
#include <variant>

#include "base/description/forward.h"
#include "base/node.h"

namespace consim::base {
class RandomStream;
}

namespace consim::sim {

// The standard normal distribution's quantile: normal_quantile(u) = Φ⁻¹(u), 0 < u < 1.
//
// It turns one uniform sample into one normal sample, and in 85 % of cases needs none of the
// logarithms and trigonometric functions of Box-Muller. This matters because drawing compute times
// is a noticeable share of the cost of a timing-only run.
//
// Rational approximations in three ranges, relative error about 1e-16; algorithm AS 241, PPND16.
// Source: wichura1988algorithm.
//
//   normal_quantile(0.975) == 1.959963984540054

double normal_quantile(double u);

struct Constant {
  bool operator==(const Constant&) const = default;
  static description::Part<Constant> part();
};
struct LogNormal {
  double sigma = 0.05;
  bool operator==(const LogNormal&) const = default;
  static constexpr const char* kNominal = "median";
  static description::Part<LogNormal> part();
};
struct Exponential {
  bool operator==(const Exponential&) const = default;
  static constexpr const char* kNominal = "mean";
  static description::Part<Exponential> part();
};
struct ShiftedExponential {
  double shift = 0.5;
  bool operator==(const ShiftedExponential&) const = default;
  static constexpr const char* kNominal = "mean";
  static description::Part<ShiftedExponential> part();
};
struct Pareto {
  double shape = 3;
  bool operator==(const Pareto&) const = default;
  static constexpr const char* kNominal = "minimum";
  static description::Part<Pareto> part();
};
struct Uniform {
  double low = 0.9;
  double high = 1.1;
  bool operator==(const Uniform&) const = default;
  static description::Part<Uniform> part();
};

/// Transient stragglers: any step of any node is occasionally much slower.
struct Transient {
  double probability = 0.05;
  double factor = 6;
  bool operator==(const Transient&) const = default;
  static description::Part<Transient> part();
};

using Distribution =
    std::variant<Constant, LogNormal, Exponential, ShiftedExponential, Pareto, Uniform, Transient>;

double draw(const Distribution& distribution, std::uint64_t seed, base::NodeId node,
            std::uint32_t step);
/// Overload for a factor that isn't the jitter of a step.
double draw(const Distribution& distribution, const base::RandomStream& stream);

}  // namespace consim::sim
