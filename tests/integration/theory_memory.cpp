// The rows that a run keeps: at most three per node for gossip on undirected graphs, and little
// more than the state of the algorithm when memory is saved, however unequal the nodes are.
#include <boost/test/unit_test.hpp>
#include <numeric>
#include <string>

#include "base/files.h"
#include "base/random.h"
#include "sim/algorithms/gossip.h"
#include "sim/algorithms/rules/diloco.h"
#include "tests/support/dsgd_run.h"
#include "tests/support/mixing_builders.h"
#include "tests/support/toy_learner.h"
#include "tests/support/training_run.h"
#include "topologies/spec.h"

using namespace consim;
using tests::Training;
using tests::TrainingRun;

BOOST_AUTO_TEST_SUITE(theory_memory)

namespace {

constexpr std::uint32_t kSteps = 60;

struct Setting {
  std::string topology;
  sim::Order order = sim::Order::kAdaptThenCombine;
  std::uint32_t rounds = 1;
  int slowdown = 1;  ///< of node 0
  std::int64_t latency = 0;
};

// In round k node p(i) meets node p(i + n/2), p a permutation drawn for the round; n even.
topologies::MixingSequence matchings(int n) {
  return {n, [n](std::int64_t round) {
            std::vector<int> nodes(static_cast<std::size_t>(n));
            std::iota(nodes.begin(), nodes.end(), 0);
            base::RandomStream(8, base::Purpose::kTest,
                               {.node = 0, .step = static_cast<std::uint64_t>(round)})
                .shuffle(std::span(nodes));
            tests::Senders senders(nodes.size());
            for (std::size_t i = 0; i < nodes.size(); ++i)
              senders[static_cast<std::size_t>(nodes[i])] = {
                  nodes[(i + nodes.size() / 2) % nodes.size()]};
            return tests::uniform_mixing(senders);
          }};
}

topologies::MixingSequence mixing(const std::string& topology) {
  if (topology == "matchings") return matchings(32);
  return make_topology(topologies::parse_topology_spec(topology)).mixing;
}

sim::Cluster cluster_of(int nodes, int slowdown) {
  sim::Cluster cluster{.nodes = nodes, .seed = 9};
  cluster.jitter = sim::LogNormal{0.3};
  cluster.step_time.assign(static_cast<std::size_t>(nodes), base::Duration{10'000});
  cluster.step_time[0] *= slowdown;
  return cluster;
}

TrainingRun train(const Setting& setting, int threads, const sim::Storage& storage = {}) {
  const topologies::MixingSequence w = mixing(setting.topology);
  const tests::ToyLearner learner({.nodes = w.nodes(), .dimension = 6});
  Training training{.learner = learner};
  training.algorithm = [&] {
    return tests::make_dsgd_run(
        w, tests::DsgdConfig{.order = setting.order, .rounds = setting.rounds, .steps = kSteps});
  };
  training.swarm.threads = threads;
  training.swarm.plan = {.steps = kSteps, .record_every = 1};
  training.swarm.storage = storage;
  training.cluster = cluster_of(w.nodes(), setting.slowdown);
  training.cluster.link.latency = base::Duration{setting.latency};
  return tests::train(training);
}

// DiLoCo with AdamW for two periods.
Training diloco(const sim::Learner& learner, int period, const topologies::MixingSequence& w) {
  const auto steps = static_cast<std::uint32_t>(2 * period);
  Training training{.learner = learner, .cluster = cluster_of(learner.nodes(), 2)};
  training.swarm.optimizer = sim::AdamW{};
  training.swarm.plan = {.steps = steps, .evaluate_every = 7};
  const sim::DiLoCo declared({}, training.swarm.variables);
  training.algorithm = [=, &w] {
    sim::Variables variables;
    return std::make_unique<sim::Gossip>(sim::DiLoCo::Config{.period = period}.make(variables), w,
                                         sim::Gossip::Config{.steps = {0, steps}});
  };
  return training;
}

int nodes(const Setting& setting) { return mixing(setting.topology).nodes(); }

}  // namespace

BOOST_AUTO_TEST_CASE(at_most_three_rows_a_node_are_kept_on_undirected_graphs) {
  for (const char* topology : {"ring:n=32", "path:n=17", "star:n=16", "torus:rows=4,cols=6",
                               "complete:n=10", "hypercube:n=16", "exponential:n=15"})
    for (const auto order : {sim::Order::kAdaptThenCombine, sim::Order::kCombineThenAdapt})
      for (const std::uint32_t rounds : {1u, 2u, 5u})
        for (const int slowdown : {1, 6})
          for (const std::int64_t latency : {0, 25'000})
            BOOST_TEST_CONTEXT(topology << " order " << static_cast<int>(order) << " rounds "
                                        << rounds << " slowdown " << slowdown << " latency "
                                        << latency) {
              const Setting setting{topology, order, rounds, slowdown, latency};
              for (const int threads : {1, 2})
                BOOST_TEST(train(setting, threads).pool_rows <=
                           static_cast<std::size_t>(3 * nodes(setting)));
            }
}

// A node that has gone on leaves its version behind with the one partner that hasn't mixed it, as
// on a fixed graph; nobody else's waits, for who comes to a partner that is behind is held there.
BOOST_AUTO_TEST_CASE(matchings_that_never_repeat_keep_as_few_rows) {
  for (const auto order : {sim::Order::kAdaptThenCombine, sim::Order::kCombineThenAdapt})
    for (const std::uint32_t rounds : {1u, 3u})
      for (const int slowdown : {1, 6, 100}) {
        const Setting setting{"matchings", order, rounds, slowdown, 25'000};
        for (const int threads : {1, 2})
          BOOST_TEST(train(setting, threads).pool_rows <=
                     static_cast<std::size_t>(3 * nodes(setting)));
      }
}

// An arc's sender waits for its receiver along the way back, of at most 4 arcs on 16 nodes: as many
// exchanges it may be ahead, and each node keeps a row for these, one for its own x, one on the way
// and one for a recorded gradient.
BOOST_AUTO_TEST_CASE(on_a_directed_graph_rows_are_bounded_by_the_way_back) {
  for (const std::uint32_t rounds : {1u, 3u})
    for (const int slowdown : {1, 6, 100}) {
      const Setting setting{"exponential:n=16,directed=true", sim::Order::kAdaptThenCombine, rounds,
                            slowdown, 25'000};
      for (const int threads : {1, 2})
        BOOST_TEST(train(setting, threads).pool_rows <= (4u + 3) * 16);
    }
}

BOOST_AUTO_TEST_CASE(a_straggler_opens_no_further_steps) {
  for (const int slowdown : {1, 6, 100})
    BOOST_TEST(train({"ring:n=32", sim::Order::kAdaptThenCombine, 1, slowdown, 0}, 1).open_steps <=
               2u);
}

// The state is x and two moments per node, and one anchor and one outer momentum for all. An outer
// step holds the mean and the new x and momentum beside it. Each thread holds a gradient.
BOOST_AUTO_TEST_CASE(diloco_holds_little_more_than_its_state_with_a_lead_of_250_steps) {
  const topologies::MixingSequence w = mixing("ring:n=8");
  const tests::ToyLearner learner({.nodes = 8, .dimension = 6});
  Training training = diloco(learner, 500, w);
  training.swarm.storage.saves_memory = true;
  const TrainingRun run = tests::train(training);
  BOOST_TEST(run.pool_rows <= 3u * 8 + 2 + 3);
  BOOST_TEST(run.open_steps <= 2u);
}

// The model has several layers, and more columns than one task of fold_waiting takes.
BOOST_AUTO_TEST_CASE(saving_memory_and_a_scratch_folder_change_no_bit) {
  const base::TemporaryFolder folder;
  const std::vector<sim::Storage> ways = {
      {.saves_memory = true}, {.scratch = folder.path().string(), .saves_memory = true}};
  for (const int n : {2, 3}) {
    const topologies::MixingSequence w = mixing("complete:n=" + std::to_string(n));
    const tests::ToyLearner learner(
        {.nodes = n, .dimension = 140'000, .buffers = 3, .layers = {5, 139'000, 995}});
    Training training = diloco(learner, 4, w);
    const auto expected = bits(tests::train(training));
    training.swarm.threads = 3;
    for (const sim::Storage& storage : ways) {
      training.swarm.storage = storage;
      BOOST_TEST((bits(tests::train(training)) == expected));
    }
  }
  for (const auto order : {sim::Order::kAdaptThenCombine, sim::Order::kCombineThenAdapt}) {
    const Setting setting{"exponential:n=8,directed=true", order, 2, 6, 25'000};
    for (const sim::Storage& storage : ways)
      BOOST_TEST((bits(train(setting, 2, storage)) == bits(train(setting, 1))));
  }
}

BOOST_AUTO_TEST_CASE(a_backlog_and_waiting_rows_survive_an_interruption_after_any_event) {
  const topologies::MixingSequence w = mixing("ring:n=3");
  const tests::ToyLearner learner({.nodes = 3, .dimension = 6, .buffers = 2});
  Training training = diloco(learner, 8, w);
  const TrainingRun whole = tests::train(training);
  for (const bool saves_memory : {false, true}) {
    training.swarm.storage.saves_memory = saves_memory;
    for (std::uint64_t event = 1; event < whole.events; ++event)
      BOOST_TEST((bits(tests::train_interrupted(training, event)) == bits(whole)),
                 "event " << event);
  }
}

BOOST_AUTO_TEST_SUITE_END()
