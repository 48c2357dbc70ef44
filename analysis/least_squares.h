// Nonlinear least squares: minimizes Σ r_i(x)² with the Levenberg-Marquardt method.
//
//   const Fit fit = least_squares(residuals, {0, 0});
//   fit.x[0];  fit.error[0];     // a parameter and its standard error
//
// Derivatives are finite differences with step kDerivativeStep, so x should be of order 1 (such as
// the logarithm of a factor), and r smooth on that scale.
//
// Standard errors assume independent residuals with equal variance. They are infinite unless there
// are more residuals than parameters and the residuals determine every parameter. Source:
// more1978levenberg.
#pragma once

#include <functional>
#include <optional>
#include <vector>

namespace consim::analysis {

inline constexpr double kDerivativeStep = 0.01;

struct Fit {
  std::vector<double> x;
  std::vector<double> error;  ///< standard error of each parameter
};

/// Returns the residuals at x, always the same number of them, or nothing if x is infeasible.
using Residuals = std::function<std::optional<std::vector<double>>(const std::vector<double>& x)>;

/// Requires a feasible start and at least as many residuals as parameters. Each parameter must be
/// able to move by kDerivativeStep in at least one direction.
Fit least_squares(const Residuals& residuals, std::vector<double> start);

}  // namespace consim::analysis
