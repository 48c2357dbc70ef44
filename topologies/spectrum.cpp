#include "topologies/spectrum.h"

#include <fmt/format.h>

#include <Eigen/Core>
#include <algorithm>
#include <array>
#include <cmath>
#include <complex>
#include <span>
#include <utility>

#include "base/check.h"
#include "base/errors.h"
#include "topologies/dense.h"
#include "topologies/graph_structure.h"
#include "topologies/mixing.h"
#include "topologies/spectrum_methods.h"

namespace consim::topologies {

// The dense method: all eigenvalues at once, with LAPACK.

namespace {

// Returns L = I − W for rows that sum to 1. The diagonal is Σ_{j≠i} w_ij, to avoid cancellation.
Eigen::MatrixXd laplacian(const MixingMatrix& w) {
  Eigen::MatrixXd l = Eigen::MatrixXd::Zero(w.nodes(), w.nodes());
  for (int i = 0; i < w.nodes(); ++i) {
    CompensatedSum others;
    for (const MixingWeight& entry : w.row(i)) {
      if (entry.column == i) continue;
      l(i, entry.column) = -entry.weight;
      others.add(entry.weight);
    }
    l(i, i) = others.value();
  }
  return l;
}

// Returns vᵀLv / vᵀv, computed as a sum over edges.
double rayleigh_quotient(const MixingMatrix& w, const Eigen::VectorXd& v) {
  CompensatedSum sum;
  for (int i = 0; i < w.nodes(); ++i)
    for (const MixingWeight& entry : w.row(i)) {
      const double difference = v(i) - v(entry.column);
      sum.add(0.5 * entry.weight * difference * difference);
    }
  return sum.value() / v.squaredNorm();
}

constexpr double kMinGap = 1e-14;
// A refined eigenvalue replaces the eigensolver's only if they agree within this tolerance.
constexpr double kRefinement = 1e-11;

struct Deciding {
  double mu = 0;  // eigenvalue of L
  double residual = 0;
  Eigen::VectorXd vector;
};

Deciding refine(const MixingMatrix& w, const Eigen::MatrixXd& l, double mu) {
  Eigen::VectorXd v = symmetric_eigenvector(l, mu, true);
  const double refined = rayleigh_quotient(w, v);
  if (std::abs(refined - mu) <= kRefinement) mu = refined;
  const double residual = (l * v - mu * v).norm();
  return {mu, residual, std::move(v)};
}

// Sets one eigenvalue per connected component to exactly 0, and returns the index of the first. It
// picks the consecutive values closest to 0, which need not be the lowest if weights are negative.
Eigen::Index set_zeros(Eigen::VectorXd& mu, int components) {
  Eigen::Index best = 0;
  const auto distance = [&](Eigen::Index k) {
    return std::max(std::abs(mu(k)), std::abs(mu(k + components - 1)));
  };
  for (Eigen::Index k = 1; k + components <= mu.size(); ++k)
    if (distance(k) < distance(best)) best = k;
  mu.segment(best, components).setZero();
  return best;
}

constexpr double kDefective = 1e-10;

// Returns the largest |λ|, excluding the eigenvalue 1 of the constant vector.
double second_modulus(std::span<const std::complex<double>> values) {
  const auto one = std::ranges::min_element(
      values, {}, [](std::complex<double> x) { return std::abs(x - 1.0); });
  double largest = 0;
  for (auto value = values.begin(); value != values.end(); ++value)
    if (value != one) largest = std::max(largest, std::abs(*value));
  return largest;
}

}  // namespace

Spectrum dense_spectrum(const MixingMatrix& w, const MixingCheck& check,
                        const SpectrumOptions& options) {
  const int n = w.nodes();
  const Eigen::MatrixXd l = laplacian(w);
  Eigen::VectorXd mu = symmetric_eigenvalues(l);
  const Eigen::Index zero = set_zeros(mu, check.connected ? 1 : component_count(graph_of(w)));
  Spectrum result;
  result.method = SpectrumMethod::kDense;
  result.normal = true;
  if (n == 1) {
    set_gap(result, 1);
    result.lambda_n = 1;
  } else {
    const Eigen::Index second = zero == 0 ? 1 : 0;  // extremes on the complement of 1
    const Eigen::Index last = zero == n - 1 ? n - 2 : n - 1;
    const bool second_decides = 1 - mu(second) >= mu(last) - 1;
    const Deciding deciding = refine(w, l, second_decides ? mu(second) : mu(last));
    result.residual = deciding.residual;
    if (check.connected && second_decides) {
      mu(second) = deciding.mu;
      for (Eigen::Index k = second + 1; k < n && k != zero && mu(k) < mu(second); ++k)
        mu(k) = mu(second);  // repeated eigenvalue: keep the order ascending
    }
    set_ends(result, mu(second), mu(last));
    if (options.fiedler && check.connected) {
      const Eigen::VectorXd v =
          second_decides ? deciding.vector : symmetric_eigenvector(l, mu(second), true);
      result.fiedler.assign(v.begin(), v.end());
    }
  }
  Eigenvalues& eigenvalues = result.eigenvalues.emplace();
  for (const double x : mu) eigenvalues.values.emplace_back(1 - x);
  return result;
}

Spectrum dense_general_spectrum(const MixingMatrix& w, const MixingCheck& check, bool eigenvalues) {
  Spectrum result;
  if (check.doubly_stochastic()) {
    result.method = SpectrumMethod::kDense;
    Eigen::MatrixXd deviation = to_dense(w);
    deviation.array() -= 1.0 / w.nodes();
    const double gap = 1 - largest_singular_value(std::move(deviation));
    set_gap(result, std::abs(gap) < kMinGap ? 0 : gap);
  }
  const bool sums_to_one = check.row_stochastic() || check.column_stochastic();
  if (!eigenvalues && !(sums_to_one && !result.beta)) return result;
  result.method = SpectrumMethod::kDense;
  const GeneralEigenvalues found = general_eigenvalues(to_dense(w));
  Eigenvalues& all = result.eigenvalues.emplace(Eigenvalues{false, {}});
  all.values.assign(found.values.begin(), found.values.end());
  if (sums_to_one) result.slem = second_modulus(all.values);
  sort_descending(all);
  if (found.error > kDefective)
    result.note = fmt::format(
        "eigenvalues are only accurate to about {:.0e}: W is nearly defective", found.error);
  return result;
}

namespace {

struct NamedMethod {
  SpectrumMethod method;
  std::string_view name;
};
constexpr std::array kMethods = {NamedMethod{SpectrumMethod::kAuto, "auto"},
                                 NamedMethod{SpectrumMethod::kClosedForm, "closed_form"},
                                 NamedMethod{SpectrumMethod::kDense, "dense"},
                                 NamedMethod{SpectrumMethod::kShiftInvert, "shift_invert"},
                                 NamedMethod{SpectrumMethod::kLanczos, "lanczos"}};

constexpr double kRoundedGap = 1e-13;  // rounding error of 1 − |λ| for |λ| near 1

[[noreturn]] void refuse(SpectrumMethod method, const std::string& why, const char* allowed) {
  base::Problem problem;
  problem.key = "method";
  problem.what = fmt::format("{} {}", to_string(method), why);
  problem.allowed = fmt::format("use {}", allowed);
  throw base::InputError(std::move(problem));
}

// Returns the requested method, or for kAuto the first one that applies.
SpectrumMethod choose(const MixingMatrix& w, const MixingCheck& check,
                      const SpectrumOptions& options) {
  const bool symmetric = check.symmetric() && check.row_stochastic();
  const int n = w.nodes();
  const int dense_limit = symmetric ? options.limits.symmetric : options.limits.general;
  switch (options.method) {
    case SpectrumMethod::kAuto:
      break;
    case SpectrumMethod::kClosedForm:
      if (options.known == nullptr)
        refuse(options.method, "isn't available for this graph and these weights",
               "auto, dense, shift_invert or lanczos");
      return options.method;
    case SpectrumMethod::kDense:
      if (n > dense_limit)
        refuse(options.method, fmt::format("isn't available for {} nodes", n),
               fmt::format("auto, or at most {} nodes", dense_limit).c_str());
      return options.method;
    case SpectrumMethod::kShiftInvert:
      if (!symmetric) refuse(options.method, "needs a symmetric W", "auto, dense or lanczos");
      return n < 3 ? SpectrumMethod::kDense : options.method;
    case SpectrumMethod::kLanczos:
      return n < 3 ? SpectrumMethod::kDense : options.method;
  }
  if (options.known != nullptr) return SpectrumMethod::kClosedForm;
  const int automatic = std::min(
      dense_limit, symmetric && !options.eigenvalues ? options.limits.automatic : dense_limit);
  return n <= automatic ? SpectrumMethod::kDense : SpectrumMethod::kAuto;
}

// Extreme eigenvalues on the complement of 1. The one closest to 0 belongs to the constant vector.
struct RealEnds {
  double low = 0, high = 0;
};

RealEnds ends_without_zero(const KnownEigenvalues& known) {
  std::size_t zero = 0;
  for (std::size_t k = 1; k < known.size(); ++k)
    if (std::abs(known[k]) < std::abs(known[zero])) zero = k;
  RealEnds ends{known[zero == 0 ? 1 : 0].real(), known[zero == 0 ? 1 : 0].real()};
  for (std::size_t k = 0; k < known.size(); ++k) {
    if (k == zero) continue;
    ends.low = std::min(ends.low, known[k].real());
    ends.high = std::max(ends.high, known[k].real());
  }
  return ends;
}

double gap_of_normal(const KnownEigenvalues& known) {
  if (known.size() == 1) return 1;
  std::vector<double> gaps;  // 1 − |1 − μ| = (2 Re μ − |μ|²) / (1 + |1 − μ|), without cancellation
  for (const std::complex<double>& mu : known)
    gaps.push_back((2 * mu.real() - std::norm(mu)) / (1 + std::abs(1.0 - mu)));
  // The smallest gap is the constant vector's 0, or equally small, so skip it.
  std::ranges::nth_element(gaps, gaps.begin() + 1);
  return gaps[1];
}

void fix_sign(std::vector<double>& vector) {
  double largest = 0;
  for (const double x : vector) largest = std::max(largest, std::abs(x));
  const auto first =
      std::ranges::find_if(vector, [&](double x) { return std::abs(x) > 1e-6 * largest; });
  if (first != vector.end() && *first < 0)
    for (double& x : vector) x = -x;
}

}  // namespace

std::string_view to_string(SpectrumMethod method) {
  return std::ranges::find(kMethods, method, &NamedMethod::method)->name;
}

std::optional<SpectrumMethod> parse_spectrum_method(std::string_view name) {
  const auto found = std::ranges::find(kMethods, name, &NamedMethod::name);
  if (found == kMethods.end()) return std::nullopt;
  return found->method;
}

void set_gap(Spectrum& result, double gap) {
  result.spectral_gap = gap;
  result.beta = 1 - gap;
  result.p = gap * (2 - gap);
}

void set_ends(Spectrum& result, double mu2, double mu_n) {
  result.lambda2 = 1 - mu2;
  result.lambda_n = 1 - mu_n;
  // With β = |1 − μ|, the gap is μ if λ₂ is positive and dominates, and 2 − μ if λ_n dominates.
  const bool second_decides = 1 - mu2 >= mu_n - 1;
  double gap = second_decides && mu2 <= 1 ? mu2 : 1 - std::abs(1 - (second_decides ? mu2 : mu_n));
  if (!second_decides && std::abs(gap) < kRoundedGap) gap = 0;  // λ_n = −1 up to rounding
  set_gap(result, gap);
  result.slem = result.beta;
}

Spectrum known_spectrum(const KnownEigenvalues& known, bool symmetric, bool eigenvalues) {
  Spectrum result;
  result.method = SpectrumMethod::kClosedForm;
  result.normal = true;
  if (!symmetric) {
    set_gap(result, gap_of_normal(known));
    result.slem = result.beta;
  } else if (known.size() == 1) {
    result.lambda_n = 1;
    set_gap(result, 1);
  } else {
    const RealEnds ends = ends_without_zero(known);
    set_ends(result, ends.low, ends.high);
  }
  if (!eigenvalues) return result;
  Eigenvalues& all = result.eigenvalues.emplace();
  all.real = symmetric;
  for (const std::complex<double>& mu : known)
    all.values.push_back(symmetric ? 1 - mu.real() : 1.0 - mu);
  sort_descending(all);
  return result;
}

void sort_descending(Eigenvalues& eigenvalues) {
  std::ranges::sort(eigenvalues.values, [](std::complex<double> a, std::complex<double> b) {
    return a.real() != b.real() ? a.real() > b.real() : a.imag() > b.imag();
  });
}

Spectrum spectrum(const MixingMatrix& w, const SpectrumOptions& options) {
  return spectrum(w, check_mixing(w), options);
}

Spectrum spectrum(const MixingMatrix& w, const MixingCheck& check, const SpectrumOptions& options) {
  CONSIM_ASSERT(w.nodes() >= 1 && options.threads >= 1, w.nodes(), options.threads);
  const bool symmetric = check.symmetric() && check.row_stochastic();
  const SpectrumMethod method = choose(w, check, options);
  Spectrum result;
  if (method == SpectrumMethod::kClosedForm) {
    result = known_spectrum(*options.known, symmetric, options.eigenvalues);
    if (options.fiedler) {  // closed forms give no eigenvectors
      SpectrumOptions numerical = options;
      numerical.method = SpectrumMethod::kAuto;
      numerical.known = nullptr;
      result.fiedler = spectrum(w, check, numerical).fiedler;
    }
  } else if (method == SpectrumMethod::kDense) {
    result = symmetric ? dense_spectrum(w, check, options)
                       : dense_general_spectrum(w, check, options.eigenvalues);
  } else if (symmetric) {
    result = iterative_spectrum(w, check, options);
  } else if (check.doubly_stochastic()) {
    result = iterative_general_spectrum(w, options);
  } else if (options.eigenvalues) {
    result.note =
        fmt::format("the eigenvalues aren't computed, because {} nodes exceed the limit of {}",
                    w.nodes(), options.limits.general);
  }
  fix_sign(result.fiedler);
  return result;
}

namespace {

// Returns 1 − λ₂. Uses the gap if λ₂ determines it, because that is more accurate than subtracting.
double one_minus_lambda2(const Spectrum& found) {
  const bool decides = *found.lambda2 >= -*found.lambda_n;
  return decides ? *found.spectral_gap : 1 - *found.lambda2;
}

// The smallest singular value of I − W is the 0 of the constant vector, so take the next one.
double second_smallest_singular_value(const MixingMatrix& w) {
  const int n = w.nodes();
  Eigen::MatrixXd move = Eigen::MatrixXd::Identity(n, n) - to_dense(w);
  // Remove the rounding error in the row sums, so that the constant vector has singular value 0.
  const Eigen::VectorXd means = move.rowwise().mean();
  move.colwise() -= means;
  return singular_values(std::move(move))(n - 2);
}

}  // namespace

std::optional<double> smallest_move(const MixingMatrix& w) {
  const MixingCheck check = check_mixing(w);
  CONSIM_ASSERT(check.row_stochastic(), check.max_row_sum_error);
  if (w.nodes() < 2) return std::nullopt;
  if (!check.connected) return 0;
  if (check.symmetric()) {
    const Spectrum found = spectrum(w, check, {});
    if (!found.converged || !found.lambda2) return std::nullopt;
    return std::max(0.0, one_minus_lambda2(found));
  }
  if (w.nodes() > DenseLimits{}.general) return std::nullopt;
  return second_smallest_singular_value(w);
}

}  // namespace consim::topologies
