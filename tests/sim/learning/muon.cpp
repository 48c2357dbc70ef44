// Muon on matrices whose singular vectors are known: an update only changes their singular values.
#include "sim/learning/optimizers/muon.h"

#include <array>
#include <boost/test/unit_test.hpp>
#include <cmath>
#include <limits>
#include <numbers>
#include <vector>

#include "sim/learning/optimizers/optimizer.h"

BOOST_AUTO_TEST_SUITE(muon)

namespace {

using consim::sim::AdamW;
using consim::sim::Muon;
using Values = std::array<double, 3>;

// The k-th vector of the cosine transform of n numbers: they are orthonormal.
double cosine(std::size_t k, std::size_t i, std::size_t n) {
  const auto size = static_cast<double>(n);
  const double angle =
      std::numbers::pi * static_cast<double>(k) * (static_cast<double>(i) + 0.5) / size;
  return std::sqrt((k == 0 ? 1 : 2) / size) * std::cos(angle);
}

// Σ_k s_k u_k v_kᵀ, row by row.
std::vector<double> matrix(const Values& s, std::size_t height, std::size_t width) {
  std::vector<double> numbers(height * width);
  for (std::size_t i = 0; i < height; ++i)
    for (std::size_t j = 0; j < width; ++j)
      for (std::size_t k = 0; k < s.size(); ++k)
        numbers[i * width + j] += s[k] * cosine(k, i, height) * cosine(k, j, width);
  return numbers;
}

// The published iteration on singular values.
Values orthogonal(Values s) {
  const double norm = std::hypot(s[0], s[1], s[2]);
  for (double& one : s) {
    one /= norm;
    for (int k = 0; k < 5; ++k)
      one = 3.4445 * one - 4.7750 * std::pow(one, 3) + 2.0315 * std::pow(one, 5);
  }
  return s;
}

void compare(const Muon& muon, std::size_t height, std::size_t width) {
  Values s = {1, 2, 0.5}, m = {};
  std::vector<double> x = matrix(s, height, width), momentum(x.size()), unused(x.size());
  for (std::int64_t t = 1; t <= 3; ++t) {
    const double rate = 0.1 / static_cast<double>(t);
    const Values g = {0.3 * static_cast<double>(t), -1, 0.8};
    const std::vector<double> gradient = matrix(g, height, width);
    consim::sim::update<double>(muon, {rate, t},
                                {.point = x,
                                 .x = x,
                                 .gradient = gradient,
                                 .state = {momentum, unused},
                                 .out = x,
                                 .height = static_cast<std::int64_t>(height)});
    Values d = {};
    for (std::size_t k = 0; k < m.size(); ++k) {
      m[k] = muon.momentum * m[k] + (1 - muon.momentum) * g[k];
      d[k] = muon.nesterov ? (1 - muon.momentum) * g[k] + muon.momentum * m[k] : m[k];
    }
    d = orthogonal(d);
    const double length = 0.2 * std::sqrt(static_cast<double>(std::max(height, width)));
    for (std::size_t k = 0; k < s.size(); ++k)
      s[k] = (1 - rate * muon.weight_decay) * s[k] - rate * length * d[k];
  }
  const std::vector<double> expected = matrix(s, height, width);
  // The iteration makes an error of a small value up to 3.4445^5 = 485 times as large: with some
  // roundings of 1e-16 in each product, 1e-12 or so.
  for (std::size_t i = 0; i < x.size(); ++i) BOOST_TEST(std::abs(x[i] - expected[i]) < 1e-11);
}

}  // namespace

BOOST_AUTO_TEST_CASE(singular_values_follow_the_published_iteration) {
  for (const bool nesterov : {false, true}) {
    compare({.momentum = 0.9, .nesterov = nesterov}, 4, 7);
    compare({.momentum = 0.9, .nesterov = nesterov, .weight_decay = 0}, 7, 4);
    compare({.momentum = 0.9, .nesterov = nesterov}, 5, 5);
  }
}

BOOST_AUTO_TEST_CASE(other_parameters_get_the_steps_of_adamw) {
  const std::vector<double> gradient = {1, -2, 0.5}, start = {1, 1, 1};
  std::vector<double> ours = start, expected = start, m(3), v(3), m2(3), v2(3);
  const Muon muon;
  const AdamW adam{.beta1 = muon.beta1, .beta2 = muon.beta2, .weight_decay = muon.weight_decay};
  for (std::int64_t t = 1; t <= 3; ++t) {
    consim::sim::update<double>(
        muon, {0.1, t},
        {.point = ours, .x = ours, .gradient = gradient, .state = {m, v}, .out = ours});
    consim::sim::update<double>(adam, {0.1, t},
                                {.point = expected,
                                 .x = expected,
                                 .gradient = gradient,
                                 .state = {m2, v2},
                                 .out = expected});
  }
  BOOST_TEST(ours == expected, boost::test_tools::per_element());
}

// A matrix of 3 × 4: in each of five iterations X Xᵀ with 2·3·3·4, its square with 2·3³, and the
// product with X with 2·3·3·4 operations.
BOOST_AUTO_TEST_CASE(products_of_matrices_take_time) {
  consim::sim::ParameterLayout layout{.scalar = consim::sim::Scalar::kFloat,
                                      .dimension = 16,
                                      .blocks = {{"weight", {4, 3}, 0, 12}, {"bias", {4}, 12, 4}}};
  double flops = 0;
  for (const auto& one : optimizer_work(layout, Muon{}, true))
    if (one.kind == "aten::addmm") flops += one.flops;
  BOOST_TEST(flops == 5 * (72 + 54 + 72));
}

BOOST_AUTO_TEST_SUITE_END()
