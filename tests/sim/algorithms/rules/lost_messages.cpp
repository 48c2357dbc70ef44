// What algorithms do when messages never come, against their formulas with the W that is left.
#include <boost/test/data/monomorphic.hpp>
#include <boost/test/data/test_case.hpp>
#include <boost/test/unit_test.hpp>

#include "sim/algorithms/rules/dsgd.h"
#include "sim/algorithms/rules/gradient_tracking.h"
#include "sim/cluster/nodes/disturbances.h"
#include "tests/sim/algorithms/rule_run.h"

using namespace consim;
using Eigen::MatrixXd;

BOOST_AUTO_TEST_SUITE(lost_messages)

namespace {

namespace data = boost::unit_test::data;

constexpr double kRate = 0.3;
constexpr std::uint32_t kSteps = 40;

sim::Loss loss_of(sim::Loss::Kind kind) { return {.kind = kind, .probability = 0.3}; }

// The weight of a lost message goes to its receiver.
MatrixXd left_of(MatrixXd w, const sim::Loss& loss, std::uint32_t step) {
  for (int to = 0; to < w.rows(); ++to)
    for (int from = 0; from < w.cols(); ++from)
      if (from != to && is_lost(loss, tests::kClusterSeed, {from, to, step, 0}))
        w(to, to) += std::exchange(w(to, from), 0);
  return w;
}

}  // namespace

// 40 steps, each with a few roundings of numbers of size 1.
BOOST_DATA_TEST_CASE(dsgd_mixes_a_nodes_own_parameters_in_their_place,
                     tests::kGraphs* data::make({0, 1}), graph, both_ways) {
  const topologies::MixingSequence mixing = tests::mixing_of(graph);
  const MatrixXd w = tests::dense_matrix(mixing.at(0));
  const models::Quadratic learner = tests::hills(mixing.nodes());
  const MatrixXd minima = tests::minima_of(learner);
  const sim::Loss loss = loss_of(both_ways ? sim::Loss::Kind::kLinks : sim::Loss::Kind::kMessages);
  tests::RuleRun run(learner, {.w = mixing,
                               .make = tests::rule(sim::Dsgd::Config{}),
                               .rate = kRate,
                               .steps = kSteps,
                               .loss = loss});
  MatrixXd x = run.rows(sim::kModel);
  double most_moved = 0;
  run.train([&](std::uint32_t step) {
    const MatrixXd left = left_of(w, loss, step);
    x = left * (x - kRate * tests::kCurvature * (x - minima));
    BOOST_TEST((run.rows(sim::kModel) - x).norm() < 1e-12);
    most_moved = std::max(most_moved, (left.colwise().sum().array() - 1).abs().maxCoeff());
  });
  BOOST_TEST((most_moved > 0.1) == (both_ways == 0));
}

// Sums of 8 numbers of size 1, rounded some 40 times.
BOOST_DATA_TEST_CASE(trackers_keep_the_mean_of_the_gradients_when_links_fail, tests::kGraphs,
                     graph) {
  const topologies::MixingSequence mixing = tests::mixing_of(graph);
  const models::Quadratic learner = tests::hills(mixing.nodes());
  tests::RuleRun run(learner, {.w = mixing,
                               .make = tests::rule(sim::GradientTracking::Config{}),
                               .rate = kRate,
                               .steps = kSteps,
                               .loss = loss_of(sim::Loss::Kind::kLinks)});
  run.train([&](std::uint32_t) {
    const MatrixXd tracker = run.rows(run.variables.declare("tracker"));
    const MatrixXd gradient = run.rows(run.variables.declare("last_gradient"));
    BOOST_TEST((tracker.colwise().mean() - gradient.colwise().mean()).norm() < 1e-13);
  });
}

BOOST_AUTO_TEST_SUITE_END()
