// Training throughput on the three systems of the reference study, against plain LibTorch loops in
// the same process: ResNet-20, ResNet-20 with three times the width, and the Transformer.
//
//   bare_loops/S   two concurrent single-threaded loops, one model each
//   run/S          8 nodes on a ring, simulated with two threads
//   batches/S      one thread assembles the same mini-batches, with random crops and flips
//
// S is 0, 1 or 2. Compare the cases by `samples_per_second`. Images are CIFAR-sized; sentences have
// 8 to 24 tokens from a vocabulary of 4000. `run/3` is a TorchScript ResNet-20, read from the file
// in CONSIM_RESNET20, and is skipped if that isn't set. To create the file:
//
//   import torch, networks                            # in python/consim
//   network = networks.make("resnet20", (3, 32, 32), 10, width=16, norm="batch")
//   torch.jit.script(network).save("resnet20.pt")
#include <benchmark/benchmark.h>

#include <cstdlib>

#include "base/random.h"
#include "bench/training_run.h"
#include "models/batch_assembly.h"
#include "models/dataset.h"

namespace consim {
namespace {

constexpr int kNodes = 8;
constexpr int kThreads = 2;
constexpr std::int64_t kSteps = 4;
constexpr std::int64_t kSamples = 1024;

models::Dataset image_data() {
  return models::load(
      models::SyntheticImages{
          .train_samples = kSamples, .test_samples = 32, .channels = 3, .height = 32, .width = 32},
      0);
}

models::Samples sentences() {
  constexpr std::int64_t kLongest = 24;
  models::Samples samples{.shape = {2, kLongest}, .inputs = {}, .targets = models::NextTokens{}};
  base::RandomStream random(1, base::Purpose::kTest);
  models::Tokens tokens;
  for (std::int64_t i = 0; i < 2 * kSamples; ++i) {
    const auto length = static_cast<std::int64_t>(8 + random.below(kLongest - 7));
    for (std::int64_t place = 0; place < kLongest; ++place) {
      const auto word = static_cast<models::Token>(4 + random.below(3996));
      const bool inside = place > 0 && place + 1 < length;
      tokens.push_back(inside           ? word
                       : place == 0     ? models::kBegin
                       : place < length ? models::kEnd
                                        : models::kPadding);
    }
  }
  samples.inputs = std::move(tokens);
  return samples;
}

struct System {
  models::NetworkLearnerConfig config = {};
  models::Dataset data = {};
};

const char* script() { return std::getenv("CONSIM_RESNET20"); }

System system_of(const benchmark::State& state) {
  System system;
  system.config.nodes = kNodes;
  system.config.batch_size = 16;
  if (state.range(0) == 2) {
    const models::Samples all = sentences();
    system.data = {.outputs = 4000, .train = all, .test = all};
    system.config.network = models::Transformer{.size = {.width = 128, .layers = 2, .heads = 4}};
    system.config.translations = 0;
    return system;
  }
  system.data = image_data();
  system.config.network = models::Resnet{.depth = 20, .width = state.range(0) == 1 ? 48 : 16};
  if (state.range(0) == 3)
    system.config.network = models::TorchScript{
        .file = script(),
        .content = std::make_shared<const std::string>(base::read_text_file(script(), 1 << 30))};
  return system;
}

void report(benchmark::State& state) {
  state.counters["samples_per_second"] = benchmark::Counter(
      static_cast<double>(state.iterations() * kSteps * kNodes * 16), benchmark::Counter::kIsRate);
}

void bare_loops(benchmark::State& state) {
  const System system = system_of(state);
  const bench::LoopSetting setting{kThreads, kSteps * kNodes / kThreads};
  for (auto unused : state)
    state.SetIterationTime(bench::seconds_of_loops(system.config, system.data, setting));
  report(state);
}

void run(benchmark::State& state) {
  if (state.range(0) == 3 && script() == nullptr) {
    state.SkipWithError("CONSIM_RESNET20 isn't set");
    return;
  }
  System system = system_of(state);
  const models::TorchLearner learner(system.config, std::move(system.data));
  for (auto unused : state)
    state.SetIterationTime(bench::seconds_of_run(learner, {.threads = kThreads, .steps = kSteps}));
  report(state);
}

void batches(benchmark::State& state) {
  const auto [config, data] = system_of(state);
  const models::IidPartition partition(partition_config(config, data.train.size()));
  const models::BatchAssembler assembler(data.train, data.statistics);
  std::vector<std::int64_t> indices(16);
  std::vector<float> pixels(16 * static_cast<std::size_t>(models::count_of(data.train.shape)));
  for (auto unused : state)
    for (sim::NodeId node = 0; node < kNodes; ++node)
      for (std::int64_t step = 0; step < kSteps; ++step) {
        partition.batch({node, step}, indices);
        if (data.train.has_text()) {
          benchmark::DoNotOptimize(assembler.texts(indices));
          continue;
        }
        assembler.inputs(indices, pixels);
        assembler.augment({}, 1, {node, step}, pixels);
      }
  report(state);
}

void settings(benchmark::internal::Benchmark* bench) {
  bench->DenseRange(0, 2)->UseManualTime()->Unit(benchmark::kSecond)->Repetitions(5);
}

BENCHMARK(bare_loops)->Apply(settings);
BENCHMARK(run)->Apply(settings)->Arg(3);
BENCHMARK(batches)->DenseRange(0, 2)->Unit(benchmark::kMillisecond);

}  // namespace
}  // namespace consim
