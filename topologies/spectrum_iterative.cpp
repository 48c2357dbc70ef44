// Extreme eigenvalues by Lanczos iteration, on I − W or on its inverse.
#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <vector>

#include "base/check.h"
#include "base/errors.h"
#include "base/random.h"
#include "topologies/contraction.h"
#include "topologies/lanczos.h"
#include "topologies/mixing_matrix.h"
#include "topologies/spectrum_methods.h"
#include "topologies/symmetric_operator.h"

namespace consim::topologies {

// Stochastic estimation of the effective number of neighbors of a large W.

namespace {

// Breadth-first levels of W's sparsity pattern, starting from a pseudo-peripheral node.
//
//   LevelStructure levels = level_structure(w);
//   levels.of[i];    // hops from the start node; -1 if i is unreachable
//   levels.widest;   // size of the largest level: small for lattices, n/3 for expanders
//
// The start node is the one farthest from the node farthest from node 0 (gibbs1976algorithm).
// Requires a symmetric pattern. O(n + nonzeros).

struct LevelStructure {
  std::vector<std::int32_t> of;
  std::int64_t widest = 0;
};

struct LevelSearch {
  LevelStructure levels;
  std::int32_t last = 0;  // the last node visited, which is one of the farthest
};

LevelSearch search_from(const MixingMatrix& w, std::int32_t first) {
  LevelSearch search{{std::vector<std::int32_t>(static_cast<std::size_t>(w.nodes()), -1), 0},
                     first};
  std::vector<std::int32_t>& level = search.levels.of;
  std::vector<std::int32_t> now = {first}, next;
  level[static_cast<std::size_t>(first)] = 0;
  for (std::int32_t depth = 1; !now.empty(); ++depth) {
    search.levels.widest = std::max(search.levels.widest, static_cast<std::int64_t>(now.size()));
    search.last = now.back();
    next.clear();
    for (const std::int32_t i : now)
      for (const MixingWeight& entry : w.row(i)) {
        std::int32_t& found = level[static_cast<std::size_t>(entry.column)];
        if (found >= 0) continue;
        found = depth;
        next.push_back(entry.column);
      }
    now.swap(next);
  }
  return search;
}

LevelStructure level_structure(const MixingMatrix& w) {
  if (w.nodes() == 0) return {};
  return search_from(w, search_from(w, 0).last).levels;
}

constexpr double kTruncation = 1e-10;  // relative truncation error of the sum

std::vector<double> random_signs(std::size_t n, int probe) {
  base::RandomStream random(0, base::Purpose::kTopology,
                            {.step = static_cast<std::uint64_t>(probe) + 1});
  std::vector<double> signs(n);
  for (std::size_t i = 0; i < n; i += 32) {
    const std::uint32_t bits = random();
    for (std::size_t k = 0; k < 32 && i + k < n; ++k)
      signs[i + k] = (bits >> k & 1) != 0 ? 1.0 : -1.0;
  }
  return signs;
}

// The quadrature's error falls like ρ^{−2m}, ρ = x + √(x² − 1), where the pole of λ²/(1 − γλ²) lies
// at x = 1/√γ.
int quadrature_steps(double gamma) {
  if (gamma == 0) return 3;  // λ² exactly
  const double pole = 1 / std::sqrt(gamma);
  const double rate = 2 * std::log(pole + std::sqrt(pole * pole - 1));
  return std::clamp(static_cast<int>(std::ceil(-std::log(kTruncation) / rate)) + 2, 3, 2000);
}

// Returns zᵀ f(W) z on the complement of the constant vector.
double quadratic_form(SymmetricOperator& l, BlockLoop& loop, std::vector<double> z, double gamma) {
  Lanczos lanczos(l, loop, std::move(z));
  for (int step = quadrature_steps(gamma); step > 0 && !lanczos.exhausted(); --step) lanczos.step();
  if (lanczos.iterations() == 0) return 0;
  const Quadrature rule = quadrature(lanczos.tridiagonal());
  double sum = 0;
  for (std::size_t k = 0; k < rule.nodes.size(); ++k) {
    const double square = std::pow(1 - rule.nodes[k], 2);
    sum += rule.weights[k] * square / (1 - gamma * square);
  }
  return lanczos.start_square() * sum;
}

// Returns Σ_k γ^k ‖W^{k+1}ᵀ z‖² on the complement of the constant vector. Its expectation is the
// trace of Σ_k γ^k W^{k+1} W^{k+1}ᵀ.
double power_sum(const MixingMatrix& w, std::vector<double> z, double gamma) {
  double mean = 0;
  for (const double x : z) mean += x / static_cast<double>(z.size());
  for (double& x : z) x -= mean;
  std::vector<double> next(z.size());
  double sum = 0, factor = 1;
  while (factor > kTruncation * (1 - gamma)) {
    w.multiply_transposed(z, next);
    z.swap(next);
    double square = 0;
    for (const double x : z) square += x * x;
    sum += factor * square;
    factor *= gamma;
  }
  return sum;
}

}  // namespace

Estimate estimate_effective_neighbours(const MixingMatrix& w, double gamma,
                                       const ProbeOptions& options) {
  CONSIM_ASSERT(0 <= gamma && gamma < 1 && options.probes != 1, gamma, options.probes);
  const int probes = options.probes > 0 ? options.probes : w.nodes() <= 100'000 ? 16 : 4;
  const double n = w.nodes();
  BlockLoop loop(static_cast<std::size_t>(w.nodes()), options.threads);
  std::optional<LaplacianOperator> l;
  if (options.symmetric) l.emplace(w, loop);
  double sum = 0, square = 0;
  for (int probe = 0; probe < probes; ++probe) {
    std::vector<double> z = random_signs(static_cast<std::size_t>(w.nodes()), probe);
    const double form =
        l ? quadratic_form(*l, loop, std::move(z), gamma) : power_sum(w, std::move(z), gamma);
    sum += form;
    square += form * form;
  }
  const double count = probes;
  const double mean = sum / count;
  const double variance = std::max(0.0, square / count - mean * mean) * count / (count - 1);
  const double diagonal = (1 / (1 - gamma) + mean) / n;
  const double value = 1 / ((1 - gamma) * diagonal);
  return {value, value / diagonal * std::sqrt(variance / count) / n};
}

namespace {

constexpr double kTolerance = 1e-8;
constexpr double kLargeTolerance = 1e-4;
constexpr int kLarge = 200'000;
// Work limit, in matrix and vector entries accessed. It takes about a minute on one core.
constexpr double kMaxWork = 4e10;
constexpr int kMaxInverseIterations = 300;
// If tolerance × gap is below this, the Ritz value's rounding error matters and it is refined.
constexpr double kRefineBelow = 1e-13;

double tolerance(const MixingMatrix& w, const SpectrumOptions& options) {
  const double allowed =
      options.tolerance.value_or(w.nodes() > kLarge ? kLargeTolerance : kTolerance);
  CONSIM_ASSERT(0 < allowed && allowed < 1, allowed);
  return allowed;
}

int most_iterations(double work_of_one, const SpectrumOptions& options) {
  const int most = options.most_iterations.value_or(
      static_cast<int>(std::clamp(kMaxWork / work_of_one, 100.0, 1e6)));
  CONSIM_ASSERT(most >= 1, most);
  return most;
}

// Maximum level width for shift-invert. Rings, trees and long, thin lattices have Cholesky factors
// with little fill-in, and gaps so small that plain Lanczos is slow. In contrast, an expander's
// factors fill in and the ordering alone takes minutes, and on a square lattice Lanczos is ten
// times faster.
constexpr std::int64_t kNarrow = 64;

bool factors_stay_sparse(const MixingMatrix& w, const LevelStructure& levels) {
  const double n = w.nodes(), edges = static_cast<double>(w.nonzeros() - w.nodes()) / 2;
  return levels.widest <= kNarrow || edges <= 1.02 * n;
}

// Returns a start vector that is close to the Fiedler vector on a lattice, plus enough noise to
// find both ends of the spectrum.
std::vector<double> level_start(const LevelStructure& levels) {
  std::vector<double> start = random_start(levels.of.size());
  const double n = static_cast<double>(start.size());
  double sum = 0, square = 0;
  for (const std::int32_t level : levels.of) {
    sum += level;
    square += static_cast<double>(level) * level;
  }
  const double deviation = std::sqrt(std::max(square / n - sum / n * (sum / n), 1e-300));
  for (std::size_t i = 0; i < start.size(); ++i)
    start[i] = 0.3 * start[i] + (levels.of[i] - sum / n) / deviation;
  return start;
}

// Returns ‖Lv − μv‖ for a unit vector v.
double residual_of(SymmetricOperator& l, const std::vector<double>& v, double mu) {
  ScaledVector y{std::vector<double>(v.size(), 0)};
  l.apply({v}, 0, y);
  double square = 0;
  for (std::size_t i = 0; i < v.size(); ++i) square += std::pow(y.x[i] - mu * v[i], 2);
  return std::sqrt(square);
}

struct FoundEnd {
  double mu = 0;
  double residual = 0;
  bool converged = true;
  std::vector<double> vector = {};  // eigenvector, if computed
};

struct FoundEnds {
  FoundEnd low, high;
  int iterations = 0;
};

class SpectrumSearch {
 public:
  SpectrumSearch(const MixingMatrix& w, const SpectrumOptions& options, bool connected)
      : w_(w),
        options_(options),
        connected_(connected),
        tolerance_(tolerance(w, options)),
        loop_(static_cast<std::size_t>(w.nodes()), options.threads),
        l_(w, loop_) {}

