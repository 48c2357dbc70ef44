#include "models/torch/work_counter.h"

#include <boost/test/unit_test.hpp>
#include <cmath>
#include <map>

#include "models/torch/torch_learner.h"
#include "sim/learning/optimizers/optimizer.h"
#include "tests/support/bare_loop/bare_loop.h"

using namespace consim;
using namespace consim::models;

BOOST_AUTO_TEST_SUITE(work_counter)

namespace {

struct Picture {
  int channels;
  int height;
  int width;
};

TorchLearner learner_of(NetworkConfig network, const Picture& picture, std::int64_t batch) {
  return {{.network = std::move(network), .batch_size = batch},
          load(SyntheticImages{.train_samples = 2 * batch,
                               .test_samples = 1,
                               .channels = picture.channels,
                               .height = picture.height,
                               .width = picture.width})};
}

// FLOP of the operators of one kind.
double flops(const sim::StepWork& work, const std::string& kind) {
  double sum = 0;
  for (const auto& entry : work.operators)
    if (entry.kind == kind) sum += entry.flops;
  return sum;
}

double total(const sim::StepWork& work, double sim::OperatorWork::* member) {
  double sum = 0;
  for (const auto& entry : work.operators) sum += entry.*member;
  return sum;
}

// Multiply-adds of the forward pass of a residual network's convolutions but the first. Their
// pictures have 32 × 32 pixels in layer1, 16 × 16 in layer2, 8 × 8 in layer3.
double convolution_macs(const sim::ParameterLayout& layout) {
  double macs = 0;
  for (const sim::ParameterBlock& block : layout.blocks)
    if (block.shape.size() == 4 && block.name.starts_with("layer"))
      macs += static_cast<double>(block.size) * std::pow(32 >> (block.name[5] - '1'), 2);
  return macs;
}

}  // namespace

BOOST_AUTO_TEST_CASE(resnet20_on_cifar_has_its_published_size_and_work) {
  const auto learner = learner_of(Resnet{.depth = 20}, {3, 32, 32}, 32);
  BOOST_TEST(learner.layout().dimension == 272474);
  const auto work = learner.work();
  BOOST_TEST(work.samples == 32);
  const double convolutions =
      flops(work, "aten::convolution") + flops(work, "aten::convolution_backward");
  const double stem = 3 * 16 * 9 * 1024.0;
  const double macs = convolution_macs(learner.layout());
  // Two FLOP, forward and two gradients; the pictures have no gradient.
  BOOST_TEST(convolutions == 32 * 2 * (3 * macs + 2 * stem));
  BOOST_TEST(total(work, &sim::OperatorWork::flops) / 32 == 0.2445e9,
             boost::test_tools::tolerance(0.02));
}

