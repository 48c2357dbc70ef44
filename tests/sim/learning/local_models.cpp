// Nodes' own models are evaluated as they end a step, whatever the nodes do afterwards.
#include <algorithm>
#include <boost/test/unit_test.hpp>
#include <cmath>
#include <numeric>

#include "sim/learning/evaluation.h"
#include "sim/learning/swarm.h"
#include "tests/support/toy_learner.h"

BOOST_AUTO_TEST_SUITE(local_models)
namespace {

using namespace consim;
using sim::LocalModels;
using sim::NodeId;
using sim::Sharpness;
using sim::Swarm;
using sim::Term;

constexpr int kNodes = 3;
constexpr std::int64_t kParts = 3;

using Vector = std::vector<double>;

double sum(std::span<const double> values) {
  return std::accumulate(values.begin(), values.end(), 0.0);
}

// The toy learner, with Σ x + Σ buffers of a model as what its local test has right in the last
// part; the other parts have nothing right.
class Worker final : public sim::LearnerWorker {
 public:
  explicit Worker(std::unique_ptr<sim::LearnerWorker> inner) : inner_(std::move(inner)) {}
  double loss_and_gradient(sim::BatchPlace place, sim::ConstRow x, sim::Row buffers,
                           sim::Row gradient) override {
    return inner_->loss_and_gradient(place, x, buffers, gradient);
  }
  sim::Score evaluate(sim::Split split, std::int64_t part, sim::ConstRow x,
                      sim::ConstRow buffers) override {
    if (split != sim::Split::kLocalTest) return inner_->evaluate(split, part, x, buffers);
    const double all = sum(x.as<double>()) + sum(buffers.as<double>());
    return {.loss = 0, .correct = part + 1 == kParts ? all : 0, .samples = 1};
  }

