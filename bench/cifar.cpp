// Training throughput of ResNet-20 on CIFAR-sized images, with 32 nodes on a ring and mini-batches
// of 16, and the overhead of consensus-distance control. All cases run in one process.
//
//   bare_loops/T     T concurrent single-threaded loops, one model each, no augmentation
//   run/T            32 nodes, one gossip round per step, T threads, random crops and flips
//   recorded/T       run/T, with a row of /steps recorded at every step
//   eight_rounds/T   with 8 gossip rounds per step
//   controlled/T     with oracle control, which requests 8 rounds in each step
//   estimated/T      controlled/T, and estimating noise, smoothness and critical distance
//   tracking/T       gradient tracking, which sends two variables
//   choco/T          CHOCO-SGD, which sends 1 % of each difference
//
// Compare the cases by `images_per_second`.
#include <benchmark/benchmark.h>

#include "bench/training_run.h"
#include "models/dataset.h"

namespace consim {
namespace {

constexpr int kNodes = 32;
constexpr std::int64_t kBatch = 16;
constexpr std::int64_t kSteps = 4;

models::NetworkLearnerConfig config(bool augmented) {
  models::NetworkLearnerConfig result;
  result.nodes = kNodes;
  result.network = models::Resnet{.depth = 20, .width = 16};
  result.batch_size = kBatch;
  if (augmented) result.augmentation = models::Augmentation{};
  return result;
}

const models::Dataset& image_data() {
  static const models::Dataset data =
      models::load(models::SyntheticImages{.train_samples = kNodes * kBatch * 4,
                                           .test_samples = 32,
                                           .channels = 3,
                                           .height = 32,
                                           .width = 32},
                   0);
  return data;
}

void report_images(benchmark::State& state) {
  state.counters["images_per_second"] =
      benchmark::Counter(static_cast<double>(state.iterations() * kSteps * kNodes * kBatch),
                         benchmark::Counter::kIsRate);
}

void bare_loops(benchmark::State& state) {
  const auto threads = static_cast<int>(state.range(0));
  const bench::LoopSetting setting{threads, kSteps * kNodes / threads};
  for (auto unused : state)
    state.SetIterationTime(bench::seconds_of_loops(config(false), image_data(), setting));
  report_images(state);
}

void simulate(benchmark::State& state, bench::RunSetting setting) {
  const auto learner = std::make_unique<models::TorchLearner>(config(true), image_data());
  setting.threads = static_cast<int>(state.range(0));
  setting.steps = kSteps;
  for (auto unused : state) state.SetIterationTime(bench::seconds_of_run(*learner, setting));
  report_images(state);
}

// An unreachable target, so that every round is requested and measured.
const tests::Agreement kControlled{.by =
                                       sim::ConsensusControl{sim::TargetDistance{1e9}, {8, 1000}}};

void run(benchmark::State& state) { simulate(state, {}); }
void recorded(benchmark::State& state) { simulate(state, {.record_every = 1}); }
void eight_rounds(benchmark::State& state) {
  simulate(state, {.agreement = {.by = sim::FixedRounds{8}}});
}
void controlled(benchmark::State& state) { simulate(state, {.agreement = kControlled}); }
void estimated(benchmark::State& state) {
  simulate(state, {.agreement = kControlled, .gradients = sim::Gradients::kSpread});
}

void tracking(benchmark::State& state) {
  simulate(state, {.rule = sim::GradientTracking::Config{}});
}
void choco(benchmark::State& state) {
  simulate(state, {.rule = sim::Choco::Config{.compression = sim::TopK{.fraction = 0.01}}});
}

void settings(benchmark::internal::Benchmark* bench) {
  bench->Arg(2)->UseManualTime()->Unit(benchmark::kSecond)->Repetitions(5);
}

BENCHMARK(bare_loops)->Apply(settings);
BENCHMARK(run)->Apply(settings);
BENCHMARK(recorded)->Apply(settings);
BENCHMARK(eight_rounds)->Apply(settings);
BENCHMARK(controlled)->Apply(settings);
BENCHMARK(estimated)->Apply(settings);
BENCHMARK(tracking)->Apply(settings);
BENCHMARK(choco)->Apply(settings);

}  // namespace
}  // namespace consim
