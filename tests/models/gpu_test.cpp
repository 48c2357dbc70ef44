// What a worker computes on a GPU is what it computes on processors. The GPU is simulated
// (tests/support/simulated_gpu), by other operators for some layers, so results differ by rounding.
#include <boost/test/data/monomorphic.hpp>
#include <boost/test/data/test_case.hpp>
#include <boost/test/unit_test.hpp>
#include <cmath>
#include <thread>

#include "base/random.h"
#include "models/torch/compute_device.h"
#include "models/torch/torch_learner.h"
#include "tests/support/simulated_gpu/memory.h"
#include "tests/support/simulated_gpu/recording.h"

using namespace consim;
using namespace consim::models;

BOOST_AUTO_TEST_SUITE(gpu)

namespace {

// Pairs of sentences of 1 to 7 random tokens.
Samples sentences(std::int64_t count) {
  constexpr std::size_t kLongest = 7;
  base::RandomStream random(6, base::Purpose::kTest, {static_cast<std::uint64_t>(count), 0});
  Tokens tokens;
  for (std::int64_t i = 0; i < 2 * count; ++i) {
    const std::size_t first = tokens.size();
    tokens.push_back(kBegin);
    for (std::uint64_t left = 1 + random.below(kLongest); left > 0; --left)
      tokens.push_back(static_cast<Token>(4 + random.below(36)));
    tokens.push_back(kEnd);
    tokens.resize(first + kLongest + 2, kPadding);
  }
  return {{2, kLongest + 2}, std::move(tokens), NextTokens{}};
}

Dataset data_for(const NetworkConfig& network) {
  const bool text =
      std::holds_alternative<Transformer>(network) || std::holds_alternative<Gpt>(network);
  if (!text) return load(SyntheticImages{400, 130, 2, 11, 13}, 2);
  Dataset data{.outputs = 40, .train = sentences(120), .test = sentences(70)};
  for (std::int64_t i = 0; i < data.outputs; ++i) data.pieces.push_back(" " + std::to_string(i));
  return data;
}

struct Case {
  const char* name;
  NetworkConfig network;
};

std::ostream& operator<<(std::ostream& out, const Case& c) { return out << c.name; }

const Case kCases[] = {
    {"mlp", Mlp{.hidden = {30, 20}}},
    {"resnet8 with batch norm", Resnet{.depth = 8, .width = 8}},
    {"resnet8 with group norm", Resnet{.depth = 8, .width = 8, .norm = Norm::kGroup}},
    {"resnet8 with EvoNorm", Resnet{.depth = 8, .width = 8, .norm = Norm::kEvonorm}},
    {"transformer with dropout",
     Transformer{.size = {.width = 16, .layers = 1, .heads = 2, .dropout = 0.2}}},
};

using Numbers = std::vector<float>;

sim::Row row(Numbers& values) {
  return {sim::Scalar::kFloat, values.data(), static_cast<std::int64_t>(values.size())};
}

// All that a worker computes, one after the other.
struct Answers {
  std::vector<double> numbers;
  std::vector<Numbers> rows;
};

Answers answers_of(const TorchLearner& learner) {
  Numbers x(static_cast<std::size_t>(learner.layout().dimension)),
      buffers(static_cast<std::size_t>(learner.layout().buffers));
  learner.initial_point(0, row(x), row(buffers));
  base::RandomStream random(5, base::Purpose::kTest);
  for (float& one : x) one += 0.05F * static_cast<float>(random.uniform());
  const auto worker = learner.make_worker();
  Answers answers;
  const auto keep = [&](const Numbers& values) { answers.rows.push_back(values); };
  Numbers g(x.size());
  for (const std::int64_t step : {3, 0, 2, 7}) {  // the second one is recorded
    answers.numbers.push_back(worker->loss_and_gradient({1, step}, row(x), row(buffers), row(g)));
    keep(g);
    keep(buffers);
    for (float& one : x) one += 0.01F * static_cast<float>(random.uniform());
  }
  worker->half_gradient({0, 2}, row(x), row(buffers), row(g));
  keep(g);
  answers.numbers.push_back(worker->loss_and_gradient({2, 1}, row(x), row(buffers), row(g)));
  keep(g);
  const sim::Score score = worker->evaluate(sim::Split::kTest, 1, row(x), row(buffers));
  answers.numbers.push_back(score.mean_loss());
  if (learner.predicts_text()) answers.numbers.push_back(bleu(score.translations));
  worker->sample_gradient(0, row(x), row(buffers), row(g));
  keep(g);
  worker->hessian_product(0, row(x), row(buffers), row(g));
  keep(g);
  if (!buffers.empty()) {
    worker->statistics(0, row(x), row(buffers));
    keep(buffers);
  }
  return answers;
}

double distance(const Numbers& a, const Numbers& b) {
  double difference = 0, size = 0;
  for (std::size_t i = 0; i < a.size(); ++i) {
    difference += std::pow(static_cast<double>(a[i]) - b[i], 2);
    size += std::pow(static_cast<double>(b[i]), 2);
  }
  return std::sqrt(difference / std::max(size, 1e-30));
}

}  // namespace

