// Evaluations and checkpoints get the attributes of their own step, although the nodes run ahead.
#include "sim/learning/learner/node_models.h"

#include <array>
#include <boost/test/unit_test.hpp>
#include <string>

#include "sim/learning/swarm.h"
#include "tests/support/toy_learner.h"

BOOST_AUTO_TEST_SUITE(node_models)
namespace {

using namespace consim;
using sim::NodeId;

constexpr int kNodes = 3;

// Node i adds i + 1 characters in each step. The averaged model has those of all nodes.
struct Tallies final : sim::NodeModels {
  std::string& of(NodeId node) { return all.at(static_cast<std::size_t>(node)); }
  std::string attributes(NodeId node) override { return of(node); }
  void add_to_mean(NodeId node, std::string& mean, std::int64_t) override { mean += of(node); }
  std::string save(NodeId node) override { return of(node); }
  void load(NodeId node, const std::string& state) override { of(node) = state; }
  std::vector<base::NamedArray> late_tensors(const std::string&, int) override { return {}; }
  std::array<std::string, kNodes> all;
};

// A model's accuracy is the number of its characters.
struct TallyWorker final : sim::LearnerWorker {
  explicit TallyWorker(Tallies& all) : tallies(all) {}
  void choose_model(const sim::ModelChoice& next) override { choice = next; }
  double loss_and_gradient(sim::BatchPlace, sim::ConstRow, sim::Row, sim::Row gradient) override {
    std::ranges::fill(gradient.as<float>(), 1.0F);
    if (choice.is_own)
      tallies.of(choice.node).append(static_cast<std::size_t>(choice.node) + 1, '|');
    return 0;
  }
  sim::Score evaluate(sim::Split, std::int64_t, sim::ConstRow, sim::ConstRow) override {
    return {.correct = static_cast<double>(std::ranges::count(choice.attributes, '|')),
            .samples = 1};
  }
  Tallies& tallies;
  sim::ModelChoice choice;
};

struct TallyLearner final : tests::ToyLearner {
  TallyLearner() : ToyLearner({.nodes = kNodes, .dimension = 8, .parts = 1}) {}
  std::shared_ptr<sim::NodeModels> start_models(int) const override { return tallies; }
  std::unique_ptr<sim::LearnerWorker> make_worker() const override {
    return std::make_unique<TallyWorker>(*tallies);
  }
  std::shared_ptr<Tallies> tallies = std::make_shared<Tallies>();
};

void take_two_steps(sim::Swarm& swarm, std::uint32_t first) {
  for (NodeId node = 0; node < kNodes; ++node)
    for (const std::uint32_t step : {first, first + 1}) {
      swarm.compute(node, step);
      swarm.apply(node, sim::kGradient);
      swarm.end_step(node, step);
    }
}

BOOST_AUTO_TEST_CASE(each_evaluation_has_the_attributes_of_its_step_also_after_a_checkpoint) {
  for (const int threads : {1, 4}) {
    sim::Swarm::Config config{.threads = threads};
    config.plan = {.steps = 4, .evaluate_every = 1, .local_models = sim::LocalModels::kAlways};
    const TallyLearner learner, other;
    sim::Swarm whole(learner, config), resumed(other, config);
    take_two_steps(whole, 0);
    base::Saver saver;
    whole.save(saver);
    const std::string bytes = saver.take();
    base::Loader loader(bytes);
    resumed.load(loader);
    for (sim::Swarm* swarm : {&whole, &resumed}) {
      take_two_steps(*swarm, 2);
      for (std::uint32_t done = 1; done <= 4; ++done) {
        swarm->measure(done - 1);
        const sim::Evaluation found = swarm->evaluate().value();
        BOOST_TEST(found.test_accuracy == 6.0 * done);
        BOOST_TEST(found.local_test_accuracy_min == 1.0 * done);
        BOOST_TEST(found.local_test_accuracy_max == 3.0 * done);
      }
    }
  }
}

}  // namespace
BOOST_AUTO_TEST_SUITE_END()
