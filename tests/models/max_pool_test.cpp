// consim's max pool against LibTorch's. Both choose numbers and add them in one order, so their
// bits are equal.
#include "models/networks/max_pool.h"

#include <ATen/TensorOperators.h>
#include <ATen/ops/max_pool2d.h>
#include <ATen/ops/randn.h>
#include <torch/csrc/autograd/autograd.h>
#include <torch/csrc/autograd/function.h>

#include <boost/test/data/monomorphic.hpp>
#include <boost/test/data/test_case.hpp>
#include <boost/test/unit_test.hpp>
#include <cmath>

#include "models/torch/thread_arguments.h"

BOOST_AUTO_TEST_SUITE(max_pool)

namespace {

using boost::unit_test::data::make;
using consim::models::MaxPool;

// Whole numbers, so that many windows have their largest one twice.
at::Tensor pictures(std::int64_t channels) {
  return at::randn({3, channels, 11, 8})
      .round()
      .contiguous(at::MemoryFormat::ChannelsLast)
      .requires_grad_(true);
}

}  // namespace

BOOST_DATA_TEST_CASE(results_and_slopes_are_those_of_libtorch,
                     make({6, 8, 24}) * make({2, 3}) * make({1, 2, 4}), channels, size, stride) {
  const consim::models::GeneratorGuard random(1);
  const at::AutoGradMode with_gradients(true);
  const at::Tensor x = pictures(channels), found = MaxPool(size, stride).forward(x),
                   expected = at::max_pool2d(x, size, stride), dy = at::randn(expected.sizes());
  BOOST_TEST(at::equal(found, expected));
  const bool is_own = found.grad_fn()->name() != expected.grad_fn()->name();
  BOOST_TEST(is_own == (channels % 8 == 0));
  BOOST_TEST(at::equal(torch::autograd::grad({found}, {x}, {dy})[0],
                       torch::autograd::grad({expected}, {x}, {dy})[0]));
}

BOOST_AUTO_TEST_CASE(a_nan_is_not_hidden) {
  const consim::models::GeneratorGuard random(2);
  const at::Tensor x = pictures(8).detach();
  x[1][5][3][2] = NAN;
  const at::Tensor found = MaxPool(3, 2).forward(x).isnan();
  BOOST_TEST(found.sum().item<std::int64_t>() == 2);  // two windows have the pixel
  BOOST_TEST(at::equal(found, at::max_pool2d(x, 3, 2).isnan()));
}

BOOST_AUTO_TEST_CASE(second_derivatives_are_those_of_libtorch) {
  const consim::models::GeneratorGuard random(3);
  const at::AutoGradMode with_gradients(true);
  const at::Tensor x = pictures(8);
  const auto slope_of_square = [&](const at::Tensor& y) {
    const at::Tensor slope = torch::autograd::grad({y.square().sum()}, {x}, {}, true, true)[0];
    return torch::autograd::grad({slope.square().sum()}, {x})[0];
  };
  BOOST_TEST(at::equal(slope_of_square(MaxPool(3, 2).forward(x)),
                       slope_of_square(at::max_pool2d(x, 3, 2))));
}

BOOST_AUTO_TEST_SUITE_END()
