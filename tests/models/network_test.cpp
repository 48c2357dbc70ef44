#include "models/network.h"

#include <ATen/ops/conv2d.h>
#include <ATen/ops/group_norm.h>
#include <ATen/ops/layer_norm.h>
#include <torch/csrc/autograd/autograd.h>

#include <algorithm>
#include <boost/test/data/monomorphic.hpp>
#include <boost/test/data/test_case.hpp>
#include <boost/test/unit_test.hpp>
#include <cmath>

#include "models/torch/lower_precision.h"
#include "models/torch/model.h"
#include "models/torch/thread_arguments.h"

using namespace consim;
using namespace consim::models;

BOOST_AUTO_TEST_SUITE(network)

namespace {

const DataShape kCifar{{3, 32, 32}, 10};

struct Case {
  const char* name;
  NetworkConfig network;
  DataShape data;
  std::int64_t parameters;
};

std::ostream& operator<<(std::ostream& out, const Case& c) { return out << c.name; }

const Case kCases[] = {
    // 6·26 + 16·(6·25 + 1) + 120·401 + 84·121 + 10·85 with one channel.
    {"LeNet-5, MNIST", Lenet{}, {{1, 28, 28}, 10}, 61'706},
    {"LeNet-5, CIFAR-10", Lenet{}, kCifar, 62'006},
    // 32·76 + 32·801 + 64·801 + 2·(32 + 32 + 64) + 10·577.
    {"GN-LeNet", GnLenet{}, kCifar, 85'354},
    // As published (0.27M, 11.17M); VGG-11 less the biases before norms, 2752.
    {"ResNet-20", Resnet{.depth = 20}, kCifar, 272'474},
    {"ResNet-18", Resnet{.depth = 18, .width = 64}, kCifar, 11'173'962},
    {"VGG-11", Vgg11{}, kCifar, 9'228'362},
    {"mlp", Mlp{.hidden = {128}}, {{1, 28, 28}, 10}, 784 * 128 + 128 + 1280 + 10},
    {"logistic regression", Mlp{.hidden = {}}, {{1, 28, 28}, 10}, 7850},
    // Vocabulary·256 + 6·(28·256² + 32·256) + 4·256.
    {"transformer", Transformer{}, {{2, 30}, 8000, true}, 13'108'224},
    // (Vocabulary + context)·32 + 12·32² + 13·32 + 2·32.
    {"gpt", Gpt{{.width = 32, .layers = 1, .heads = 2, .dropout = 0}}, {{16}, 100, true}, 16'480},
};

at::Tensor ones(const DataShape& data) {
  Shape two = {2};
  two.insert(two.end(), data.input.begin(), data.input.end());
  return at::ones(two, data.text ? at::kLong : at::kFloat);
}

double mean_square(const at::Tensor& values) { return values.square().mean().item<double>(); }

}  // namespace

BOOST_DATA_TEST_CASE(each_has_its_number_of_parameters, boost::unit_test::data::make(kCases), c) {
  const Model model = make_model(c.network, c.data, 1);
  BOOST_TEST(layout_of(model).dimension == c.parameters);
  const std::int64_t targets = 2 * (c.data.text ? c.data.input.back() : 1);
  BOOST_TEST((model.forward(ones(c.data)).sizes() == at::IntArrayRef{targets, c.data.outputs}));
}

namespace {

// Rounding to bfloat16 changes a number by up to 2⁻⁸ of it. These networks round up to 60 times in
// a row, and the errors add up like random ones: √60 · 2⁻⁸ = 0.03. One rounding alone gives about
// 1e-3, and 32 bits give about 1e-6. So an error below 1e-4 means that nothing had 16 bits.
void check_near(const at::Tensor& found, const at::Tensor& exact, double more_roundings = 0) {
  const double error = std::sqrt(mean_square(found - exact) / mean_square(exact));
  BOOST_TEST(error < std::sqrt(60 + more_roundings) / 256);
  BOOST_TEST(error > 1e-4);
}

template <class Function>
at::Tensor in_bfloat16(const Function& function) {
  enable_bfloat16_norms();
  const LowerPrecision lower(Precision::kBfloat16, at::kCPU);
  return function().to(at::kFloat);
}

// That count assumes that a convolution accumulates in 32 bits, as it does on every CPU on which
// require_precision accepts bfloat16. Without AVX-512, LibTorch 1.13 rounds each partial sum of a
// contiguous input instead, so a sum of ones stalls at 256. The K partial sums of an output have on
// average half its variance, so they count as K/2 roundings.
double roundings_of_partial_sums(const Model& model) {
  const at::Tensor all_ones = at::ones({2, 32, 5, 5});
  if (in_bfloat16([&] { return at::conv2d(all_ones, all_ones); }).min().item<float>() == 32 * 5 * 5)
    return 0;
  double roundings = 0;
  for (const auto& block : layout_of(model).blocks)
    if (block.shape.size() == 4)
      roundings += static_cast<double>(block.shape[1] * block.shape[2] * block.shape[3]) / 2;
  return roundings;
}

const Case kConvolutional[] = {{"LeNet-5", Lenet{}, kCifar, 0},
                               {"GN-LeNet", GnLenet{}, kCifar, 0},
                               {"batch norm", Resnet{.depth = 8, .norm = Norm::kBatch}, kCifar, 0},
                               {"group norm", Resnet{.depth = 8, .norm = Norm::kGroup}, kCifar, 0},
                               {"EvoNorm", Resnet{.depth = 8, .norm = Norm::kEvonorm}, kCifar, 0},
                               {"no norm", Resnet{.depth = 8, .norm = Norm::kNone}, kCifar, 0}};

}  // namespace

BOOST_DATA_TEST_CASE(outputs_in_bfloat16_are_near_those_of_32_bits,
                     boost::unit_test::data::make(kConvolutional), c) {
  const Model model = make_model(c.network, c.data, 1);
  const GeneratorGuard random(2);
  const at::Tensor x = at::randn({4, 3, 32, 32});
  check_near(in_bfloat16([&] { return model.forward(x); }), model.forward(x),
             roundings_of_partial_sums(model));
}

// A linear layer gives the norm 16 bits, as it may in users' networks.
BOOST_DATA_TEST_CASE(gradients_pass_through_group_and_layer_norms_in_bfloat16,
                     boost::unit_test::data::make({true, false}), is_group_norm) {
  const GeneratorGuard random(3);
  const at::AutoGradMode with_gradients(true);
  const at::Tensor x = at::randn({4, 20}), w = at::randn({16, 20}).requires_grad_(true),
                   scale = at::randn({16}), slopes = at::randn({4, 16});
  const auto network = [&] {
    const at::Tensor y = at::linear(x, w);
    return is_group_norm ? at::group_norm(y, 2, scale) : at::layer_norm(y, {16}, scale);
  };
  const auto gradient = [&](const at::Tensor& y) {
    return torch::autograd::grad({y}, {w}, {slopes})[0];
  };
  check_near(gradient(in_bfloat16(network)), gradient(network()));
}

BOOST_AUTO_TEST_CASE(gpt2_small_has_its_published_number_of_parameters) {
  const Gpt small{{.width = 768, .layers = 12, .heads = 12, .dropout = 0}};
  BOOST_TEST(layout_of(make_model(small, {{1024}, 50'257, true}, 1)).dimension == 124'439'808);
}

BOOST_AUTO_TEST_CASE(width_factor_3_with_1000_classes_has_2_63_million_parameters) {
  const Resnet wide{.depth = 20, .width = 48};
  const auto parameters = layout_of(make_model(wide, {{3, 32, 32}, 1000}, 1)).dimension;
  BOOST_TEST(std::abs(static_cast<double>(parameters) / 2.63e6 - 1) < 0.002);
}

BOOST_DATA_TEST_CASE(blocks_fill_the_row_without_gaps, boost::unit_test::data::make(kCases), c) {
  const sim::ParameterLayout layout = layout_of(make_model(c.network, c.data, 1));
  std::int64_t offset = 0;
  for (const auto& block : layout.blocks) {
    BOOST_TEST(block.offset == offset);
    std::int64_t size = 1;
    for (const auto side : block.shape) size *= side;
    BOOST_TEST(block.size == size);
    offset += size;
  }
  BOOST_TEST(offset == layout.dimension);
}

BOOST_AUTO_TEST_CASE(batch_norm_has_two_buffers_for_each_channel_and_other_norms_none) {
  const auto buffers = [](Norm norm) {
    return layout_of(make_model(Resnet{.depth = 8, .norm = norm}, {{1, 28, 28}, 10}, 1)).buffers;
  };
  // Stem 16; stages (16, 16), (32, 32, 32 for the shortcut), (64, 64, 64).
  BOOST_TEST(buffers(Norm::kBatch) == 2 * (16 + 32 + 96 + 192));
  for (const Norm norm : {Norm::kGroup, Norm::kEvonorm, Norm::kNone})
    BOOST_TEST(buffers(norm) == 0);
}

BOOST_AUTO_TEST_CASE(pictures_that_are_too_small_are_refused) {
  for (const Case& c : kCases) {
    if (c.data.text) continue;
    DataShape smallest{{1, 1, 1}, 10};
    while (!check(c.network, smallest).empty()) ++smallest.input[1], ++smallest.input[2];
    BOOST_TEST(make_model(c.network, smallest, 1).forward(ones(smallest)).numel() == 20);
    if (smallest.input[1] == 1) continue;  // a network for inputs of any shape
    --smallest.input[2];
    BOOST_TEST(!check(c.network, smallest).empty());
  }
}

BOOST_AUTO_TEST_CASE(networks_for_text_and_for_other_data_refuse_each_other) {
  for (const Case& c : kCases)
    for (const Case& other : kCases)
      if (c.data.text != other.data.text) BOOST_TEST(!check(c.network, other.data).empty());
  BOOST_TEST(!check(Transformer{}, {{30}, 8000, true}).empty());
  BOOST_TEST(!check(Gpt{}, {{2, 30}, 8000, true}).empty());
}

// Greedy: each token has the highest score after those before it.
BOOST_AUTO_TEST_CASE(translations_take_the_best_token_each_time) {
  const DataShape data{{2, 12}, 30, true};
  const Model model =
      make_model(Transformer{{.width = 16, .layers = 1, .heads = 2, .dropout = 0}}, data, 5);
  const at::NoGradGuard guard;
  const at::Tensor sources = at::arange(4, 28).view({4, 6});
  const at::Tensor found = model.translate(sources, sim::never_stopped);
  at::Tensor text = at::full({4, 1}, kBegin, at::kLong);
  for (std::int64_t i = 0; i < found.size(1); ++i) {
    const at::Tensor padded = at::constant_pad_nd(sources, {0, std::max<std::int64_t>(0, i - 5)});
    const at::Tensor begun = at::constant_pad_nd(text, {0, std::max<std::int64_t>(0, 5 - i)});
    const at::Tensor scores = model.forward(at::stack({padded, begun}, 1)).view({4, i + 1, 30});
    const at::Tensor best = scores.select(1, i).narrow(1, 1, 29).argmax(1) + 1;
    BOOST_TEST(at::equal(found.select(1, i), best));
    text = at::cat({text, found.narrow(1, i, 1)}, 1);
  }
}

// The relative standard error of a second moment of N numbers is at most sqrt(2/N); five of them
// for some sixty blocks.
void check_initial_values(Norm norm) {
  const Resnet config{.depth = 20, .width = 32, .norm = norm};
  for (const auto& [name, tensor] : make_model(config, kCifar, 3).parameters) {
    const auto size = static_cast<double>(tensor.numel());
    const auto tolerance = boost::test_tools::tolerance(5 * std::sqrt(2 / size));
    const double fan_in = size / static_cast<double>(tensor.size(0));
    if (name.starts_with("fc.")) {
      const double bound = 1 / std::sqrt(64 * 2);
      BOOST_TEST(tensor.abs().max().item<double>() <= bound);
      if (tensor.dim() == 2) BOOST_TEST(mean_square(tensor) == bound * bound / 3, tolerance);
    } else if (tensor.dim() == 4) {
      BOOST_TEST(mean_square(tensor) == 2 / fan_in, tolerance);
    } else if (name.ends_with(".bias")) {
      BOOST_TEST(mean_square(tensor) == 0.0);
    } else {
      BOOST_TEST(tensor.eq(1).all().item<bool>());
    }
  }
}

BOOST_AUTO_TEST_CASE(initial_values_have_the_documented_distributions) {
  for (const Norm norm : {Norm::kBatch, Norm::kGroup, Norm::kEvonorm}) check_initial_values(norm);
}

BOOST_AUTO_TEST_CASE(the_initial_point_is_a_function_of_the_seed) {
  const auto initial = [](std::uint64_t seed) {
    return row_of(make_model(Resnet{}, kCifar, seed).parameters);
  };
  const std::vector<float> first = initial(3);
  at::rand({7});  // the process's generator has no part in it
  BOOST_TEST((initial(3) == first));
  BOOST_TEST((initial(4) != first));
}

BOOST_AUTO_TEST_SUITE_END()
