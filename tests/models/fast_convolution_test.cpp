// consim's convolutions against LibTorch's in double precision.
#include "models/torch/fast_convolution.h"

#include <ATen/TensorOperators.h>
#include <ATen/core/grad_mode.h>
#include <ATen/ops/conv2d.h>
#include <ATen/ops/convolution_native.h>
#include <ATen/ops/randn.h>
#include <torch/csrc/autograd/autograd.h>

#include <boost/test/data/monomorphic.hpp>
#include <boost/test/data/test_case.hpp>
#include <boost/test/unit_test.hpp>

#include "models/torch/own_kernels.h"
#include "models/torch/thread_arguments.h"

BOOST_AUTO_TEST_SUITE(fast_convolution)

namespace {

struct Case {
  std::int64_t pictures, inputs, outputs, height, width, size, padding;
  at::MemoryFormat order = at::MemoryFormat::ChannelsLast;
  std::int64_t stride = 1;
};

std::ostream& operator<<(std::ostream& out, const Case& c) {
  return out << c.inputs << " to " << c.outputs << " channels, " << c.size << " x " << c.size
             << ", pictures of " << c.height << " x " << c.width;
}

const Case kCases[] = {
    {32, 16, 16, 32, 32, 3, 1},  // of ResNet-20
    {9, 64, 32, 8, 8, 3, 1},
    {5, 16, 48, 13, 17, 3, 0},  // tiles reach beyond the pictures
    {3, 16, 32, 13, 17, 3, 2, at::MemoryFormat::Contiguous},
    {8, 32, 64, 15, 15, 5, 2},  // of GN-LeNet
    {5, 32, 16, 14, 19, 5, 0, at::MemoryFormat::Contiguous},
    {90, 16, 16, 1, 2, 5, 4},  // pictures are smaller than the filters
    // By patches: first layers, and layers with a stride.
    {7, 3, 32, 13, 17, 5, 2},
    {9, 1, 16, 8, 8, 3, 1, at::MemoryFormat::Contiguous},
    {9, 16, 32, 16, 15, 3, 1, at::MemoryFormat::ChannelsLast, 2},
    {9, 24, 32, 16, 15, 1, 0, at::MemoryFormat::ChannelsLast, 2},
    {5, 3, 64, 31, 35, 7, 3, at::MemoryFormat::Contiguous, 3},
};

using Results = std::vector<at::Tensor>;

// The slopes of the inputs, the filters and the bias, and the outputs y. Those of y are given.
Results results(const Results& given, const Case& c, at::ScalarType precision) {
  const at::AutoGradMode with_gradients(true);
  Results leaves;
  for (std::size_t i = 0; i < 3; ++i)
    leaves.push_back(given[i].to(precision).detach().requires_grad_(true));
  const at::Tensor y = at::conv2d(leaves[0], leaves[1], leaves[2], c.stride, c.padding);
  Results all = torch::autograd::grad({y}, leaves, {given[3].to(precision)});
  all.push_back(y.detach());
  return all;
}

double error(const at::Tensor& found, const at::Tensor& exact) {
  return ((found - exact).norm() / exact.norm()).item<double>();
}

}  // namespace

// Results are up to 1e-6 of their norm away, like LibTorch's. The slopes of filters add up as many
// products as there are pixels, 32·32·32, and are up to 5e-6 away.
BOOST_DATA_TEST_CASE(results_and_slopes_are_those_of_double_precision,
                     boost::unit_test::data::make(kCases), c) {
  consim::models::use_fast_convolutions();
  const consim::models::GeneratorGuard random(1);
  const auto after = [&](std::int64_t size) {
    return (size + 2 * c.padding - c.size) / c.stride + 1;
  };
  const Results given = {at::randn({c.pictures, c.inputs, c.height, c.width}).contiguous(c.order),
                         at::randn({c.outputs, c.inputs, c.size, c.size}), at::randn({c.outputs}),
                         at::randn({c.pictures, c.outputs, after(c.height), after(c.width)})};
  const Results found = results(given, c, at::kFloat), exact = results(given, c, at::kDouble);
  for (std::size_t i = 0; i < found.size(); ++i)
    BOOST_TEST(error(found[i], exact[i]) < 1e-5, "result " << i);
  for (const at::Tensor& pictures : {found.front(), found.back()})
    BOOST_TEST(pictures.is_contiguous(c.order));
  const at::Tensor by_libtorch = at::native::convolution(
      given[0], given[1], given[2], {c.stride, c.stride}, {c.padding, c.padding}, {1, 1},
      /*transposed=*/false, {0, 0}, 1);
  BOOST_TEST(error(by_libtorch, exact.back()) < 1e-5);
  // Patches may add in LibTorch's order; Winograd's method can't.
  if (consim::models::cpu_kernels().product != nullptr && c.stride == 1 && c.inputs % 16 == 0)
    BOOST_TEST(!at::equal(by_libtorch, found.back()));
}

BOOST_AUTO_TEST_SUITE_END()
