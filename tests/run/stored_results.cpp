// A run trains what its caller gives it, as if the scenario had described it.
#include <boost/test/data/monomorphic.hpp>
#include <boost/test/data/test_case.hpp>
#include <boost/test/unit_test.hpp>

#include "base/description/tagged.h"
#include "base/files.h"
#include "models/quadratic.h"
#include "run/execute.h"
#include "run/result_header.h"
#include "sim/algorithms/list.h"
#include "tests/run/interruptions.h"
#include "tests/scenarios/loading.h"

namespace consim::run {
BOOST_AUTO_TEST_SUITE(stored_results)
namespace {

using namespace scenarios;
using boost::test_tools::per_element;

Scenario with_curvature(const std::string& curvature) {
  return parse_scenario(kMinimal + "[cluster]\nstep_time = \"1 ms\"\n", kOrigin,
                        {"workload.dimension=3", "workload.initial=1.0", "run.steps=20",
                         "workload.curvature=" + curvature});
}

BOOST_AUTO_TEST_CASE(it_has_the_bits_of_the_one_that_a_scenario_describes) {
  const base::TemporaryFolder folder;
  const RunSummary described =
      Run(with_curvature("3.0"), {.output = folder.file("described.h5")}).execute();
  const RunSummary other =
      Run(with_curvature("1.0"), {.output = folder.file("other.h5")}).execute();
  models::QuadraticConfig config =
      std::get<models::QuadraticConfig>(with_curvature("3.0").workload);
  config.nodes = 4;
  const RunSummary given = Run(with_curvature("1.0"), {.output = folder.file("given.h5")},
                               {.learner = std::make_unique<models::Quadratic>(config)})
                               .execute();
  BOOST_TEST(given.trajectory_hash == described.trajectory_hash);
  BOOST_TEST(given.trajectory_hash != other.trajectory_hash);
}

// What a result file says of topologies that change.

using Numbers = std::vector<std::int64_t>;

const std::string kTiming =
    "[run]\nsteps = 4\ntiming_only = true\n[cluster]\nstep_time = '1 ms'\nmessage_size = '1 B'\n";

results::TopologyRecord topology_of(const Scenario& scenario, const Assembly& parts) {
  return result_header(scenario, parts, 1).topology;
}

results::AttributeValue period(const results::TopologyRecord& topology) {
  return find(topology.attributes, "period")->value;
}

BOOST_AUTO_TEST_CASE(layers_and_nodes_are_told_apart_where_something_is_learned) {
  for (const bool timing : {false, true}) {
    const Scenario scenario = parse_scenario(
        kMinimal + (timing ? kTiming : std::string("[cluster]\nstep_time = '1 ms'\n")), kOrigin);
    const record::ResultHeader header = result_header(scenario, assemble(scenario), 1);
    BOOST_TEST(header.layers.size() == (timing ? 0u : 1u));
    BOOST_TEST(header.evaluated_nodes == (timing ? 0 : 4));
  }
}

BOOST_AUTO_TEST_CASE(a_fixed_matrix_has_no_rounds) {
  const Scenario scenario = parse_scenario(kMinimal + kTiming, kOrigin);
  const auto topology = topology_of(scenario, assemble(scenario));
  BOOST_TEST(topology.weight.size() == 12u);
  BOOST_TEST(topology.round.empty());
  BOOST_TEST((period(topology) == results::AttributeValue(std::int64_t{1})));
}

// The path's 8 weights and the star's; both have the edges 0–1, the path 1–2, the star 0–2.
BOOST_AUTO_TEST_CASE(a_period_is_stored_round_by_round_with_the_edges_of_all_rounds) {
  const Scenario scenario = parse_scenario(
      "[topology]\nfamily = 'alternating'\ngraphs = 'path:n=3+star:n=3'\n[workload]\ndataset = "
      "'quadratic'\n" +
          kTiming,
      kOrigin);
  const auto topology = topology_of(scenario, assemble(scenario));
  Numbers rounds(7, 0);
  rounds.insert(rounds.end(), 7, 1);
  BOOST_TEST(topology.round == rounds, per_element());
  BOOST_TEST(topology.row == (Numbers{0, 0, 1, 1, 1, 2, 2, 0, 0, 0, 1, 1, 2, 2}), per_element());
  BOOST_TEST(topology.column == (Numbers{0, 1, 0, 1, 2, 1, 2, 0, 1, 2, 0, 1, 0, 2}), per_element());
  BOOST_TEST(topology.edges.size() == 3u);
  BOOST_TEST((period(topology) == results::AttributeValue(std::int64_t{2})));
}

// Round k is the ring with w_ii = 1 − 2/(k + 3).
BOOST_AUTO_TEST_CASE(of_rounds_that_never_repeat_the_first_is_stored) {
  const Scenario scenario = parse_scenario(kMinimal + kTiming, kOrigin);
  Assembly parts = assemble(scenario);
  topologies::Topology changing = *parts.phases[0].topology;
  changing.mixing = topologies::MixingSequence(4, [](std::int64_t k) {
    std::vector<topologies::MixingWeight> entries;
    const double w = 1.0 / static_cast<double>(k + 3);
    for (int i = 0; i < 4; ++i)
      for (int j = 0; j < 4; ++j)
        if (j != (i + 2) % 4) entries.push_back({j, i == j ? 1 - 2 * w : w});
    return topologies::MixingMatrix({0, 3, 6, 9, 12}, std::move(entries));
  });
  parts.phases[0].topology = std::make_shared<const topologies::Topology>(std::move(changing));
  const auto topology = topology_of(scenario, parts);
  BOOST_TEST(topology.round == Numbers(12, 0), per_element());
  for (const double weight : topology.weight) BOOST_TEST(std::abs(weight - 1.0 / 3) < 1e-15);
  BOOST_TEST((period(topology) == results::AttributeValue(std::int64_t{0})));
}

BOOST_AUTO_TEST_CASE(of_several_phases_the_first_ones_topology_is_stored) {
  const Scenario scenario = parse_scenario(
      kMinimal + kTiming +
          "[[phase]]\nuntil = 0.5\ntopology = { family = 'star', n = 4 }\n[[phase]]\n",
      kOrigin);
  const record::ResultHeader header = result_header(scenario, assemble(scenario), 1);
  BOOST_TEST(header.topology.edges.size() == 3u);
  BOOST_TEST(header.phases == 2);
  BOOST_TEST(header.scenario.find("[phase.topology]") != std::string::npos);
}

// Runs of all algorithms that are interrupted, and resumed with other numbers of threads, leave
// what undisturbed ones do.

using Overrides = std::vector<std::string>;

// A row of 1100 numbers is two pieces of work for threads
// (sim/learning/operations/column_kernels.h).
const std::string kQuadratic = R"(
[topology]
family = "ring"
nodes = 8
[cluster]
step_time = "1 ms"
jitter = { kind = "lognormal", sigma = 0.2 }
[workload]
dataset = "quadratic"
dimension = 1100
heterogeneity = 1.0
steps_per_epoch = 10
[optimizer]
momentum = 0.5
learning_rate = 0.05
[run]
epochs = 16
checkpoint_every_epochs = 1
)";

// One in each phase of the runs below, and in the middle of an epoch, so that a few steps are lost.
const std::vector<std::int64_t> kInterruptions = {15, 75, 145};

void check_bits(const Overrides& overrides) {
  const auto scenario = scenarios::parse_scenario(kQuadratic, scenarios::kOrigin, overrides);
  const results::ResultFile whole = undisturbed(scenario);
  BOOST_TEST(whole.steps.size() > 145U);
  BOOST_TEST(difference(interrupted(scenario, kInterruptions), whole) == "");
}

std::vector<std::string> algorithms() {
  std::vector<std::string> names;
  description::for_each_part<sim::RuleConfig>(
      [&](const auto& part) { names.push_back(part.tag()); });
  for (const char* users_own : {"library", "given"}) std::erase(names, users_own);
  return names;
}

// Nodes of these take different numbers of steps, so that they are the only phase of a run.
bool is_alone(const std::string& algorithm) {
  return algorithm == "ad_psgd" || algorithm == "gossip_learning" || algorithm == "swift" ||
         algorithm == "divshare" || algorithm == "decoupled_diloco";
}

// Symmetric weights whose smallest eigenvalue is above −1/3; without momentum, which would need
// smaller steps.
BOOST_DATA_TEST_CASE(an_algorithm_between_all_reduces_resumes_with_the_same_bits,
                     boost::unit_test::data::make(algorithms()), algorithm) {
  Overrides overrides = {"topology.mixing=lazy_metropolis", "optimizer.momentum=0"};
  if (algorithm == "relaysgd") overrides.emplace_back("topology.family=path");
  if (algorithm == "demo" || algorithm == "sparseloco")
    overrides.insert(overrides.end(), {"topology.family=complete", "topology.mixing=metropolis"});
  if (is_alone(algorithm)) {
    overrides.push_back("algorithm.kind=" + algorithm);
  } else {
    const std::string exact = "algorithm = { kind = \"allreduce\" }";
    overrides.push_back("phase=[{ until = 0.2, " + exact + " }, { until = 0.8, algorithm = " +
                        "{ kind = \"" + algorithm + "\" } }, { " + exact + " }]");
  }
  check_bits(overrides);
}

// Rounds end at other steps than interruptions; on a graph nodes aren't all in the same one.
BOOST_AUTO_TEST_CASE(clients_that_take_turns_go_through_interruptions) {
  const Overrides turns = {"optimizer.momentum=0", "cluster.clients=30"};
  for (const char* algorithm : {"algorithm={kind='fedavg',period=7}",
                                "algorithm={kind='local_sgd',period=3}", "algorithm.kind=dsgd"}) {
    Overrides overrides = turns;
    overrides.emplace_back(algorithm);
    check_bits(overrides);
  }
}

BOOST_AUTO_TEST_CASE(nodes_that_come_go_or_attack_go_through_interruptions) {
  for (const char* algorithm : {"dsgd", "diloco", "gradient_tracking", "streaming_diloco"})
    check_bits({"optimizer.momentum=0", std::string("algorithm.kind=") + algorithm,
                "cluster.members={kind='random',late=0.3,leaving=0.3}",
                "cluster.attackers={kind='noise',fraction=0.2}"});
}

BOOST_AUTO_TEST_CASE(the_weights_of_push_sum_go_through_interruptions) {
  check_bits({"algorithm.kind=sgp", "topology.family=star", "topology.mixing=column_stochastic",
              "optimizer.momentum=0"});
}

}  // namespace
BOOST_AUTO_TEST_SUITE_END()
}  // namespace consim::run
