#include "sim/cluster/nodes/distribution.h"

#include <array>
#include <cmath>

#include "base/description/tagged.h"
#include "base/random.h"

namespace consim::sim {

namespace {

// Coefficients of numerator and denominator, constant term first.
struct Rational {
  std::array<double, 8> numerator, denominator;

  double operator()(double x) const { return evaluate(numerator, x) / evaluate(denominator, x); }
  // Evaluates even and odd powers separately, for instruction-level parallelism.
  static double evaluate(const std::array<double, 8>& c, double x) {
    const double y = x * x;
    const double even = ((c[6] * y + c[4]) * y + c[2]) * y + c[0];
    const double odd = ((c[7] * y + c[5]) * y + c[3]) * y + c[1];
    return even + x * odd;
  }
};

constexpr Rational kCentre = {
    {3.3871328727963666080, 1.3314166789178437745e+2, 1.9715909503065514427e+3,
     1.3731693765509461125e+4, 4.5921953931549871457e+4, 6.7265770927008700853e+4,
     3.3430575583588128105e+4, 2.5090809287301226727e+3},
    {1.0, 4.2313330701600911252e+1, 6.8718700749205790830e+2, 5.3941960214247511077e+3,
     2.1213794301586595867e+4, 3.9307895800092710610e+4, 2.8729085735721942674e+4,
     5.2264952788528545610e+3}};
constexpr Rational kTail = {
    {1.42343711074968357734, 4.63033784615654529590, 5.76949722146069140550, 3.64784832476320460504,
     1.27045825245236838258, 2.41780725177450611770e-1, 2.27238449892691845833e-2,
     7.74545014278341407640e-4},
    {1.0, 2.05319162663775882187, 1.67638483018380384940, 6.89767334985100004550e-1,
     1.48103976427480074590e-1, 1.51986665636164571966e-2, 5.47593808499534494600e-4,
     1.05075007164441684324e-9}};
constexpr Rational kFarTail = {
    {6.65790464350110377720, 5.46378491116411436990, 1.78482653991729133580,
     2.96560571828504891230e-1, 2.65321895265761230930e-2, 1.24266094738807843860e-3,
     2.71155556874348757815e-5, 2.01033439929228813265e-7},
    {1.0, 5.99832206555887937690e-1, 1.36929880922735805310e-1, 1.48753612908506148525e-2,
     7.86869131145613259100e-4, 1.84631831751005468180e-5, 1.42151175831644588870e-7,
     2.04426310338993978564e-15}};

}  // namespace

double normal_quantile(double u) {
  const double q = u - 0.5;
  if (std::abs(q) <= 0.425) return q * kCentre(0.180625 - q * q);
  const double r = std::sqrt(-std::log(q < 0 ? u : 1.0 - u));
  const double size = r <= 5.0 ? kTail(r - 1.6) : kFarTail(r - 5.0);
  return q < 0 ? -size : size;
}

namespace {

struct Draw {
  base::RandomStream stream;

  // Returns a value in (0, 1): the midpoint of one of 2^52 intervals.
  double positive_uniform() {
    return static_cast<double>(stream.bits64() >> 12) * 0x1p-52 + 0x1p-53;
  }

  double operator()(Constant) { return 1.0; }
  double operator()(LogNormal d) { return std::exp(d.sigma * normal_quantile(positive_uniform())); }
  double operator()(Exponential) { return stream.exponential(); }
  double operator()(ShiftedExponential d) {
    return d.shift + (1.0 - d.shift) * stream.exponential();
  }
  double operator()(Pareto d) { return std::pow(1.0 - stream.uniform(), -1.0 / d.shape); }
  double operator()(Uniform d) { return d.low + (d.high - d.low) * stream.uniform(); }
  double operator()(Transient d) { return stream.uniform() < d.probability ? d.factor : 1.0; }
};

}  // namespace

description::Part<Constant> Constant::part() { return {"none", "constant factor 1"}; }

description::Part<LogNormal> LogNormal::part() {
  using namespace description;
  return {"lognormal", "exp(sigma z) for standard normal z, with median 1",
          Fields<LogNormal>().add(&LogNormal::sigma, number({.least = 0, .most = 2}),
                                  {.name = "sigma", .doc = "standard deviation of the logarithm"})};
}

description::Part<Exponential> Exponential::part() {
  return {"exponential", "exponentially distributed E, with mean 1"};
}

description::Part<ShiftedExponential> ShiftedExponential::part() {
  using namespace description;
  return {"shifted_exponential", "shift + (1 − shift) E for exponential E, with mean 1",
          Fields<ShiftedExponential>().add(
              &ShiftedExponential::shift, number({.least = 0, .most = 1}),
              {.name = "shift", .doc = "ratio of the minimum to the mean"})};
}

description::Part<Pareto> Pareto::part() {
  using namespace description;
  return {"pareto", "U^(−1/shape) for U uniform on (0, 1), with minimum 1",
          Fields<Pareto>().add(&Pareto::shape, number({.above = 1, .most = 1e6}),
                               {.name = "shape", .doc = "tail index"})};
}

description::Part<Uniform> Uniform::part() {
  using namespace description;
  const Format<double> factor = number({.least = 1e-6, .most = 1e6});
  return {
      "uniform", "uniform between `low` and `high`",
      Fields<Uniform>()
          .add(&Uniform::low, factor, {.name = "low", .doc = "minimum factor"})
          .add(&Uniform::high, factor, {.name = "high", .doc = "maximum factor, at least `low`"})};
}

description::Part<Transient> Transient::part() {
  using namespace description;
  return {"transient",
          "transient stragglers, with `factor` at the given `probability` and 1 otherwise",
          Fields<Transient>()
              .add(&Transient::probability, number({.least = 0, .most = 1}),
                   {.name = "probability", .doc = "probability that a step is slow"})
              .add(&Transient::factor, number({.least = 1, .most = 1e6}),
                   {.name = "factor", .doc = "factor that multiplies the time of a slow step"})};
}

double draw(const Distribution& distribution, std::uint64_t seed, base::NodeId node,
            std::uint32_t step) {
  if (std::holds_alternative<Constant>(distribution)) return 1.0;
  const base::DrawPlace place{static_cast<std::uint64_t>(node), step};
  return std::visit(Draw{base::RandomStream(seed, base::Purpose::kComputeTime, place)},
                    distribution);
}

double draw(const Distribution& distribution, const base::RandomStream& stream) {
  return std::visit(Draw{stream}, distribution);
}

}  // namespace consim::sim