  FoundEnds by_lanczos(const LevelStructure& levels) {
    Lanczos lanczos(l_, loop_, level_start(levels));
    const double work = static_cast<double>(w_.nonzeros()) + 8.0 * w_.nodes();
    const LanczosEnds found =
        extreme_eigenvalues(lanczos, {.low = connected_,
                                      .tolerance = tolerance_,
                                      .high_reference = 2,
                                      .most_iterations = most_iterations(work, options_)});
    FoundEnds ends;
    ends.iterations = found.iterations;
    ends.high = {found.high.value, found.high.residual, found.high.converged};
    if (!connected_) return ends;
    ends.low = {found.low.value, found.low.residual, found.low.converged};
    if (options_.fiedler || tolerance_ * std::abs(ends.low.mu) < kRefineBelow) {
      ends.low.vector = ritz_vector(lanczos, found.low);
      ends.low.mu = l_.rayleigh_quotient(ends.low.vector);
      ends.low.residual = residual_of(l_, ends.low.vector, ends.low.mu);
    }
    return ends;
  }

  /// Runs shift-invert. Returns nullopt if it is too expensive or I − W isn't positive
  /// semidefinite.
  std::optional<FoundEnds> by_inverse() {
    FoundEnds ends;
    if (connected_) {
      std::optional<InverseOperator> inverse = InverseOperator::grounded(w_, budget());
      if (!inverse) return std::nullopt;
      ends.low = nearest(*inverse, ends.iterations);
    }
    // The first shift bounds all eigenvalues, and the second lies just above the largest. It is no
    // closer than necessary, because very close to an eigenvalue, rounding error dominates Lanczos
    // after a few steps.
    std::optional<InverseOperator> far =
        InverseOperator::shifted(w_, 2.001 * l_.largest_row(), budget());
    if (!far) return std::nullopt;
    ends.high = nearest(*far, ends.iterations);
    const double first_residual = ends.high.residual;
    if (first_residual <= tolerance_ * ends.high.mu) return ends;
    std::optional<InverseOperator> near;
    for (double beside = std::max(2 * first_residual, 1e-9); !near && beside < 10; beside *= 10)
      near =
          InverseOperator::shifted(w_, ends.high.mu + beside, budget());  // retry if s was too low
    if (!near) return std::nullopt;
    FoundEnd refined = nearest(*near, ends.iterations);
    // Both are Rayleigh quotients, which are at most the largest eigenvalue.
    if (refined.mu > ends.high.mu) ends.high = std::move(refined);
    return ends;
  }

