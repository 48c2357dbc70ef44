#include "analysis/graph_layout.h"

#include <Eigen/Core>
#include <algorithm>
#include <cmath>
#include <limits>
#include <numbers>

#include "base/check.h"
#include "topologies/dense.h"
#include "topologies/graph_structure.h"

namespace consim::analysis {

namespace {

using Eigen::MatrixXd;
using topologies::product;
using Places = MatrixXd;  ///< one row per node, and two columns

MatrixXd distances_of(const topologies::Graph& graph) {
  const int n = graph.nodes();
  const auto both_ways = topologies::Graph::undirected(n, graph.edge_list());
  MatrixXd d(n, n);
  for (int i = 0; i < n; ++i) {
    const std::vector<int> from_i = topologies::distances(both_ways, i);
    d.col(i) = Eigen::Map<const Eigen::VectorXi>(from_i.data(), n).cast<double>();
  }
  const double apart = d.maxCoeff() + 1;
  return (d.array() < 0).select(apart, d);
}

// Places nodes 0, …, n − 1 clockwise from the top, with slightly perturbed radii: a start as
// symmetric as the graph could be orthogonal to a direction that the layout needs.
Places circle(int n) {
  Places x(n, 2);
  for (int i = 0; i < n; ++i) {
    const double angle = 2 * std::numbers::pi * i / n, radius = 1 - 0.01 * std::sin(i * i);
    x.row(i) << radius * std::sin(angle), -radius * std::cos(angle);
  }
  return x;
}

void centre(Places& x) { x.rowwise() -= x.colwise().mean().eval(); }

// Gram–Schmidt. Returns the lengths that it divides by; a column of length 0 stays 0.
Eigen::RowVector2d orthonormalize(Places& x) {
  const double first = x.col(0).norm();
  x.col(0).normalize();
  x.col(1) -= x.col(0).dot(x.col(1)) * x.col(0);
  const double second = x.col(1).norm();
  x.col(1).normalize();
  return {first, second};
}

// The two leading eigenvectors of −½ J D² J times the roots of their eigenvalues, by orthogonal
// iteration.
Places classical_scaling(const MatrixXd& d) {
  constexpr int kIterations = 30;
  const MatrixXd squares = -0.5 * d.array().square();
  Places x = circle(static_cast<int>(d.rows()));
  Eigen::RowVector2d eigenvalues;
  for (int k = 0; k < kIterations; ++k) {
    centre(x);
    x = product(squares, x);
    centre(x);
    eigenvalues = orthonormalize(x);
  }
  return x.array().rowwise() * eigenvalues.array().sqrt();
}

// Sets the diagonal so that each row sums to 0.
void close_laplacian(MatrixXd& l) {
  l.diagonal().setZero();
  l.diagonal() = -l.rowwise().sum();
}

Places least_stress(const MatrixXd& d) {
  constexpr int kMaxSteps = 300;
  constexpr double kMinImprovement = 1e-4;  ///< minimum relative decrease in stress per step
  const auto n = static_cast<double>(d.rows());
  MatrixXd l = -d.array().square().inverse();
  close_laplacian(l);
  l.array() += 1 / n;  // removes the null space of L (translations)
  const MatrixXd inverse = topologies::solve_linear(l, MatrixXd::Identity(d.rows(), d.rows()));

  Places x = classical_scaling(d);
  double before = std::numeric_limits<double>::infinity();
  MatrixXd apart(d.rows(), d.cols());
  for (int step = 0; step < kMaxSteps; ++step) {
    for (Eigen::Index j = 0; j < d.cols(); ++j)
      for (Eigen::Index i = 0; i < d.rows(); ++i) {
        const double across = x(i, 0) - x(j, 0), down = x(i, 1) - x(j, 1);
        apart(i, j) = std::max(1e-9, std::sqrt(across * across + down * down));
      }
    apart.diagonal().setZero();
    const double stress = (apart - d).cwiseQuotient(d.cwiseMax(1)).squaredNorm();
    if (stress >= (1 - kMinImprovement) * before) break;
    before = stress;
    apart = -(d.cwiseProduct(apart)).cwiseInverse();
    close_laplacian(apart);
    x = product(inverse, product(apart, x));
  }
  return x;
}

}  // namespace

std::vector<Point> lay_out(const topologies::Graph& graph) {
  CONSIM_ASSERT(graph.nodes() >= 1, graph.nodes());
  if (graph.nodes() == 1) return {{0.5, 0.5}};
  Places x = least_stress(distances_of(graph));
  const Eigen::RowVector2d low = x.colwise().minCoeff(), high = x.colwise().maxCoeff();
  x = (x.rowwise() - (low + high) / 2) / (high - low).maxCoeff();
  std::vector<Point> points;
  for (Eigen::Index i = 0; i < x.rows(); ++i) points.push_back({0.5 + x(i, 0), 0.5 + x(i, 1)});
  return points;
}

}  // namespace consim::analysis
