#include "analysis/explanation.h"

#include <fmt/format.h>

#include <boost/test/unit_test.hpp>
#include <numeric>
#include <random>

#include "analysis/node_order.h"
#include "sim/cluster/network_cost.h"
#include "sim/record/timing_rows.h"
#include "tests/support/dsgd_run.h"
#include "topologies/spec.h"

namespace consim::analysis {
BOOST_AUTO_TEST_SUITE(explanation)
namespace {

using namespace std::chrono_literals;

struct NoSteps final : sim::Observer {
  bool on_step_end(const sim::StepEnd&) override { return false; }
};

topologies::Topology ring_of(int nodes) {
  return make_topology(topologies::parse_topology_spec(fmt::format("ring:n={}", nodes)));
}

struct Observed {
  std::int64_t ns = 0;
  Explanation found;
  std::size_t saved_bytes = 0;
  std::uint64_t hash = 0;
};

Observed observe(const sim::Cluster& cluster, std::uint32_t steps, bool records = true) {
  const topologies::Topology ring = ring_of(cluster.nodes);
  sim::Phases dsgd = tests::dsgd_run(ring.mixing, {.steps = steps});
  NoSteps observer;
  sim::CriticalPath path(cluster);
  sim::Engine engine(cluster,
                     {.algorithm = dsgd, .observer = observer, .path = records ? &path : nullptr});
  engine.start();
  engine.run();
  Observed run{(engine.now() - base::kStart).count(), {}, 0, engine.event_hash().value()};
  if (!records) return run;
  base::Saver saver;
  saver(path);
  run.saved_bytes = saver.take().size();
  results::ResultFile file;
  file.timing = record::timing_rows(&path, engine, cluster);
  run.found = explain(file);
  return run;
}

// Hosts on a ring of links, so that link i carries the messages between nodes i and i + 1.
sim::Cluster ring_cluster(int nodes, std::uint64_t seed) {
  sim::Cluster cluster{.nodes = nodes, .seed = seed, .jitter = sim::LogNormal{0.1}};
  cluster.step_time.assign(static_cast<std::size_t>(nodes), 10ms);
  cluster.message_size = {1'000'000};
  cluster.link.sharing = sim::Sharing::kFlows;
  cluster.fabric.hosts = nodes;
  for (int i = 0; i < nodes; ++i)
    cluster.fabric.cables.push_back({i, (i + 1) % nodes, {1e9}, 100us});
  return cluster;
}

constexpr std::array kPlanted = {"compute", "latency", "transfer", "outage"};
constexpr std::uint32_t kSteps = 40;

// Adds about `delay` to each step at this node, or at its link to the next node.
void plant(sim::Cluster& cluster, std::string_view cause, int node, base::Duration delay) {
  const auto place = static_cast<std::size_t>(node);
  if (cause == "compute") cluster.step_time[place] += delay;
  if (cause == "latency") cluster.fabric.cables[place].latency = delay;
  if (cause == "transfer") cluster.fabric.cables[place].bandwidth = {1e6 / base::seconds(delay)};
  if (cause == "outage") cluster.outages = sim::GivenOutages{{{node, 5ms, 5ms + kSteps * delay}}};
}

// A decoy is slow too, but its node or link has time to spare while the bottleneck holds up the
// ring.
BOOST_AUTO_TEST_CASE(the_longest_part_is_the_planted_bottleneck_and_not_the_decoy) {
  int found = 0;
  for (std::uint64_t seed = 0; seed < 200; ++seed) {
    std::mt19937_64 random(seed);
    const auto below = [&](int end) {
      return static_cast<int>(random() % static_cast<unsigned>(end));
    };
    const int nodes = 8 + below(17), node = below(nodes);
    const std::string_view cause = kPlanted[random() % 4];
    const base::Duration delay = (30 + below(70)) * 1ms;
    sim::Cluster cluster = ring_cluster(nodes, seed);
    plant(cluster, cause, node, delay);
    const std::int64_t without_decoy = observe(cluster, kSteps, false).ns;
    const int decoy = (node + 3 + below(nodes - 5)) % nodes;
    // An outage happens once, so any other delay adds to it. Its decoy is a delay of one time, too.
    if (cause == "outage")
      std::get<sim::GivenOutages>(cluster.outages).list.push_back({decoy, 5ms, kSteps * delay / 2});
    else
      plant(cluster, kPlanted[random() % 3], decoy, delay / 2);
    const Observed run = observe(cluster, kSteps);
    BOOST_TEST(run.ns < without_decoy + without_decoy / 50);  // a delay of the last step remains
    BOOST_TEST(run.found.total_ns == run.ns);
    const results::PathRow& first = run.found.parts.front().row;
    found += first.cause == cause && (first.link >= 0 ? first.link : first.node) == node;
  }
  BOOST_TEST_MESSAGE("found " << found << " of 200");
  BOOST_TEST(found >= 190);
}

sim::Cluster disturbed_cluster() {
  sim::Cluster cluster = ring_cluster(8, 3);
  cluster.link = {.latency = 1ms, .overhead = 5us, .sharing = sim::Sharing::kNic};
  cluster.outages = sim::RandomOutages{2s, 50ms};
  cluster.loss = {.probability = 0.05, .timeout = 7ms};
  return cluster;
}

BOOST_AUTO_TEST_CASE(recording_changes_no_event) {
  BOOST_TEST(observe(disturbed_cluster(), 300).hash ==
             observe(disturbed_cluster(), 300, false).hash);
}

// The longer run has a hundred times the activities, but the same nodes and causes.
BOOST_AUTO_TEST_CASE(the_state_does_not_grow_with_the_steps) {
  const Observed longer = observe(disturbed_cluster(), 30'000);
  BOOST_TEST(longer.saved_bytes < 2 * observe(disturbed_cluster(), 300).saved_bytes);
  BOOST_TEST(longer.found.total_ns == longer.ns);
  BOOST_TEST(longer.found.causes.size() == 6u);  // all but waiting
}

// Hosts in the given regions, with free ports, and links of 1 GB/s and `latency` between regions.
sim::Cluster regions_cluster(const std::vector<int>& placement, base::Duration latency) {
  sim::Cluster cluster{.nodes = static_cast<int>(placement.size())};
  cluster.link.sharing = sim::Sharing::kFlows;
  sim::Fabric& fabric = cluster.fabric = {
      .hosts = cluster.nodes, .switches = 2, .region_of = placement, .regions = 3};
  for (int host = 0; host < fabric.hosts; ++host)
    fabric.cables.push_back({host, fabric.hosts, {1e18}});
  for (int pair = 0; pair < 9; ++pair)
    fabric.cables.push_back({fabric.hosts, fabric.hosts + 1, {1e9}, pair % 4 == 0 ? 0ms : latency});
  return cluster;
}

// A byte takes 1 ns. Regions of 1, 2 and 3 nodes: within them, 2 rounds of m/2 and 2 of m/3.
// Between them, 4 rounds, whose largest message is the overlap of a whole with a half, divided by 3
// regions.
BOOST_AUTO_TEST_CASE(regions_of_unequal_size_reduce_hierarchically) {
  constexpr std::int64_t kBytes = 18'000;
  const sim::CollectiveCost cost = all_reduce_cost(regions_cluster({2, 1, 0, 2, 1, 2}, 1ms),
                                                   sim::AllReduce::kHierarchical, {kBytes});
  BOOST_TEST(cost.duration.count() ==
             2 * kBytes / 2 + 2 * kBytes / 3 + 4 * (1'000'000 + kBytes / 6));
  BOOST_TEST(cost.bytes_of(2).count == 4 * kBytes / 3);
  BOOST_TEST(cost.bytes_of(0).count == 4 * kBytes / 3 + 4 * kBytes / 9);
}

// Six sites on a circle, with two hosts each. The shortest round trip goes once around it.
BOOST_AUTO_TEST_CASE(a_ring_is_laid_along_the_shortest_round_trip) {
  constexpr std::array kSites = {0, 3, 5, 1, 4, 2, 2, 0, 4, 1, 3, 5};
  const auto distance = [&](int a, int b) {
    const int apart =
        std::abs(kSites[static_cast<std::size_t>(a)] - kSites[static_cast<std::size_t>(b)]);
    return std::min(apart, 6 - apart);
  };
  Eigen::MatrixXd costs(12, 12);
  for (int a = 0; a < 12; ++a)
    for (int b = 0; b < 12; ++b) costs(a, b) = distance(a, b);
  std::vector<int> hosts = suggest_order(ring_of(12).graph, costs);
  int length = 0;
  for (std::size_t i = 0; i < 12; ++i) length += distance(hosts[i], hosts[(i + 1) % 12]);
  BOOST_TEST(length == 6);
  std::ranges::sort(hosts);
  BOOST_TEST((std::ranges::adjacent_find(hosts) == hosts.end()));
}

}  // namespace
BOOST_AUTO_TEST_SUITE_END()
}  // namespace consim::analysis
