#include "analysis/least_squares.h"

#include <Eigen/Core>
#include <Eigen/QR>
#include <cmath>
#include <limits>
#include <unsupported/Eigen/LevenbergMarquardt>

#include "base/check.h"

namespace consim::analysis {
namespace {

using Eigen::Index;
using Eigen::MatrixXd;
using Eigen::VectorXd;

constexpr double kInfinite = std::numeric_limits<double>::infinity();

std::vector<double> numbers(const VectorXd& x) { return {x.begin(), x.end()}; }

// Adapts the residuals to the interface of Eigen's solver.
class Problem : public Eigen::DenseFunctor<double> {
 public:
  Problem(const Residuals& residuals, std::size_t inputs, std::size_t values)
      : DenseFunctor(static_cast<int>(inputs), static_cast<int>(values)), residuals_(residuals) {}

  int operator()(const VectorXd& x, VectorXd& result) const {
    result = vector(residuals_(numbers(x)));
    return 0;
  }

  int df(const VectorXd& x, MatrixXd& jacobian) const {
    const VectorXd here = vector(residuals_(numbers(x)));
    for (Index k = 0; k < x.size(); ++k)
      for (const double step : {kDerivativeStep, -kDerivativeStep}) {
        VectorXd moved = x;
        moved[k] += step;
        const auto there = residuals_(numbers(moved));
        if (!there && step > 0) continue;
        jacobian.col(k) = (vector(there) - here) / step;
        break;
      }
    return 0;
  }

 private:
  // Infeasible points get large residuals, so that the solver avoids them.
  VectorXd vector(const std::optional<std::vector<double>>& found) const {
    if (!found) return VectorXd::Constant(values(), 1e6);
    return Eigen::Map<const VectorXd>(found->data(), values());
  }

  const Residuals& residuals_;
};

}  // namespace

Fit least_squares(const Residuals& residuals, std::vector<double> start) {
  const auto first = residuals(start);
  CONSIM_ASSERT(first && first->size() >= start.size(), start.size());
  Problem problem(residuals, start.size(), first->size());
  VectorXd x = Eigen::Map<const VectorXd>(start.data(), std::ssize(start));
  Eigen::LevenbergMarquardt<Problem> solver(problem);
  solver.minimize(x);
  VectorXd left(problem.values());
  MatrixXd jacobian(problem.values(), problem.inputs());
  problem(x, left);
  problem.df(x, jacobian);
  Fit fit{numbers(x), std::vector<double>(start.size(), kInfinite)};
  const Index more = jacobian.rows() - jacobian.cols();
  const Problem::QRSolver decomposition(jacobian);
  if (more == 0 || decomposition.rank() < jacobian.cols()) return fit;
  // The covariance is σ² (JᵀJ)⁻¹ = σ² J⁺ J⁺ᵀ, and column i of J⁺ solves J c = eᵢ.
  VectorXd squares = VectorXd::Zero(x.size());
  for (Index i = 0; i < jacobian.rows(); ++i) {
    const VectorXd unit = VectorXd::Unit(jacobian.rows(), i), column = decomposition.solve(unit);
    squares += column.cwiseAbs2();
  }
  const double variance = left.squaredNorm() / static_cast<double>(more);
  for (Index k = 0; k < x.size(); ++k)
    fit.error[static_cast<std::size_t>(k)] = std::sqrt(variance * squares[k]);
  return fit;
}

}  // namespace consim::analysis
