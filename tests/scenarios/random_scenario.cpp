#include "tests/scenarios/random_scenario.h"

#include <algorithm>

#include "sim/cluster/nodes/profiles.h"
#include "tests/scenarios/random_draws.h"

namespace consim::scenarios {
namespace {

base::Duration duration() { return base::Duration{whole(1, 3'600'000'000'000)}; }

topologies::TopologySpec topology() {
  using topologies::MixingRule;
  const int nodes = static_cast<int>(whole(1, 64));
  if (whole(1, 8) == 1) return random_in_turn(nodes);
  const int rows = static_cast<int>(whole(1, 8)), cols = static_cast<int>(whole(1, 8));
  const topologies::Exponential exponential{nodes, coin()};
  topologies::TopologySpec spec;
  spec.family = one_of<topologies::Family>(
      {topologies::Ring{nodes}, topologies::Path{nodes}, topologies::Star{nodes},
       topologies::Complete{nodes}, topologies::Torus{{rows, cols}},
       topologies::Hypercube{static_cast<int>(whole(0, 6))}, exponential});
  spec.mixing = {
      one_of<MixingRule>({MixingRule::kUniform, MixingRule::kMetropolis, MixingRule::kMaxDegree}),
      coin()};
  if (is_directed(spec)) spec.mixing.rule = MixingRule::kUniform;
  return spec;
}

sim::Distribution jitter() {
  const double low = 0.1 + fraction();
  return one_of<sim::Distribution>(
      {sim::Constant{}, sim::LogNormal{2 * fraction()}, sim::Exponential{},
       sim::ShiftedExponential{fraction()}, sim::Pareto{1 + fraction()},
       sim::Uniform{low, low + fraction()}, sim::Transient{fraction(), 1 + fraction()}});
}

StepTimeConfig step_time(int nodes) {
  if (coin())
    return {{duration()},
            one_of<sim::Distribution>({sim::LogNormal{fraction()}, sim::Exponential{},
                                       sim::ShiftedExponential{fraction()},
                                       sim::Pareto{1 + fraction()}})};
  StepTimeConfig step_time{{duration()}, sim::Constant{}};
  if (coin()) {
    step_time.nominal.clear();
    for (int i = 0; i < nodes; ++i) step_time.nominal.push_back(duration());
  }
  return step_time;
}

DeviceChoice device() {
  if (coin()) return one_of(sim::device_names());
  return sim::Device{.description = "own",
                     .peak_fp32 = base::FlopRate{1e12 * (0.001 + fraction())},
                     .memory_bandwidth = base::Bandwidth{1e9 * (0.001 + fraction())},
                     .flop_efficiency = 0.5,
                     .kernel_time = duration(),
                     .sources = {"[C] drawn"}};
}

NetworkConfig flowing(NetworkConfig network, int nodes) {
  const auto small = [](std::int64_t most) { return static_cast<int>(whole(1, most)); };
  network.fabric = one_of<sim::FabricConfig>(
      {sim::StarFabric{}, sim::FatTree{small(20), 1 + fraction(), duration()},
       sim::Dragonfly{small(5), small(5), duration()}, sim::Dgx1{coin() ? 1 : 4},
       sim::DirectFabric{{topologies::Complete{nodes}, {}}}});
  if (coin()) network.port = {base::Bandwidth{1e9 * (0.001 + fraction())}};
  if (coin()) network.window = base::Bytes{whole(0, 1 << 30)};
  if (coin())
    for (int i = 0; i < nodes; ++i) network.hosts.push_back((i + 1) % nodes);
  return network;
}

ClusterConfig cluster(int nodes) {
  ClusterConfig cluster;
  if (coin()) cluster.device = {"v100-pcie-16gb"};
  if (coin())
    for (cluster.device.clear(); std::ssize(cluster.device) < nodes;)
      cluster.device.push_back(device());
  if (coin()) cluster.step_time = step_time(nodes);
  const bool drawn =
      cluster.step_time && !std::holds_alternative<sim::Constant>(cluster.step_time->spread);
  if (!drawn) cluster.jitter = jitter();
  if (coin()) cluster.message_size = base::Bytes{whole(0, 1 << 30)};
  if (coin()) cluster.stragglers = sim::Slowdown{std::max(fraction(), 1.0 / nodes), 1 + fraction()};
  if (coin()) cluster.stragglers = sim::SlowNodes{{{0, 1 + fraction()}, {nodes - 1, 5}}};
  if (cluster.step_time)
    cluster.precision = sim::Precision::kMixed;  // else devices have to know it
  NetworkConfig& network = cluster.network;
  network.link = one_of(sim::link_names());
  if (coin()) {
    network.link.reset();
    network.latency = duration();
    network.bandwidth = base::Bandwidth{1e9 * (0.001 + fraction())};
  }
  network.sharing =
      one_of<sim::Sharing>({sim::Sharing::kNone, sim::Sharing::kNic, sim::Sharing::kFlows});
  if (network.sharing == sim::Sharing::kFlows) network = flowing(network, nodes);
  network.overhead = base::Duration{whole(0, 1'000'000)};
  if (coin()) network.bucket = base::Bytes{whole(0, 1 << 30)};
  return cluster;
}

models::QuadraticConfig quadratic() {
  models::QuadraticConfig quadratic;
  quadratic.dimension = whole(1, 20);
  const std::int64_t curvatures = coin() ? quadratic.dimension : 1;
  quadratic.curvature.clear();
  for (std::int64_t i = 0; i < curvatures; ++i) quadratic.curvature.push_back(fraction());
  quadratic.noise = fraction();
  quadratic.heterogeneity = fraction();
  quadratic.initial = 1000 * fraction();
  quadratic.steps_per_epoch = whole(1, 1000);
  return quadratic;
}

NetworkWorkload images() {
  NetworkWorkload images;
  images.batch_size = whole(1, 10);
  if (coin()) {
    images.dataset = models::SyntheticImages{.train_samples = whole(640, 10'000),
                                             .test_samples = whole(1, 10'000),
                                             .channels = static_cast<int>(whole(1, 4)),
                                             .height = static_cast<int>(whole(4, 64)),
                                             .width = static_cast<int>(whole(4, 64))};
  } else {
    models::FashionMnist fashion;
    if (coin()) fashion.files.data_dir = "/data with \"quotes\" and ünïcode\\";
    if (coin()) fashion.files.train_samples = whole(640, 60'000);
    images.dataset = fashion;
  }
  images.model = models::Resnet{
      static_cast<int>(6 * whole(1, 30) + 2), static_cast<int>(whole(1, 64)),
      one_of<models::Norm>({models::Norm::kBatch, models::Norm::kGroup, models::Norm::kNone})};
  if (coin())
    images.model = models::Mlp{
        *rc::gen::container<std::vector<std::int64_t>>(rc::gen::inRange<std::int64_t>(1, 500))};
  images.partition = one_of<models::PartitionKind>(
      {models::Iid{coin()}, models::Dirichlet{10 * fraction()},
       models::DirichletByClass{10 * fraction(), 10, coin()},
       models::ByLabel{static_cast<int>(whole(1, 10))}, models::Shards{1},
       models::Unequal{10 * fraction()}, models::PartitionFile{"/a.npy"}});
  images.augment = coin();
  images.validation_samples = coin() ? whole(1, 9) : 0;
  return images;
}

}  // namespace

Scenario random_scenario() {
  Scenario scenario;
  scenario.name = one_of<std::string>({"ring", "a b", "weird \"name\" #1", "Ξ=0.5"});
  scenario.seed =
      static_cast<std::uint64_t>(whole(0, std::numeric_limits<std::int64_t>::max() - 1));
  scenario.topology = topology();
  scenario.cluster = cluster(nodes(scenario.topology));
  scenario.workload = coin() ? WorkloadConfig(quadratic()) : WorkloadConfig(images());
  scenario.optimizer = random_optimizer();
  scenario.run = random_run();
  scenario.algorithm = random_algorithm(nodes(scenario.topology), scenario.run.timing_only);
  scenario.phase =
      random_phases(nodes(scenario.topology), scenario.run, scenario.optimizer.learning_rate);
  if (coin()) scenario.output.path = "/results/" + std::to_string(whole(0, 9)) + ".h5";
  return scenario;
}

}  // namespace consim::scenarios