BOOST_AUTO_TEST_CASE(the_device_is_found_by_its_name) {
  const std::string type = c10::DeviceTypeName(simulated_gpu::kType, /*lower_case=*/true);
  const auto is = [](const std::string& name, const std::vector<std::string>& expected) {
    std::vector<std::string> found;
    for (const at::Device one : compute_devices(name)) found.push_back(one.str());
    return found == expected;
  };
  BOOST_TEST(is("auto", {type + ":0", type + ":1"}));
  BOOST_TEST(is("auto:3", {type + ":1", type + ":0"}));
  BOOST_TEST(is(type, {type + ":0"}));
  BOOST_TEST(is(type + ":1", {type + ":1"}));
  for (const char* processors : {"cpu", ""}) BOOST_TEST(is(processors, {"cpu"}));
  for (const std::string& wrong :
       {type + ":2", type + ":x", std::string("gpu"), std::string("auto:x")})
    BOOST_CHECK_THROW(compute_devices(wrong), base::InputError);
}

// Sums of up to some thousand floats in another order differ by up to about 1e-6 of their size, and
// mean losses by less. Processors vary, so the bounds are a few times that.
BOOST_DATA_TEST_CASE(it_computes_what_processors_compute, boost::unit_test::data::make(kCases), c) {
  NetworkLearnerConfig config{.nodes = 4, .network = c.network, .batch_size = 10};
  config.evaluation_part = 50;
  config.gradient_samples = 64;
  config.recompute_statistics = true;
  config.translations = 20;
  const Dataset data = data_for(c.network);
  const Answers expected = answers_of(TorchLearner(config, data));
  config.device = "auto";
  const TorchLearner learner(config, data);
  const int repeated = simulated_gpu::repeated();
  const Answers found = answers_of(learner);
  const bool repeats = simulated_gpu::kRecords && !learner.predicts_text();
  BOOST_TEST(simulated_gpu::repeated() - repeated == (repeats ? 4 : 0));  // of 5 steps
  for (std::size_t i = 0; i < expected.numbers.size(); ++i)
    BOOST_TEST(found.numbers[i] == expected.numbers[i], boost::test_tools::tolerance(2e-6));
  for (std::size_t i = 0; i < expected.rows.size(); ++i)
    BOOST_TEST(distance(found.rows[i], expected.rows[i]) < 5e-6, i);
}

// Each thread records its second gradient and repeats that. Half of them use the second GPU.
BOOST_AUTO_TEST_CASE(threads_compute_side_by_side) {
  NetworkLearnerConfig config{.nodes = 4, .network = kCases[0].network, .batch_size = 10};
  const Dataset data = data_for(config.network);
  const auto last_gradient = [](const TorchLearner& learner) {
    Numbers x(static_cast<std::size_t>(learner.layout().dimension)), g(x.size()), none;
    learner.initial_point(0, row(x), row(none));
    const auto worker = learner.make_worker();
    for (const std::int64_t step : {0, 1, 2, 3, 4})
      worker->loss_and_gradient({0, step}, row(x), row(none), row(g));
    return g;
  };
  const Numbers expected = last_gradient(TorchLearner(config, data));
  config.device = "auto";
  const TorchLearner learner(config, data);
  std::vector<Numbers> found(8);
  std::vector<std::jthread> threads;
  for (Numbers& one : found) threads.emplace_back([&] { one = last_gradient(learner); });
  threads.clear();
  for (const Numbers& one : found) BOOST_TEST(distance(one, expected) < 5e-6);
}

