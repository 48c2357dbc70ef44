// Networks for tests in Python, which run this part of the program by itself:
//
//   test_models_torch --run_test=write_networks -- FILE
//       Networks with their initial numbers and at points nearby, a mini-batch, and what LibTorch
//       makes of it there: outputs, loss, gradients and buffers. test_networks_in_python.py
//       computes the same with PyTorch.
//   test_models_torch --run_test=write_networks -- FILE SEED
//       The initial parameters of resnet20 for CIFAR-10.
#include <ATen/ops/cross_entropy_loss.h>
#include <torch/csrc/jit/serialization/pickle.h>

#include <boost/test/unit_test.hpp>
#include <fstream>
#include <map>

#include "base/random.h"
#include "models/networks/attention.h"
#include "models/torch/model.h"

using namespace consim;
using namespace consim::models;

BOOST_AUTO_TEST_SUITE(write_networks, *boost::unit_test::disabled())

namespace {

using Tensors = c10::Dict<std::string, at::Tensor>;

// `kind` goes before each name.
void add(Tensors& all, const std::string& kind, const std::vector<NamedTensor>& tensors) {
  for (const auto& [name, tensor] : tensors) all.insert(kind + " " + name, tensor.detach().clone());
}

constexpr int kClasses = 7, kSamples = 6;

struct Batch {
  at::Tensor inputs;
  at::Tensor targets;
};

Batch random_batch(const DataShape& data) {
  Shape shape = data.input;
  shape.insert(shape.begin(), kSamples);
  if (!data.text) return {at::randn(shape), at::randint(kClasses, {kSamples}, at::kLong)};
  const at::Tensor inputs = at::randint(1, kClasses, shape, at::kLong);
  inputs.narrow(0, 0, 2).narrow(-1, 4, shape.back() - 4).fill_(kPadding);
  const at::Tensor tokens = texts_of(inputs) != kPadding;
  return {inputs, at::randint(1, kClasses, {tokens.sum().item<std::int64_t>()}, at::kLong)};
}

Tensors results_of(const NetworkConfig& config, const Shape& shape, bool text = false) {
  const DataShape data{shape, kClasses, text};
  constexpr std::uint64_t kSeed = 1;
  const Model model = make_model(config, data, kSeed);
  Tensors all;
  base::RandomStream random(kSeed, base::Purpose::kInitialParameters);  // as make_model()'s
  all.insert("seed", at::scalar_tensor(static_cast<std::int64_t>(random.bits64()), at::kLong));
  add(all, "initial", model.parameters);
  {
    const at::NoGradGuard guard;
    for (auto [name, tensor] : model.parameters) tensor += 0.1 * at::randn_like(tensor);
    for (auto [name, tensor] : model.buffers) tensor += at::rand_like(tensor);
  }
  const Batch batch = random_batch(data);
  all.insert("inputs", batch.inputs);
  all.insert("targets", batch.targets);
  add(all, "parameter", model.parameters);
  add(all, "buffer", model.buffers);
  const auto outputs = model.forward(batch.inputs);
  const auto loss = at::cross_entropy_loss(outputs, batch.targets);
  loss.backward();
  all.insert("outputs", outputs.detach());
  all.insert("loss", loss.detach());
  for (const auto& [name, tensor] : model.parameters) all.insert("gradient " + name, tensor.grad());
  add(all, "buffer after", model.buffers);
  return all;
}

c10::Dict<std::string, Tensors> all_results() {
  at::manual_seed(1);
  c10::Dict<std::string, Tensors> all;
  all.insert("logistic regression", results_of(Mlp{.hidden = {}}, {2, 6, 5}));
  all.insert("mlp", results_of(Mlp{.hidden = {9, 8}}, {2, 6, 5}));
  all.insert("lenet", results_of(Lenet{}, {1, 28, 28}));
  all.insert("gn_lenet", results_of(GnLenet{}, {3, 32, 32}));
  for (const auto& [name, norm] : std::map<std::string, Norm>{{"batch", Norm::kBatch},
                                                              {"group", Norm::kGroup},
                                                              {"evonorm", Norm::kEvonorm},
                                                              {"none", Norm::kNone}}) {
    all.insert("vgg11 " + name, results_of(Vgg11{.width = 4, .norm = norm}, {3, 32, 32}));
    all.insert("resnet8 " + name,
               results_of(Resnet{.depth = 8, .width = 8, .norm = norm}, {3, 16, 12}));
  }
  const TransformerSize size{.width = 12, .layers = 2, .heads = 3, .dropout = 0};
  all.insert("transformer first", results_of(Transformer{size, NormPlace::kFirst}, {2, 9}, true));
  all.insert("transformer last", results_of(Transformer{size, NormPlace::kLast}, {2, 9}, true));
  all.insert("gpt", results_of(Gpt{size}, {9}, true));
  all.insert("resnet18 batch", results_of(Resnet{.depth = 18, .width = 4}, {3, 16, 16}));
  all.insert("resnet18 of large pictures",
             results_of(Resnet{.depth = 18, .width = 4}, {3, 128, 130}));
  all.insert("resnet50 batch", results_of(Resnet{.depth = 50, .width = 2}, {3, 16, 16}));
  return all;
}

}  // namespace

BOOST_AUTO_TEST_CASE(to_the_given_file) {
  const auto& program = boost::unit_test::framework::master_test_suite();
  c10::IValue written;
  if (program.argc > 2) {
    Tensors initial;
    const Model resnet20 =
        make_model(Resnet{.depth = 20}, {{3, 32, 32}, 10}, std::stoul(program.argv[2]));
    add(initial, "parameter", resnet20.parameters);
    written = initial;
  } else {
    written = all_results();
  }
  const std::vector<char> bytes = torch::jit::pickle_save(written);
  std::ofstream file(program.argv[1], std::ios::binary);
  BOOST_TEST(file.write(bytes.data(), std::ssize(bytes)).good());
}

BOOST_AUTO_TEST_SUITE_END()
