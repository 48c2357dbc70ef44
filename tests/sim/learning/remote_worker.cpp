// A Swarm whose gradients and evaluations are partly computed at the other end of links.
#include <algorithm>
#include <array>
#include <boost/test/unit_test.hpp>
#include <condition_variable>
#include <deque>
#include <mutex>
#include <thread>

#include "sim/learning/learner/remote_worker.h"
#include "sim/learning/swarm.h"
#include "tests/support/toy_learner.h"

using namespace consim;

BOOST_AUTO_TEST_SUITE(remote_worker)

namespace {

class Pipe {
 public:
  void push(std::span<const std::byte> bytes) {
    const std::scoped_lock lock(mutex_);
    bytes_.insert(bytes_.end(), bytes.begin(), bytes.end());
    more_.notify_one();
  }
  void pop(std::span<std::byte> bytes) {
    std::unique_lock lock(mutex_);
    more_.wait(lock, [&] { return bytes_.size() >= bytes.size(); });
    const auto end = bytes_.begin() + std::ssize(bytes);
    std::copy(bytes_.begin(), end, bytes.begin());
    bytes_.erase(bytes_.begin(), end);
  }

 private:
  std::mutex mutex_;
  std::condition_variable more_;
  std::deque<std::byte> bytes_;
};

struct PipeLink final : sim::Link {
  PipeLink(Pipe& out, Pipe& in) : to(out), from(in) {}
  void send(std::span<const std::byte> bytes) override { to.push(bytes); }
  void receive(std::span<std::byte> bytes) override { from.pop(bytes); }
  Pipe &to, &from;
};

/// A thread that stands for another process, with a learner of its own.
class Other {
 public:
  explicit Other(const tests::ToyLearner::Config& config)
      : thread_([this, config] {
          const tests::ToyLearner learner(config);
          PipeLink link(back_, there_);
          sim::serve(*learner.make_worker(), learner.layout(), link);
        }) {}
  std::shared_ptr<sim::LearnerWorker> worker() { return sim::make_remote_worker(link_); }

 private:
  Pipe there_, back_;
  PipeLink link_{there_, back_};
  std::jthread thread_;
};

constexpr int kNodes = 5;
constexpr tests::ToyLearner::Config kToy = {
    .nodes = kNodes, .dimension = 3000, .buffers = 7, .parts = 4};

struct Trained {
  std::uint64_t hash = 0;
  double loss = 0;
  bool operator==(const Trained&) const = default;
};

// All nodes take the mean with their neighbour after each step.
Trained trained(const sim::Threads& threads) {
  constexpr std::uint32_t kSteps = 20;
  const tests::ToyLearner learner(kToy);
  sim::Swarm::Config config;
  config.threads = threads;
  config.plan.steps = kSteps;
  sim::Swarm swarm(learner, config);
  for (std::uint32_t step = 0; step < kSteps; ++step) {
    std::vector<sim::VersionId> sent;
    for (sim::NodeId i = 0; i < kNodes; ++i) {
      swarm.compute(i, step);
      swarm.apply(i, sim::kGradient);
      sent.push_back(swarm.share(i, sim::kModel));
    }
    for (sim::NodeId i = 0; i < kNodes; ++i) {
      const sim::VersionId other = sent[static_cast<std::size_t>((i + 1) % kNodes)];
      swarm.combine(i, sim::kModel, std::array{sim::own(sim::kModel, 0.5), sim::Term{other, 0.5}});
      swarm.end_step(i, step);
    }
    swarm.measure(step);
  }
  return {swarm.hash().value(), swarm.evaluate()->test_loss};
}

}  // namespace

BOOST_AUTO_TEST_CASE(results_have_the_same_bits_wherever_they_are_computed) {
  const Trained alone = trained(1);
  for (const int own : {1, 2}) {
    Other first(kToy), second(kToy);
    BOOST_TEST((trained({own, {first.worker(), second.worker()}}) == alone));
  }
}

BOOST_AUTO_TEST_CASE(scores_and_gradients_of_samples_come_back) {
  tests::ToyLearner::Config config = kToy;
  config.gradient_parts = 2;
  const tests::ToyLearner learner(config);
  const auto near = learner.make_worker();
  Other other(config);
  const auto far = other.worker();
  std::vector<float> x(3000), buffers(7), near_gradient(3000), far_gradient(3000);
  const auto row = [](std::vector<float>& values) {
    return sim::Row(sim::Scalar::kFloat, values.data(), std::ssize(values));
  };
  learner.initial_point(2, row(x), row(buffers));
  BOOST_TEST(near->sample_gradient(1, row(x), row(buffers), row(near_gradient)) ==
             far->sample_gradient(1, row(x), row(buffers), row(far_gradient)));
  BOOST_TEST(near_gradient == far_gradient);
  const sim::Score a = near->evaluate(sim::Split::kTest, 3, row(x), row(buffers));
  const sim::Score b = far->evaluate(sim::Split::kTest, 3, row(x), row(buffers));
  BOOST_TEST(a.loss == b.loss);
  BOOST_TEST(a.samples == b.samples);
}

// An evaluation at the other end counts how often it may go on.
BOOST_AUTO_TEST_CASE(the_other_end_asks_whether_the_run_is_to_end) {
  struct Patient final : sim::LearnerWorker {
    void end_early_if(sim::IsStopped asked) override { is_stopped = std::move(asked); }
    double loss_and_gradient(sim::BatchPlace, sim::ConstRow, sim::Row, sim::Row) override {
      return 0;
    }
    sim::Score evaluate(sim::Split, std::int64_t, sim::ConstRow, sim::ConstRow) override {
      sim::Score score;
      while (!is_stopped()) ++score.samples;
      return score;
    }
    sim::IsStopped is_stopped;
  };
  Pipe there, back;
  PipeLink near(there, back), far(back, there);
  const std::jthread other([&] {
    Patient worker;
    sim::serve(worker, {}, far);
  });
  const auto worker = sim::make_remote_worker(near);
  int questions = 0;
  worker->end_early_if([&] { return ++questions > 7; });
  BOOST_TEST(worker->evaluate(sim::Split::kTest, 0, {}, {}).samples == 7);
}

BOOST_AUTO_TEST_SUITE_END()