 private:
  std::unique_ptr<sim::LearnerWorker> inner_;
};

class Learner final : public tests::ToyLearner {
 public:
  Learner()
      : ToyLearner({.nodes = kNodes,
                    .dimension = 5000,
                    .buffers = 6,
                    .scalar = sim::Scalar::kDouble,
                    .parts = kParts}) {}
  std::unique_ptr<sim::LearnerWorker> make_worker() const override {
    return std::make_unique<Worker>(ToyLearner::make_worker());
  }
};

const Learner kLearner;

Swarm::Config config(int threads, LocalModels local_models, std::int64_t steps = 2) {
  Swarm::Config result{.threads = threads};
  result.learning_rate.peak = 0.25;
  result.plan = {.steps = steps, .evaluate_every = 1, .local_models = local_models};
  return result;
}

void local_step(Swarm& swarm, NodeId node, std::uint32_t step) {
  swarm.compute(node, step);
  swarm.apply(node, sim::kGradient);
}

// Every node ends step 0, mixes, and ends step 1 before the next node begins.
void run_ahead(Swarm& swarm) {
  for (NodeId i = 0; i < kNodes; ++i) {
    local_step(swarm, i, 0);
    swarm.end_step(i, 0);
    swarm.combine(i, sim::kModel,
                  std::array{sim::own(sim::kModel, 0.5),
                             Term{swarm.share((i + 1) % kNodes, sim::kModel), 0.5}});
    local_step(swarm, i, 1);
    swarm.end_step(i, 1);
  }
}

// What one local step makes of a node's initial point and buffers.
double right_after_first_step(NodeId node) {
  Vector x(5000), buffers(6);
  kLearner.initial_point(node, {sim::Scalar::kDouble, x.data(), 5000},
                         {sim::Scalar::kDouble, buffers.data(), 6});
  for (std::size_t j = 0; j < buffers.size(); ++j) buffers[j] = 0.9 * buffers[j] + 0.1 * x[j];
  Swarm alone(kLearner, config(1, LocalModels::kNever));
  local_step(alone, node, 0);
  return sum(alone.parameters(node)) + sum(buffers);
}

std::vector<double> values(const sim::Evaluation& found) {
  return {found.local_test_accuracy_mean, found.local_test_accuracy_min,
          found.local_test_accuracy_max};
}

std::vector<double> both_steps(Swarm& swarm) {
  std::vector<double> found;
  for (const std::uint32_t step : {0u, 1u}) {
    swarm.measure(step);
    for (const double value : values(*swarm.evaluate())) found.push_back(value);
  }
  return found;
}

BOOST_AUTO_TEST_CASE(a_nodes_model_is_the_one_that_ends_the_step_though_the_node_went_on) {
  Vector right;
  for (NodeId i = 0; i < kNodes; ++i) right.push_back(right_after_first_step(i));
  const auto [least, greatest] = std::minmax_element(right.begin(), right.end());
  // Sums of 5000 numbers of order one, added in the same order: a few last digits.
  const auto tolerance = boost::test_tools::tolerance(1e-10);
  for (const int threads : {1, 4}) {
    Swarm swarm(kLearner, config(threads, LocalModels::kAlways));
    run_ahead(swarm);
    swarm.measure(0);
    const sim::Evaluation found = swarm.evaluate().value();
    BOOST_TEST(found.local_test_accuracy_mean == sum(right) / kNodes / kParts, tolerance);
    BOOST_TEST(found.local_test_accuracy_min == *least / kParts, tolerance);
    BOOST_TEST(found.local_test_accuracy_max == *greatest / kParts, tolerance);
  }
}

// After a local step from the initial point, the first mixing begins with what the step has left.
BOOST_AUTO_TEST_CASE(a_nodes_model_before_the_mixing_is_the_one_that_enters_it) {
  Vector right;
  for (NodeId i = 0; i < kNodes; ++i) right.push_back(right_after_first_step(i));
  for (const int threads : {1, 4}) {
    Swarm::Config with = config(threads, LocalModels::kAlways);
    with.plan.before_mixing = true;
    Swarm swarm(kLearner, with);
    for (NodeId i = 0; i < kNodes; ++i) {
      local_step(swarm, i, 0);
      swarm.enter_mixing(i, 0);
      swarm.combine(i, sim::kModel, std::array{sim::own(sim::kModel, 0.5)});
      swarm.end_step(i, 0);
    }
    swarm.measure(0);
    const sim::Evaluation found = swarm.evaluate().value();
    // Sums of 5000 numbers of order one, as above: a few last digits.
    const auto tolerance = boost::test_tools::tolerance(1e-10);
    BOOST_TEST(found.local_test_accuracy_before_mixing == sum(right) / kNodes / kParts, tolerance);
    BOOST_TEST(found.local_test_accuracy_before_mixing != found.local_test_accuracy_mean);
    BOOST_TEST(swarm.spread().local_test_accuracy_before_mixing[1] == right[1] / kParts, tolerance);
  }
}

BOOST_AUTO_TEST_CASE(the_plan_says_in_which_evaluations) {
  const auto has_values = [](LocalModels when) {
    Swarm swarm(kLearner, config(1, when));
    run_ahead(swarm);
    const std::vector<double> found = both_steps(swarm);
    return std::pair{!std::isnan(found[0]), !std::isnan(found[3])};
  };
  BOOST_TEST((has_values(LocalModels::kNever) == std::pair{false, false}));
  BOOST_TEST((has_values(LocalModels::kEnd) == std::pair{false, true}));
  BOOST_TEST((has_values(LocalModels::kAlways) == std::pair{true, true}));
}

BOOST_AUTO_TEST_CASE(a_learner_without_test_samples_has_no_local_accuracy) {
  const tests::ToyLearner learner({.nodes = 1, .dimension = 4, .parts = 0});
  Swarm swarm(learner, config(1, LocalModels::kAlways, 1));
  local_step(swarm, 0, 0);
  swarm.end_step(0, 0);
  swarm.measure(0);
  for (const double value : values(swarm.evaluate().value())) BOOST_TEST(std::isnan(value));
}

BOOST_AUTO_TEST_CASE(threads_and_a_saved_state_change_no_bit) {
  Swarm reference(kLearner, config(1, LocalModels::kAlways));
  run_ahead(reference);
  base::Saver saver;
  reference.save(saver);
  const std::string bytes = saver.take();
  const std::vector<double> expected = both_steps(reference);
  for (const int threads : {2, 4}) {
    Swarm swarm(kLearner, config(threads, LocalModels::kAlways));
    run_ahead(swarm);
    BOOST_TEST((both_steps(swarm) == expected));
    Swarm loaded(kLearner, config(threads, LocalModels::kAlways));
    base::Loader loader(bytes);
    loaded.load(loader);
    BOOST_TEST((both_steps(loaded) == expected));
  }
}

// Beyond those that wait for the mean of their step (Measures::kKeptBytes, n a step here).
BOOST_AUTO_TEST_CASE(nodes_own_models_of_many_open_steps_keep_no_rows) {
  for (const int threads : {1, 4}) {
    Swarm swarm(kLearner, config(threads, LocalModels::kAlways, 20));
    for (std::uint32_t step = 0; step < 20; ++step)
      for (NodeId i = 0; i < kNodes - 1; ++i) {
        local_step(swarm, i, step);
        swarm.end_step(i, step);
      }
    swarm.drain();
    BOOST_TEST(swarm.open_steps() == 20u);
    BOOST_TEST(swarm.pool_rows() <= (3u + 20) * kNodes);
  }
}

// Eigenvalue and trace from products alone, against matrices whose spectrum is known.

Sharpness of_diagonal(const Vector& diagonal) {
  return sim::sharpness(
      [&](Vector& v) {
        for (std::size_t j = 0; j < v.size(); ++j) v[j] *= diagonal[j];
      },
      std::ssize(diagonal));
}

// 1 % is the tolerance of the residual.
BOOST_AUTO_TEST_CASE(of_a_diagonal_the_trace_is_exact) {
  Vector diagonal(1000);
  for (std::size_t j = 0; j < diagonal.size(); ++j) diagonal[j] = static_cast<double>(j) / 1000;
  diagonal[17] = 5;
  const Sharpness found = of_diagonal(diagonal);
  BOOST_TEST(found.eigenvalue == 5.0, boost::test_tools::tolerance(1e-2));
  BOOST_TEST(found.trace == 499.5 - 0.017 + 5, boost::test_tools::tolerance(1e-12));
  BOOST_TEST(found.trace_error < 1e-9);
}

BOOST_AUTO_TEST_CASE(the_largest_eigenvalue_is_found_beside_a_larger_negative_one) {
  Vector diagonal(300, 0.1);
  diagonal[3] = -40;
  diagonal[200] = 2;
  BOOST_TEST(of_diagonal(diagonal).eigenvalue == 2.0, boost::test_tools::tolerance(1e-2));
}

BOOST_AUTO_TEST_CASE(one_dimension_and_a_flat_function_have_an_answer) {
  BOOST_TEST(of_diagonal({-3}).eigenvalue == -3.0);
  BOOST_TEST(of_diagonal(Vector(10, 0.0)).eigenvalue == 0.0);
}

// H = a·11ᵀ + b·I: eigenvalues a·n + b and b, trace n (a + b). zᵀHz varies by 2·a²·n² (1 − 1/n).
BOOST_AUTO_TEST_CASE(the_traces_error_is_that_of_the_estimate) {
  constexpr double kA = 0.5, kB = 2;
  constexpr std::size_t kSize = 400;
  const Sharpness found = sim::sharpness(
      [&](Vector& v) {
        double sum = 0;
        for (const double value : v) sum += value;
        for (double& value : v) value = kA * sum + kB * value;
      },
      kSize);
  BOOST_TEST(found.eigenvalue == kA * kSize + kB, boost::test_tools::tolerance(1e-6));
  const double expected = kA * kSize * std::sqrt(2.0 / 16);
  BOOST_TEST(std::abs(found.trace - kSize * (kA + kB)) < 4 * expected);
  BOOST_TEST((found.trace_error > expected / 3 && found.trace_error < 3 * expected));
}

BOOST_AUTO_TEST_CASE(a_product_that_isnt_finite_ends_the_measurement_without_a_result) {
  int products = 0;
  const Sharpness found = sim::sharpness(
      [&](Vector& v) {
        ++products;
        v.front() = NAN;
      },
      5);
  BOOST_TEST((std::isnan(found.eigenvalue) && std::isnan(found.trace)));
  BOOST_TEST(std::isnan(found.trace_error));
  BOOST_TEST(products == 2);  // one for each
}

}  // namespace
BOOST_AUTO_TEST_SUITE_END()