namespace {

// Of a network with three layers.
struct Scaled {
  Precision precision;
  float last_weights = 1;  ///< are multiplied by this
  std::int64_t batch_size = 32;
};

Numbers gradient_of(const Scaled& c) {
  const Dataset data = load(SyntheticImages{400, 130, 2, 11, 13}, 2);
  const TorchLearner learner({.device = "auto",
                              .nodes = 4,
                              .network = kCases[0].network,
                              .batch_size = c.batch_size,
                              .precision = c.precision},
                             data);
  Numbers x(static_cast<std::size_t>(learner.layout().dimension)), g(x.size()), none;
  learner.initial_point(0, row(x), row(none));
  for (std::size_t i = x.size() - 210; i < x.size() - 10; ++i) x[i] *= c.last_weights;
  learner.make_worker()->loss_and_gradient({0, 0}, row(x), row(none), row(g));
  g.resize(30 * 2 * 11 * 13);  // of the first layer's weights
  return g;
}

}  // namespace

// A product's factors have 8 bits, so each layer is off by up to 2⁻⁸, and the gradient of three
// layers by a few times that. An error near that of 32 bits would mean that nothing was rounded.
BOOST_AUTO_TEST_CASE(sixteen_bits_are_nearly_as_good) {
  const double error =
      distance(gradient_of({Precision::kBfloat16}), gradient_of({Precision::kFloat32}));
  BOOST_TEST(error < 0.03);
  BOOST_TEST(error > 1e-4);
}

BOOST_AUTO_TEST_CASE(the_hessian_keeps_32_bits) {
  const Dataset data = data_for(kCases[1].network);
  const auto product = [&](const char* device, Precision precision) {
    NetworkLearnerConfig config{
        .device = device, .nodes = 4, .network = kCases[1].network, .precision = precision};
    config.gradient_samples = 16;
    const TorchLearner learner(config, data);
    Numbers x(static_cast<std::size_t>(learner.layout().dimension)), v(x.size(), 1),
        buffers(static_cast<std::size_t>(learner.layout().buffers));
    learner.initial_point(0, row(x), row(buffers));
    learner.make_worker()->hessian_product(0, row(x), row(buffers), row(v));
    BOOST_TEST((v != Numbers(v.size(), v.front())));  // unwritten rows or zeros would be equal too
    return v;
  };
  BOOST_TEST((product("auto", Precision::kBfloat16) == product("auto", Precision::kFloat32)));
#ifdef __x86_64__
  if (__builtin_cpu_supports("avx512bf16"))
    BOOST_TEST((product("cpu", Precision::kBfloat16) == product("cpu", Precision::kFloat32)));
#endif
}

#if TORCH_VERSION_MAJOR >= 2  // processors can't multiply such numbers in older versions
// The factors have 11 bits here. With small last weights the first layer's gradients are too small
// for float16, with large ones too large, if the loss isn't scaled or its scale never changes. The
// bound is an eighth of that for bfloat16.
BOOST_AUTO_TEST_CASE(float16_loses_neither_small_nor_large_gradients) {
  for (const float factor : {1e-4F, 1.0F, 1e3F})
    for (const std::int64_t batch : {1, 32}) {
      const double error = distance(gradient_of({Precision::kFloat16, factor, batch}),
                                    gradient_of({Precision::kFloat32, factor, batch}));
      BOOST_TEST(error < 0.004, factor << " " << batch << " " << error);
      BOOST_TEST(error > 1e-4, factor << " " << batch << " " << error);
    }
}

// The large last weights make the first attempts' gradients too large. Rounding to 11 bits changes
// the running means and variances by 2⁻¹¹ at most; if they moved twice, it would be a tenth.
BOOST_AUTO_TEST_CASE(float16_moves_running_statistics_once) {
  const auto statistics = [](Precision precision) {
    const TorchLearner learner(
        {.device = "auto", .nodes = 4, .network = kCases[1].network, .precision = precision},
        data_for(kCases[1].network));
    Numbers x(static_cast<std::size_t>(learner.layout().dimension)), g(x.size()),
        buffers(static_cast<std::size_t>(learner.layout().buffers));
    learner.initial_point(0, row(x), row(buffers));
    for (std::size_t i = x.size() - 330; i < x.size() - 10; ++i) x[i] *= 1e4F;
    learner.make_worker()->loss_and_gradient({0, 0}, row(x), row(buffers), row(g));
    return buffers;
  };
  BOOST_TEST(distance(statistics(Precision::kFloat16), statistics(Precision::kFloat32)) < 1e-3);
}
#endif

BOOST_AUTO_TEST_SUITE_END()
