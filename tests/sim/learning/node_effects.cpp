// Idle blocks and parameters that the forward pass changes, against torch.optim's rules written
// out.
#include <array>
#include <boost/test/unit_test.hpp>
#include <cmath>
#include <optional>

#include "sim/learning/swarm.h"
#include "tests/support/toy_learner.h"

using namespace consim;

BOOST_AUTO_TEST_SUITE(node_effects)

namespace {

constexpr int kNodes = 3;
constexpr double kRate = 0.05, kDecay = 0.1;
constexpr std::array<std::size_t, 4> kOffsets{0, 5, 1030, 1037};  // of three blocks, and their end

bool is_idle(sim::BatchPlace at, std::size_t block) {
  return (at.node + at.step + static_cast<int>(block)) % 3 == 0;
}
// In odd steps the forward pass shrinks the parameters by an eighth, idle ones included.
double shrinkage(sim::BatchPlace at) { return at.step % 2 == 1 ? -0.125 : 0; }

// The loss is |x − 5|²/2 over the blocks that aren't idle, at the changed parameters.
class EffectsWorker final : public sim::LearnerWorker {
 public:
  double loss_and_gradient(sim::BatchPlace at, sim::ConstRow parameters, sim::Row,
                           sim::Row gradient) override {
    effects_ = {};
    for (std::size_t b = 0; b < 3; ++b) {
      if (is_idle(at, b)) effects_.idle.push_back(static_cast<std::int32_t>(b));
      for (std::size_t j = kOffsets[b]; j < kOffsets[b + 1]; ++j) {
        const float x = parameters.as<float>()[j], change = static_cast<float>(shrinkage(at)) * x;
        if (shrinkage(at) != 0) effects_.change.push_back(change);
        gradient.as<float>()[j] = is_idle(at, b) ? 0 : x + change - 5;
      }
    }
    return 1;
  }
  sim::StepEffects effects() override { return effects_; }
  sim::Score evaluate(sim::Split, std::int64_t, sim::ConstRow, sim::ConstRow) override {
    return {.samples = 1};
  }

 private:
  sim::StepEffects effects_;
};

class EffectsLearner final : public tests::ToyLearner {
 public:
  EffectsLearner() : ToyLearner({.nodes = kNodes, .dimension = 1037, .layers = {5, 1025, 7}}) {
    with_effects_.has_effects = true;
  }
  const sim::ParameterLayout& layout() const override { return with_effects_; }
  std::unique_ptr<sim::LearnerWorker> make_worker() const override {
    return std::make_unique<EffectsWorker>();
  }

 private:
  sim::ParameterLayout with_effects_ = ToyLearner::layout();
};

// One parameter under torch.optim.Adam with its default betas and L2 weight decay.
double adam_reference(double x, sim::NodeId node, std::size_t block, int steps) {
  double m = 0, v = 0;
  for (int step = 0, t = 0; step < steps; ++step) {
    x += shrinkage({node, step}) * x;
    if (is_idle({node, step}, block)) continue;
    const double g = x - 5 + kDecay * x;
    ++t;
    m = 0.9 * m + 0.1 * g;
    v = 0.999 * v + 0.001 * g * g;
    x -= kRate * m / (1 - std::pow(0.9, t)) / (std::sqrt(v / (1 - std::pow(0.999, t))) + 1e-8);
  }
  return x;
}

// `stores_gradient` takes the path of algorithms that use the gradient before they apply it.
void train_and_compare(int threads, bool stores_gradient) {
  constexpr int kSteps = 7;
  const EffectsLearner learner;
  sim::Swarm::Config config;
  config.threads = threads;
  config.optimizer = sim::Adam{.weight_decay = kDecay};
  config.learning_rate.peak = kRate;
  config.plan = {.steps = kSteps};
  const sim::Variable direction =
      stores_gradient ? config.variables.declare("copy") : sim::kGradient;
  std::optional<sim::Swarm> swarm(std::in_place, learner, config);
  std::array<std::vector<double>, kNodes> initial;
  for (sim::NodeId i = 0; i < kNodes; ++i) initial.at(i) = swarm->parameters(i);

  for (std::uint32_t step = 0; step < kSteps; ++step) {
    for (sim::NodeId i = 0; i < kNodes; ++i) {
      swarm->compute(i, step);
      if (stores_gradient) swarm->combine(i, direction, std::array{sim::own(sim::kGradient, 1)});
    }
    if (step == 3) {  // resumes between a gradient and its update
      std::string bytes;
      base::Saver saver([&](std::string_view part) { bytes += part; });
      swarm->save(saver);
      swarm.emplace(learner, config);
      base::Loader loader(bytes);
      swarm->load(loader);
    }
    for (sim::NodeId i = 0; i < kNodes; ++i) {
      swarm->apply(i, direction);
      swarm->enter_mixing(i, step);
      swarm->end_step(i, step);
    }
    swarm->measure(step);
  }

  double worst = 0;
  for (sim::NodeId i = 0; i < kNodes; ++i) {
    const std::vector<double> x = swarm->parameters(i);
    for (std::size_t b = 0; b < 3; ++b)
      for (std::size_t j = kOffsets[b]; j < kOffsets[b + 1]; ++j)
        worst = std::max(worst, std::abs(x[j] - adam_reference(initial.at(i)[j], i, b, kSteps)));
  }
  // Seven steps round numbers below 4 to 32 bits a few times each: about 20 · 2.4e-7. One update
  // too many or too few would be 0.05.
  BOOST_TEST(worst < 5e-6);
}

}  // namespace

BOOST_AUTO_TEST_CASE(adam_skips_idle_blocks_and_starts_from_changed_parameters) {
  for (const int threads : {1, 4})
    for (const bool stores_gradient : {false, true}) train_and_compare(threads, stores_gradient);
}

BOOST_AUTO_TEST_SUITE_END()
