// Norms with their ReLU against LibTorch's operators in double precision.
#include "models/networks/norm_relu.h"

#include <ATen/TensorOperators.h>
#include <ATen/ops/batch_norm.h>
#include <ATen/ops/group_norm.h>
#include <ATen/ops/randn.h>
#include <torch/csrc/autograd/autograd.h>

#include <boost/test/data/monomorphic.hpp>
#include <boost/test/data/test_case.hpp>
#include <boost/test/unit_test.hpp>

#include "models/torch/thread_arguments.h"

BOOST_AUTO_TEST_SUITE(norm_relu)

namespace {

using consim::models::BatchNormRelu;
using consim::models::GroupNormRelu;
using Results = std::vector<at::Tensor>;

constexpr std::int64_t kChannels = 24;

// Sums of 6·7·5 numbers have an error of 1e-6 of their size. Means are up to 50 deviations away
// from 0, and so much more is lost when they are subtracted.
constexpr double kTolerance = 1e-4;

double error(const at::Tensor& found, const at::Tensor& exact) {
  return ((found - exact).norm() / exact.norm()).item<double>();
}

struct Given {
  at::Tensor x = at::randn({6, kChannels, 7, 5}) + 20 * at::randn({1, kChannels, 1, 1});
  at::Tensor weight = at::randn({kChannels}), bias = at::randn({kChannels});
  at::Tensor slopes = at::randn({6, kChannels, 7, 5});
};

// y, and the slopes of x, the weight and the bias.
template <class Norm>
Results results(const Given& given, at::ScalarType precision, const Norm& norm) {
  const at::AutoGradMode with_gradients(true);
  Results leaves;
  for (const at::Tensor& one : {given.x, given.weight, given.bias})
    leaves.push_back(one.to(precision).detach().requires_grad_(true));
  const at::Tensor y = norm(leaves);
  Results all = torch::autograd::grad({y}, leaves, {given.slopes.to(precision)});
  all.push_back(y.detach());
  return all;
}

template <class Norm>
auto module_with(Norm& norm) {
  return [&](const Results& leaves) {
    norm.weight = leaves[1];
    norm.bias = leaves[2];
    return norm.forward(leaves[0]);
  };
}

void compare(const Results& found, const Results& exact) {
  for (std::size_t i = 0; i < exact.size(); ++i)
    BOOST_TEST(error(found[i], exact[i]) < kTolerance, "result " << i);
}

}  // namespace

BOOST_DATA_TEST_CASE(a_group_norm_is_that_of_libtorch, boost::unit_test::data::make({true, false}),
                     has_relu) {
  const consim::models::GeneratorGuard random(1);
  const Given given;
  GroupNormRelu norm(4, kChannels, has_relu);
  const auto expected = [&](const Results& leaves) {
    const at::Tensor y = at::group_norm(leaves[0], 4, leaves[1], leaves[2]);
    return has_relu ? y.relu() : y;
  };
  compare(results(given, at::kFloat, module_with(norm)), results(given, at::kDouble, expected));
}

BOOST_DATA_TEST_CASE(a_batch_norm_and_its_statistics_are_those_of_libtorch,
                     boost::unit_test::data::make({true, false}), has_relu) {
  const consim::models::GeneratorGuard random(2);
  const Given given;
  BatchNormRelu norm(kChannels, has_relu);
  const at::Tensor mean = at::zeros({kChannels}, at::kDouble), variance = at::ones_like(mean);
  const auto expected = [&](const Results& leaves) {
    const at::Tensor y =
        at::batch_norm(leaves[0], leaves[1], leaves[2], mean, variance, /*training=*/true,
                       /*momentum=*/0.1, /*eps=*/1e-5, /*cudnn_enabled=*/false);
    return has_relu ? y.relu() : y;
  };
  compare(results(given, at::kFloat, module_with(norm)), results(given, at::kDouble, expected));
  BOOST_TEST(error(norm.running_mean, mean) < kTolerance);
  BOOST_TEST(error(norm.running_var, variance) < kTolerance);
}

BOOST_AUTO_TEST_CASE(a_shortcut_is_added_before_the_relu) {
  const consim::models::GeneratorGuard random(4);
  const Given given;
  BatchNormRelu norm(kChannels, false);
  const auto found = [&](const Results& leaves) {
    norm.weight = leaves[1];
    norm.bias = leaves[2];
    return norm.forward_with(leaves[0], leaves[0].sin());
  };
  const auto expected = [&](const Results& leaves) {
    const at::Tensor y = at::batch_norm(leaves[0], leaves[1], leaves[2], {}, {}, /*training=*/true,
                                        /*momentum=*/0.1, /*eps=*/1e-5, /*cudnn_enabled=*/false);
    return (y + leaves[0].sin()).relu();
  };
  compare(results(given, at::kFloat, found), results(given, at::kDouble, expected));
}

BOOST_DATA_TEST_CASE(an_evaluation_takes_the_running_statistics,
                     boost::unit_test::data::make({true, false}), has_shortcut) {
  const consim::models::GeneratorGuard random(5);
  const at::NoGradGuard without_gradients;
  const Given given;
  BatchNormRelu norm(kChannels, false);
  norm.eval();
  norm.weight = given.weight;
  norm.bias = given.bias;
  norm.running_mean = at::randn({kChannels});
  norm.running_var = at::randn({kChannels}).exp();
  const auto exact = [](const at::Tensor& numbers) { return numbers.to(at::kDouble); };
  const at::Tensor y =
      at::batch_norm(exact(given.x), exact(norm.weight), exact(norm.bias), exact(norm.running_mean),
                     exact(norm.running_var), /*training=*/false, /*momentum=*/0.1, /*eps=*/1e-5,
                     /*cudnn_enabled=*/false);
  if (has_shortcut)
    compare({norm.forward_with(given.x, given.slopes)}, {(y + given.slopes).relu()});
  else
    compare({norm.forward(given.x)}, {y});
}

BOOST_AUTO_TEST_CASE(a_single_number_for_each_channel_has_no_variance) {
  BatchNormRelu norm(kChannels, true);
  BOOST_CHECK_THROW(norm.forward(at::randn({1, kChannels, 1, 1})), c10::Error);
}

// The slope of |∇|² has second derivatives.
BOOST_AUTO_TEST_CASE(second_derivatives_are_those_of_libtorch) {
  const consim::models::GeneratorGuard random(3);
  const Given given;
  GroupNormRelu norm(4, kChannels, true);
  const auto slope_of_square = [&](at::ScalarType precision, const auto& function) {
    const at::AutoGradMode with_gradients(true);
    Results leaves;
    for (const at::Tensor& one : {given.x, given.weight, given.bias})
      leaves.push_back(one.to(precision).detach().requires_grad_(true));
    const Results first = torch::autograd::grad({function(leaves)}, {leaves[0]},
                                                {given.slopes.to(precision)}, true, true);
    return torch::autograd::grad({first[0].square().sum()}, {leaves[0]})[0];
  };
  const at::Tensor exact = slope_of_square(at::kDouble, [](const Results& leaves) {
    return at::group_norm(leaves[0], 4, leaves[1], leaves[2]).relu();
  });
  BOOST_TEST(error(slope_of_square(at::kFloat, module_with(norm)), exact) < kTolerance);
}

BOOST_AUTO_TEST_SUITE_END()
