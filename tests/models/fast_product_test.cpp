// Products of small matrices against LibTorch's in double precision.
#include "models/torch/fast_product.h"

#include <ATen/TensorOperators.h>
#include <ATen/ops/cross_entropy_loss.h>
#include <ATen/ops/randint.h>
#include <ATen/ops/randn.h>
#include <torch/csrc/autograd/autograd.h>
#include <torch/csrc/autograd/function.h>

#include <boost/test/data/monomorphic.hpp>
#include <boost/test/data/test_case.hpp>
#include <boost/test/unit_test.hpp>

#include "models/torch/lower_precision.h"
#include "models/torch/model.h"
#include "models/torch/own_kernels.h"
#include "models/torch/thread_arguments.h"

BOOST_AUTO_TEST_SUITE(fast_product)

namespace {

using boost::unit_test::data::make;
using consim::models::fast_linear;
using consim::models::fast_matmul;
using Tensors = std::vector<at::Tensor>;

// y, the gradients of |y|², and those of the first gradient's square: second derivatives.
template <class Function>
Tensors results(Tensors leaves, at::ScalarType precision, const Function& function) {
  const at::AutoGradMode with_gradients(true);
  for (at::Tensor& leaf : leaves) leaf = leaf.to(precision).detach().requires_grad_(true);
  const auto gradients = [&](const at::Tensor& of, bool again) {
    return torch::autograd::grad({of.square().sum()}, leaves, {}, /*retain_graph=*/true, again);
  };
  const at::Tensor y = function(leaves);
  Tensors all = gradients(y, false);
  for (const at::Tensor& second : gradients(gradients(y, true)[0], false)) all.push_back(second);
  all.push_back(y);
  return all;
}

// Doubles go to LibTorch. A sum of 784 floats is about √784 · 6e-8 = 2e-6 of its size away, and
// second derivatives take four of them in a row.
template <class Function>
void compare(const Tensors& given, const Function& function) {
  const Tensors found = results(given, at::kFloat, function),
                exact = results(given, at::kDouble, function);
  for (std::size_t i = 0; i < exact.size(); ++i)
    BOOST_TEST(((found[i] - exact[i]).norm() / exact[i].norm()).item<double>() < 1e-5,
               "result " << i);
}

}  // namespace

// Sizes on both sides of the kernel's blocks.
BOOST_DATA_TEST_CASE(linear_layers_are_those_of_double_precision,
                     make({1, 32, 299}) * make({1, 19, 784}) * make({10, 16, 277}), rows, inputs,
                     outputs) {
  const consim::models::GeneratorGuard random(1);
  const Tensors given = {at::randn({rows, inputs}), at::randn({outputs, inputs}),
                         at::randn({outputs})};
  compare(given, [](const Tensors& t) { return fast_linear(t[0], t[1], t[2]); });
  compare({given[0], given[1]}, [](const Tensors& t) { return fast_linear(t[0], t[1]); });
}

BOOST_DATA_TEST_CASE(heads_of_an_attention_are_those_of_double_precision, make({7, 32}), length) {
  const consim::models::GeneratorGuard random(2);
  compare({at::randn({5, length, 3, 2, 16})}, [](const Tensors& t) {
    const Tensors parts = t[0].permute({2, 0, 3, 1, 4}).unbind();
    return fast_matmul(fast_matmul(parts[0], parts[1].transpose(2, 3)), parts[2]);
  });
}

BOOST_AUTO_TEST_CASE(the_kernel_computes_unless_fewer_bits_are_asked_for) {
  const at::AutoGradMode with_gradients(true);
  const at::Tensor x = at::randn({16, 16}).requires_grad_(true);
  if (consim::models::cpu_kernels().product != nullptr)
    BOOST_TEST(fast_linear(x, x).grad_fn()->name().find("FastProduct") != std::string::npos);
  const consim::models::LowerPrecision lower(consim::models::Precision::kBfloat16, at::kCPU);
  BOOST_TEST(fast_linear(x, x).scalar_type() == at::kBFloat16);
}

// Both compute in float32, with sums of up to 300 numbers in each of six products: 6 · √300 · 6e-8.
BOOST_DATA_TEST_CASE(the_written_gradient_of_an_mlp_is_that_of_autograd,
                     make({0, 1, 2}) * make({0.0, 0.2}), layers, smoothing) {
  using namespace consim::models;
  Mlp config{.hidden = {64, 21}};
  config.hidden.resize(static_cast<std::size_t>(layers));
  Model model = make_model(NetworkConfig(config), {.input = {300}, .outputs = 7}, 1);
  if (cpu_kernels().product == nullptr) return;
  const GeneratorGuard random(3);
  const at::AutoGradMode with_gradients(true);
  const at::Tensor x = 5 * at::randn({13, 300}), classes = at::randint(7, {13}, at::kLong);
  const at::Tensor loss =
      at::cross_entropy_loss(model.forward(x), classes, {}, at::Reduction::Mean, -100, smoothing);
  loss.backward();
  const std::vector<float> row = row_of(model.parameters);
  at::Tensor gradient = at::randn({std::ssize(row)});
  const double found = model.differentiate(
      {{x.data_ptr<float>(), 13 * 300}, {classes.data_ptr<std::int64_t>(), 13}, {smoothing}},
      row.data(), gradient.data_ptr<float>());
  BOOST_TEST(found == loss.item<double>(), boost::test_tools::tolerance(1e-5));
  for (const auto& [name, tensor] : model.parameters) {
    const at::Tensor exact = tensor.grad().flatten();
    BOOST_TEST(
        ((gradient.slice(0, 0, exact.numel()) - exact).norm() / exact.norm()).item<double>() < 1e-5,
        name);
    gradient = gradient.slice(0, exact.numel());
  }
}

BOOST_AUTO_TEST_SUITE_END()
