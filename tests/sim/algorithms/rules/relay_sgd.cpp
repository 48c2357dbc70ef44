// RelaySGD on trees, on quadratics whose nodes have different minima.
#include "sim/algorithms/rules/relay_sgd.h"

#include <boost/test/data/monomorphic.hpp>
#include <boost/test/data/test_case.hpp>
#include <boost/test/unit_test.hpp>

#include "tests/sim/algorithms/rule_run.h"

using namespace consim;
using Eigen::MatrixXd;

BOOST_AUTO_TEST_SUITE(relay_sgd)

namespace {

namespace data = boost::unit_test::data;

constexpr double kRate = 0.3;

const auto kTrees = data::make({"path:n=6", "star:n=7", "binary_tree:n=11"});

// The lengths of the ways between all nodes, as powers of the adjacency matrix say.
Eigen::MatrixXi distances(const MatrixXd& w) {
  const auto n = w.rows();
  const MatrixXd step = (w.array() != 0).cast<double>();
  MatrixXd reached = MatrixXd::Identity(n, n);
  Eigen::MatrixXi result = Eigen::MatrixXi::Constant(n, n, -1);
  for (int length = 0; length < n; ++length) {
    for (Eigen::Index i = 0; i < n; ++i)
      for (Eigen::Index j = 0; j < n; ++j)
        if (result(i, j) < 0 && reached(i, j) > 0) result(i, j) = length;
    reached = reached * (step + MatrixXd::Identity(n, n));
  }
  return result;
}

}  // namespace

// The mean over the nodes j within distance r + 1 of x̃_j from max(dist − 1, 0) steps ago, in step
// r, or with the node's initial model instead of the others. 30 steps, each with a few roundings
// of numbers of size 1.
BOOST_DATA_TEST_CASE(each_node_averages_over_parameters_as_old_as_the_way,
                     kTrees* data::make({false, true}), graph, substitutes) {
  using enum sim::RelaySgd::Normalization;
  const sim::RelaySgd::Config config{substitutes ? kNodes : kReceived};
  const topologies::MixingSequence w = tests::mixing_of(graph);
  const models::Quadratic learner = tests::hills(w.nodes());
  const Eigen::MatrixXi distance = distances(tests::dense_matrix(w.at(0)));
  tests::RuleRun run(learner, {w, tests::rule(config), kRate, 30});
  MatrixXd x = run.rows(sim::kModel);
  const MatrixXd initial = x;
  std::vector<MatrixXd> steps;
  run.train([&](std::uint32_t step) {
    steps.push_back(x - kRate * tests::kCurvature * (x - tests::minima_of(learner)));
    for (Eigen::Index i = 0; i < x.rows(); ++i) {
      Eigen::RowVectorXd sum = Eigen::RowVectorXd::Zero(x.cols());
      int count = 0;
      for (Eigen::Index j = 0; j < x.rows(); ++j) {
        const int age = std::max(distance(i, j) - 1, 0);
        const bool has_arrived = age <= static_cast<int>(step);
        if (!has_arrived && !substitutes) continue;
        sum += has_arrived ? MatrixXd(steps[step - static_cast<std::uint32_t>(age)].row(j))
                           : MatrixXd(initial.row(i));
        ++count;
      }
      x.row(i) = sum / count;
    }
    BOOST_TEST((run.rows(sim::kModel) - x).norm() < 1e-12);
  });
}

// Only roundings remain after 2000 steps.
BOOST_DATA_TEST_CASE(all_nodes_reach_the_exact_minimum_with_momentum_too, kTrees, graph) {
  const topologies::MixingSequence w = tests::mixing_of(graph);
  const models::Quadratic learner = tests::hills(w.nodes());
  tests::RuleRun run(
      learner, {w, tests::rule(sim::RelaySgd::Config{}), 0.05, 2000, sim::Sgd{.momentum = 0.5}});
  run.train();
  BOOST_TEST(run.rows(sim::kModel).norm() < 1e-11);
}

BOOST_AUTO_TEST_SUITE_END()
