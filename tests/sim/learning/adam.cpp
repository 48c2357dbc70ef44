// The fused update of Adam and AdamW against PyTorch's sequence of operations, written out.
#include "sim/learning/optimizers/adam.h"

#include <boost/test/unit_test.hpp>
#include <cmath>
#include <limits>
#include <vector>

#include "base/check.h"
#include "base/random.h"
#include "sim/learning/optimizers/optimizer.h"

using namespace consim;

BOOST_AUTO_TEST_SUITE(adam)

namespace {

constexpr std::size_t kSize = 133;

std::vector<double> numbers(std::uint64_t step) {
  base::RandomStream stream(7, base::Purpose::kTest, {0, step});
  std::vector<double> values(kSize);
  for (double& value : values) value = stream.normal();
  return values;
}

// torch::optim::Adam and AdamW of 1.13, one operation after the other, in double.
struct WrittenOut {
  std::vector<double> m = std::vector<double>(kSize), v = m;

  template <bool decoupled>
  void step(const sim::AdamWith<decoupled>& adam, sim::StepSize size, std::vector<double>& x,
            std::vector<double> g) {
    const auto t = static_cast<double>(size.count);
    for (std::size_t i = 0; i < kSize; ++i) {
      if (decoupled)
        x[i] *= 1 - size.learning_rate * adam.weight_decay;
      else
        g[i] += adam.weight_decay * x[i];
      m[i] = m[i] * adam.beta1 + (1 - adam.beta1) * g[i];
      v[i] = v[i] * adam.beta2 + (1 - adam.beta2) * g[i] * g[i];
      const double denominator =
          std::sqrt(v[i]) / std::sqrt(1 - std::pow(adam.beta2, t)) + adam.epsilon;
      x[i] += -size.learning_rate / (1 - std::pow(adam.beta1, t)) * (m[i] / denominator);
    }
  }
};

// Ten updates of numbers of size 1, each with about ten roundings.
template <class Adam>
void compare(const Adam& adam) {
  std::vector<double> x = numbers(100), expected = x, m(kSize), v(kSize);
  WrittenOut written_out;
  for (std::int64_t t = 1; t <= 10; ++t) {
    const std::vector<double> g = numbers(static_cast<std::uint64_t>(t));
    const sim::StepSize size{0.1 / static_cast<double>(t), t};
    sim::update<double>(adam, size, {.point = x, .x = x, .gradient = g, .state = {m, v}, .out = x});
    written_out.step(adam, size, expected, g);
  }
  for (std::size_t i = 0; i < kSize; ++i)
    BOOST_TEST(std::abs(x[i] - expected[i]) < 100 * std::numeric_limits<double>::epsilon());
}

}  // namespace

BOOST_AUTO_TEST_CASE(updates_are_those_of_pytorch) {
  for (const double decay : {0.0, 0.1}) {
    compare(sim::Adam{.beta1 = 0.8, .weight_decay = decay});
    compare(sim::AdamW{.beta1 = 0.8, .weight_decay = decay});
  }
}

BOOST_AUTO_TEST_CASE(rows_of_different_lengths_are_wrong_code) {
  std::vector<double> three(3), two(2);
  BOOST_CHECK_THROW(
      sim::update<double>(
          sim::Adam{}, {1},
          {.point = three, .x = three, .gradient = three, .state = {three, two}, .out = three}),
      base::LogicError);
}

BOOST_AUTO_TEST_CASE(optimizers_say_what_they_keep_and_which_decay_is_in_the_gradient) {
  BOOST_TEST(sim::states(sim::Sgd{}).empty());
  BOOST_TEST(sim::states(sim::Sgd{.momentum = 0.9}).size() == 1u);
  BOOST_TEST(sim::states(sim::Adam{}).size() == 2u);
  BOOST_TEST(sim::decay_in_gradient(sim::Adam{.weight_decay = 0.1}) == 0.1);
  BOOST_TEST(sim::decay_in_gradient(sim::AdamW{.weight_decay = 0.1}) == 0);
}

BOOST_AUTO_TEST_SUITE_END()