// Torchvision's resnet50 has 25,557,032 parameters with 1000 classes; ten classes need 2049 fewer
// for each of the other 990. A picture takes 4,089,184,256 multiply-adds forward, 2,048,000 of them
// in the linear layer.
BOOST_AUTO_TEST_CASE(resnet50_on_large_pictures_has_its_published_size_and_work) {
  const auto learner = learner_of(Resnet{.depth = 50, .width = 64}, {3, 224, 224}, 1);
  BOOST_TEST(learner.layout().dimension == 25557032 - 990 * (2048 + 1));
  BOOST_TEST(flops(learner.work(), "aten::convolution") == 2.0 * (4'089'184'256 - 2'048'000));
}

BOOST_AUTO_TEST_CASE(linear_layers_of_an_mlp_equal_hand_formulas) {
  const auto work = learner_of(Mlp{.hidden = {50, 30}}, {1, 8, 8}, 16).work();
  const double first = 64 * 50, second = 50 * 30, last = 30 * 10;
  BOOST_TEST(flops(work, "aten::addmm") == 16 * (2 * (first + second + last) + 50 + 30 + 10));
  // Weight gradients of all layers, operand gradients of all but the first.
  BOOST_TEST(flops(work, "aten::mm") == 16 * 2 * (first + 2 * second + 2 * last));
  BOOST_TEST(flops(work, "aten::sum") == 16.0 * (50 + 30 + 10));
  BOOST_TEST(flops(work, "aten::relu_") == 16.0 * (50 + 30));
  BOOST_TEST(flops(work, "aten::threshold_backward") == 16.0 * (50 + 30));
}

BOOST_AUTO_TEST_CASE(bytes_of_a_linear_layer_are_its_operands_and_its_result) {
  const auto work = learner_of(Mlp{.hidden = {}}, {1, 8, 8}, 16).work();
  const auto& addmm = *std::find_if(work.operators.begin(), work.operators.end(),
                                    [](const auto& entry) { return entry.kind == "aten::addmm"; });
  BOOST_TEST(addmm.bytes == 4.0 * (10 + 16 * 64 + 64 * 10 + 16 * 10));
  BOOST_TEST(addmm.kernels == 1);
}

// work() runs mini-batches of 2 and 3 samples.
BOOST_AUTO_TEST_CASE(work_of_a_mini_batch_is_what_running_it_counts) {
  const std::vector<NetworkConfig> networks = {
      Mlp{.hidden = {50}}, Lenet{}, GnLenet{}, Vgg11{}, Resnet{}, Resnet{.norm = Norm::kEvonorm}};
  for (const NetworkConfig& network : networks) {
    const auto learner = learner_of(network, {3, 32, 32}, 17);
    std::vector<float> parameters(static_cast<std::size_t>(learner.layout().dimension));
    std::vector<float> buffers(static_cast<std::size_t>(learner.layout().buffers));
    std::vector<float> gradient(parameters.size());
    const auto row = [](std::vector<float>& values) {
      return sim::Row(sim::Scalar::kFloat, values.data(), std::ssize(values));
    };
    learner.initial_point(0, row(parameters), row(buffers));
    const auto worker = make_torch_worker(learner, "cpu");
    const auto counted = count_work(
        [&] { worker->loss_and_gradient({0, 0}, row(parameters), row(buffers), row(gradient)); });
    const sim::StepWork work = learner.work();
    BOOST_TEST_REQUIRE(work.operators.size() == counted.size());
    for (std::size_t i = 0; i < counted.size(); ++i) {
      BOOST_TEST(work.operators[i].kind == counted[i].kind);
      BOOST_TEST(work.operators[i].flops == counted[i].flops);
      BOOST_TEST(work.operators[i].bytes == counted[i].bytes);
      BOOST_TEST(work.operators[i].kernels == counted[i].kernels);
    }
  }
}

BOOST_AUTO_TEST_CASE(the_optimizers_formula_is_what_torch_optim_runs) {
  const auto learner = learner_of(Resnet{}, {1, 16, 16}, 4);
  const std::vector<sim::Optimizer> optimizers = {
      sim::Sgd{},
      sim::Sgd{.momentum = 0.9},
      sim::Sgd{.momentum = 0.9, .nesterov = true, .weight_decay = 1e-4},
      sim::Sgd{.weight_decay = 1e-4},
      sim::Adam{},
      sim::Adam{.weight_decay = 1e-4},
      sim::AdamW{}};
  for (const sim::Optimizer& optimizer : optimizers) {
    const auto expected = sim::optimizer_work(learner.layout(), optimizer, false);
    const auto counted = count_work(
        [&, step = bare_optimizer_step(learner.config(), learner.data(), optimizer)] { step(); });
    BOOST_TEST(counted.size() == expected.size());
    for (std::size_t i = 0; i < std::min(counted.size(), expected.size()); ++i) {
      BOOST_TEST(counted[i].kind == expected[i].kind);
      BOOST_TEST(counted[i].flops == expected[i].flops);
      BOOST_TEST(counted[i].bytes == expected[i].bytes);
      BOOST_TEST(counted[i].kernels == expected[i].kernels);
    }
  }
}

// The blocks of resnet50 have 25.6 million numbers in 161 tensors: 4 kernels for their number,
// and no more for their size, ⌈(391 + at most 161)/320⌉ = 2.
BOOST_AUTO_TEST_CASE(an_update_of_all_parameters_together_does_the_same_with_fewer_kernels) {
  const auto layout = learner_of(Resnet{.depth = 50, .width = 64}, {3, 64, 64}, 1).layout();
  const sim::Optimizer adam = sim::Adam{};
  const sim::StepWork each{sim::optimizer_work(layout, adam, false), 1};
  const sim::StepWork together{sim::optimizer_work(layout, adam, true), 1};
  BOOST_TEST(together.operators.size() == 8u);
  for (const sim::OperatorWork& one : together.operators) BOOST_TEST(one.kernels == 4);
  // The sums are rounded in another order.
  for (const auto member : {&sim::OperatorWork::flops, &sim::OperatorWork::bytes})
    BOOST_TEST(total(each, member) == total(together, member), boost::test_tools::tolerance(1e-12));
}

// A linear layer multiplies matrices forward and for two gradients: of its weights and of its
// operand. The first layer's operand, the pictures, has no gradient.
BOOST_AUTO_TEST_CASE(operators_belong_to_the_layer_whose_parameters_they_use) {
  const auto work = learner_of(Mlp{.hidden = {50, 30}}, {1, 8, 8}, 16).work();
  std::map<std::string, double> flops;
  for (const sim::OperatorWork& one : work.operators)
    if (one.kind == "aten::addmm" || one.kind == "aten::mm") flops[one.layer] += one.flops;
  const std::map<std::string, double> expected = {{"hidden.0", 16 * (2 * 2 * 64 * 50 + 50.0)},
                                                  {"hidden.1", 16 * (3 * 2 * 50 * 30 + 30.0)},
                                                  {"fc", 16 * (3 * 2 * 30 * 10 + 10.0)}};
  BOOST_TEST((flops == expected));
}

BOOST_AUTO_TEST_CASE(a_throwing_run_leaves_no_hook_behind) {
  BOOST_CHECK_THROW(count_work([] { throw std::runtime_error("stop"); }), std::runtime_error);
  BOOST_TEST(count_work([] {}).empty());
}

BOOST_AUTO_TEST_SUITE_END()