 private:
  FactorBudget budget() const {
    if (options_.method != SpectrumMethod::kShiftInvert) return {};
    return {.operations = 1e12, .nonzeros = 3e8};
  }

  // Returns the eigenpair of L that corresponds to the largest eigenvalue of the inverse.
  FoundEnd nearest(InverseOperator& inverse, int& iterations) {
    Lanczos lanczos(inverse, loop_, random_start(inverse.size()));
    const int most = options_.most_iterations.value_or(kMaxInverseIterations);
    const LanczosEnds found = extreme_eigenvalues(
        lanczos, {.low = false, .tolerance = 1e-2 * tolerance_, .most_iterations = most});
    FoundEnd end;
    end.vector = ritz_vector(lanczos, found.high);
    end.mu = l_.rayleigh_quotient(end.vector);
    end.residual = residual_of(l_, end.vector, end.mu);
    end.converged = found.high.converged;
    iterations += found.iterations;
    return end;
  }

  const MixingMatrix& w_;
  const SpectrumOptions& options_;
  bool connected_;
  double tolerance_;
  BlockLoop loop_;
  LaplacianOperator l_;
};

[[noreturn]] void refuse_factors() {
  base::Problem problem;
  problem.key = "method";
  problem.what =
      "shift_invert failed: the Cholesky factors are too large, or I − W has a negative eigenvalue";
  problem.allowed = "use auto or lanczos";
  throw base::InputError(std::move(problem));
}

Spectrum as_spectrum(FoundEnds& ends, SpectrumMethod method, bool connected) {
  Spectrum result;
  result.method = method;
  result.normal = true;
  set_ends(result, connected ? ends.low.mu : 0, ends.high.mu);
  const bool low_decides = connected && 1 - ends.low.mu >= ends.high.mu - 1;
  result.residual = connected && !low_decides ? ends.high.residual : ends.low.residual;
  result.iterations = ends.iterations;
  result.converged = ends.low.converged && ends.high.converged;
  if (!result.converged)
    result.note =
        fmt::format("the eigenvalues have not converged in {} iterations: the residual is {:.1e}",
                    ends.iterations, std::max(ends.low.residual, ends.high.residual));
  return result;
}

}  // namespace

Spectrum iterative_spectrum(const MixingMatrix& w, const MixingCheck& check,
                            const SpectrumOptions& options) {
  const LevelStructure levels = level_structure(w);
  SpectrumSearch search(w, options, check.connected);
  std::optional<FoundEnds> ends;
  SpectrumMethod method = SpectrumMethod::kShiftInvert;
  const bool asked = options.method == SpectrumMethod::kShiftInvert;
  if (asked || (options.method == SpectrumMethod::kAuto && factors_stay_sparse(w, levels)))
    ends = search.by_inverse();
  if (!ends && asked) refuse_factors();
  if (!ends) {
    method = SpectrumMethod::kLanczos;
    ends = search.by_lanczos(levels);
  }
  Spectrum result = as_spectrum(*ends, method, check.connected);
  if (options.fiedler && check.connected) result.fiedler = std::move(ends->low.vector);
  return result;
}

Spectrum iterative_general_spectrum(const MixingMatrix& w, const SpectrumOptions& options) {
  ContractionOperator square({&w});
  BlockLoop loop(square.size(), options.threads);
  Lanczos lanczos(square, loop, random_start(square.size()));
  const double work = 2 * static_cast<double>(w.nonzeros()) + 8.0 * w.nodes();
  const LanczosEnds found =
      extreme_eigenvalues(lanczos, {.low = false,
                                    .tolerance = tolerance(w, options),
                                    .high_reference = 1,  // the tolerance is relative to 1 − β²
                                    .most_iterations = most_iterations(work, options)});
  Spectrum result;
  result.method = SpectrumMethod::kLanczos;
  const double p = 1 - std::max(found.high.value, 0.0);
  set_gap(result, p / (1 + std::sqrt(1 - p)));
  result.residual = found.high.residual;
  result.iterations = found.iterations;
  result.converged = found.high.converged;
  if (!result.converged)
    result.note = fmt::format("beta has not converged in {} iterations: the residual is {:.1e}",
                              found.iterations, found.high.residual);
  return result;
}

}  // namespace consim::topologies
