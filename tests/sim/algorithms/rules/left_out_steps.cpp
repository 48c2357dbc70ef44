// Rules whose nodes leave out the exchanges of some steps, and what rules draw.
#include <cmath>
#include <set>

#include "tests/sim/algorithms/rule_run.h"

namespace consim::tests {
namespace {

using sim::Outbox;
using sim::RuleStep;

/// D-SGD that gossips in some steps only.
class Sometimes final : public sim::Rule {
 public:
  explicit Sometimes(std::set<std::uint32_t> gossiping) : gossiping_(std::move(gossiping)) {}
  std::function<bool(const RuleStep&)> leaves_out() const override {
    return [this](const RuleStep& step) { return !gossiping_.contains(step.number); };
  }
  void adapt(const RuleStep&, Outbox& outbox) const override { outbox.apply(); }

 private:
  std::set<std::uint32_t> gossiping_;
};

}  // namespace

BOOST_AUTO_TEST_SUITE(left_out_steps)

// X <- W_k (X − ηG) in the steps that gossip, with the k-th matrix in the k-th of them.
BOOST_DATA_TEST_CASE(other_steps_are_local_ones_and_send_nothing,
                     boost::unit_test::data::make({"ring:n=8", "one_peer_exponential:n=8"}), spec) {
  const std::set<std::uint32_t> gossiping = {1, 2, 5, 11};
  const double rate = 0.3;
  const models::Quadratic learner = hills(8);
  const topologies::MixingSequence w = mixing_of(spec);
  RuleRun run(learner, {.w = w,
                        .make = [&](auto&) { return std::make_unique<Sometimes>(gossiping); },
                        .rate = rate,
                        .steps = 14});
  Eigen::MatrixXd x = run.rows(sim::kModel);
  std::int64_t k = 0, sent = 0;
  run.train([&](std::uint32_t step) {
    x -= rate * kCurvature * (x - minima_of(learner));
    if (gossiping.contains(step)) {
      const topologies::MixingMatrix& now = w.at(k++);
      sent += 100 * (now.nonzeros() - 8);
      x = dense_matrix(now) * x;
    }
    BOOST_TEST((run.rows(sim::kModel) - x).cwiseAbs().maxCoeff() < 1e-13);  // 14 steps' roundings
  });
  BOOST_TEST(run.bytes_sent == sent);
}

BOOST_AUTO_TEST_CASE(a_step_has_its_own_random_numbers) {
  const RuleStep step{.node = 3, .number = 7, .seed = 1};
  RuleStep other = step;
  BOOST_TEST(step.random() == other.random());
  BOOST_TEST(step.random() != step.random(1));
  other.node = 4;
  BOOST_TEST(step.random() != other.random());
  BOOST_TEST(step.shared_random() == other.shared_random());
  other.number = 8;
  BOOST_TEST(step.shared_random() != other.shared_random());
  double sum = 0;
  for (other.number = 0; other.number < 1000; ++other.number) sum += other.random();
  BOOST_TEST(std::abs(sum / 1000 - 0.5) < 4 * 0.29 / std::sqrt(1000));  // 4 standard errors
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace consim::tests
