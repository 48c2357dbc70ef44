// Numbers that are allowed by themselves, but would lead a run's integers out of their range, are
// refused when the run is assembled, at the key that says them.
#include <boost/test/data/monomorphic.hpp>
#include <boost/test/data/test_case.hpp>
#include <boost/test/unit_test.hpp>
#include <fstream>
#include <ostream>

#include "base/files.h"
#include "run/assembly/assemble.h"
#include "run/problems.h"
#include "sim/cluster/network_cost.h"
#include "tests/scenarios/loading.h"
#include "tests/support/idle_costs.h"

namespace consim::run {
BOOST_AUTO_TEST_SUITE(problems)
namespace {

using namespace scenarios;
namespace data = boost::unit_test::data;

// Its last table is [run].
const std::string kTiming = R"([topology]
family = "ring"
nodes = 4
[workload]
dataset = "quadratic"
[cluster]
step_time = "1 h"
message_size = "1 GB"
[cluster.network]
latency = "0 s"
bandwidth = "1 GB/s"
sharing = "none"
tcp.enabled = false
[run]
timing_only = true
steps = 1000
)";

std::string problems_of_assembly(const std::string& text,
                                 const std::vector<std::string>& overrides) {
  try {
    assemble(parse_scenario(text, kOrigin, overrides));
  } catch (const base::InputError& error) {
    return error.what();
  }
  return {};
}

struct Change {
  std::vector<std::string> overrides;
  std::string problem = "";  // how it begins; empty: none
};
std::ostream& operator<<(std::ostream& out, const Change& change) {
  for (const std::string& text : change.overrides) out << text << ' ';
  return out;
}

#define ALLREDUCE "algorithm.kind='allreduce'", "cluster.network.collective='ring'"
#define TURNS "topology={ family = 'alternating', graphs = 'ring:n=4+star:n=4' }"
#define PHASES "phase=[{ until = 0.5 }, { topology = { family = 'star', nodes = 4 } }]"

// The largest that is allowed, then one that isn't. 1 GB at 1000/3.6 B/s takes 1000 h.
const Change kChanges[] = {
    {{"cluster.network.bandwidth='277.778 B/s'"}},
    {{"cluster.network.bandwidth='277.777 B/s'"},
     "cluster.network.bandwidth: a message of 1 GB takes 1000 h; expected at most 1000 h"},
    {{"cluster.network.bandwidth='1e-9 kbit/s'"},
     "cluster.network.bandwidth: a message of 1 GB takes 2.222e+12 h"},
    // Four messages may share a cable.
    {{"cluster.network.sharing='flows'", "cluster.network.port='1.112 kB/s'"}},
    {{"cluster.network.sharing='flows'", "cluster.network.port='1.111 kB/s'"},
     "cluster.network.port: a message of 1 GB takes 1000 h"},
    {{"cluster.network.sharing='flows'", "cluster.network.window='1 B'",
      "cluster.network.latency='2 ms'"},
     "cluster.network.bandwidth: a message of 1 GB takes 1111 h"},
    {{"cluster.stragglers={ kind = 'slowdown', fraction = 0.25, factor = 1000 }"}},
    {{"cluster.stragglers={ kind = 'slowdown', fraction = 0.25, factor = 1000.001 }"},
     "cluster.stragglers.factor: a step of a straggler takes 1000 h"},
    {{"cluster.stragglers={ kind = 'slowdown', fraction = 0, factor = 1000.001 }"}},
    // 2(n − 1) = 6 exchanges of a latency and 0.25 GB at 1 GB/s: 1.5 s of transfers in all.
    {{ALLREDUCE, "cluster.network.latency='599999 s'"}},
    {{ALLREDUCE, "cluster.network.latency='600000 s'"},
     "cluster.network: an all-reduce over 4 nodes takes 1000 h"},
    // 2 log2 n = 4 exchanges.
    {{ALLREDUCE, "cluster.network.collective='halving_doubling'",
      "cluster.network.latency='899999 s'"}},
    {{ALLREDUCE, "cluster.network.collective='halving_doubling'",
      "cluster.network.latency='900000 s'"},
     "cluster.network: an all-reduce over 4 nodes takes 1000 h"},
    // The ring's 12 weights times 2^40 bytes are 1.3e13 bytes a step, of 9.2e18 in a run.
    {{"cluster.message_size='1024 GiB'", "run.steps=699050"}},
    {{"cluster.message_size='1024 GiB'", "run.steps=699051"},
     "cluster.message_size: messages of 1024 GiB in 699051 steps on 4 nodes add up to as much as "
     "9.2e+18 bytes, which would overflow the traffic counters; expected fewer than 9.2e+18 bytes; "
     "use smaller messages or fewer steps"},
    {{"cluster.message_size='1024 GiB'", "run.steps=349525", "algorithm.gossip_rounds=2"}},
    {{"cluster.message_size='1024 GiB'", "run.steps=349526", "algorithm.gossip_rounds=2"},
     "cluster.message_size: "},
    // The star has 10 weights: 11 a step in turns, and half the steps with each in phases.
    {{"cluster.message_size='1024 GiB'", "run.steps=762600", TURNS}},
    {{"cluster.message_size='1024 GiB'", "run.steps=762601", TURNS}, "cluster.message_size: "},
    {{"cluster.message_size='1024 GiB'", "run.steps=762600", PHASES}},
    {{"cluster.message_size='1024 GiB'", "run.steps=762602", PHASES}, "cluster.message_size: "},
    // 2(n − 1)(m + n) = 6(2^40 + 4) bytes a step.
    {{ALLREDUCE, "cluster.message_size='1024 GiB'", "run.steps=1398101"}},
    {{ALLREDUCE, "cluster.message_size='1024 GiB'", "run.steps=1398102"}, "cluster.message_size: "},
};

BOOST_DATA_TEST_CASE(what_would_leave_the_range_of_a_runs_integers_is_refused_at_its_key,
                     boost::unit_test::data::make(kChanges), change) {
  const std::string problem = problems_of_assembly(kTiming, change.overrides);
  if (change.problem.empty())
    BOOST_TEST(problem == "");
  else
    BOOST_TEST(problem.starts_with(change.problem), problem);
}

BOOST_AUTO_TEST_CASE(a_device_too_slow_for_the_counted_work_is_refused) {
  const auto device = [](const std::string& rate) {
    return "cluster.device={ description = 'abacus', peak_fp32 = '" + rate +
           "', memory_bandwidth = '1 GB/s', sources = [] }";
  };
  const std::string modelled = kMinimal + "[run]\nsteps = 1\n";
  BOOST_TEST(problems_of_assembly(modelled, {device("1 FLOP/s")}) == "");
  const std::string problem = problems_of_assembly(modelled, {device("1e-9 FLOP/s")});
  BOOST_TEST(problem.starts_with("cluster.device: a modeled step on \"abacus\" takes"), problem);
}

// 12 weights · 100 rounds · 8 MB · 4.3e9 steps = 4.1e19 bytes.
BOOST_AUTO_TEST_CASE(the_steps_are_named_where_the_message_is_modelled) {
  const std::string longest = kMinimal + "dimension = 1000000\n[run]\nsteps = 4294967295\n";
  BOOST_TEST(problems_of_assembly(longest, {}) == "");
  const std::string problem = problems_of_assembly(longest, {"algorithm.gossip_rounds=100"});
  BOOST_TEST(problem.starts_with("run.steps: messages of 8 MB in 4294967295 steps"), problem);
}

// Where nothing is learned an epoch has as many steps as where it is.
BOOST_AUTO_TEST_CASE(an_epoch_of_a_timing_only_run_is_the_workloads) {
  const auto epoch = [](const std::vector<std::string>& overrides) {
    const Assembly parts = assemble(parse_scenario(kTiming, kOrigin, overrides));
    BOOST_TEST(parts.machine.learner == nullptr);
    BOOST_TEST(parts.checkpoint_every == 2 * parts.machine.steps_per_epoch);
    BOOST_TEST(parts.plan.evaluate_every == 3 * parts.machine.steps_per_epoch);
    return parts.machine.steps_per_epoch;
  };
  const std::string every = "run.evaluate_every_epochs=3", saved = "run.checkpoint_every_epochs=2";
  BOOST_TEST(epoch({every, saved}) == 100);
  BOOST_TEST(epoch({every, saved, "workload.steps_per_epoch=7"}) == 7);
  const std::string pictures =
      "workload={ dataset = 'synthetic_images', model = 'mlp', train_samples = 1003, batch_size = "
      "32 }";
  BOOST_TEST(epoch({every, saved, pictures}) == 7);  // floor(floor(1003/4)/32)
}

// Partitions of pictures that can't be, with the exact text of their reports.

// Its partition is in line 8, from column 13 on.
std::string pictures(const std::string& partition) {
  return "[topology]\nfamily = 'ring'\nnodes = 4\n[workload]\ndataset = 'synthetic_images'\n"
         "train_samples = 402\nmodel = 'mlp'\npartition = " +
         partition + "\n[cluster]\nstep_time = '1 ms'\nmessage_size = '1 kB'\n";
}

struct Wrong {
  std::string partition;
  std::string problems;
};
std::ostream& operator<<(std::ostream& out, const Wrong& wrong) { return out << wrong.partition; }

const Wrong kWrong[] = {
    {"{ kind = 'dirichet', alpha = 1 }",
     "f.toml:8:22: workload.partition.kind: found \"dirichet\"; expected \"iid\", \"dirichlet\", "
     "\"dirichlet_by_class\", \"by_label\", \"shards\", \"unequal\", \"file\" or \"given\"; did "
     "you mean "
     "\"dirichlet\"?"},
    {"'shards'",
     "f.toml:8:13: workload.partition: found \"shards\"; expected { kind = \"shards\" }"},
    {"{ kind = 'dirichlet' }",
     "f.toml:8:13: workload.partition.alpha: missing; expected a number in (0, 1000000000]"},
    {"{ kind = 'dirichlet', alpha = 0 }",
     "f.toml:8:43: workload.partition.alpha: found 0; expected a number in (0, 1000000000]"},
    {"{ kind = 'dirichlet', alpha = -0.1 }",
     "f.toml:8:43: workload.partition.alpha: found -0.1; expected a number in (0, 1000000000]"},
    {"{ kind = 'dirichlet', alpha = 1, reshuffled = true }",
     "f.toml:8:46: workload.partition.reshuffled: unknown key with kind = \"dirichlet\"; expected "
     "one of kind, alpha; reshuffled goes with kind = \"iid\""},
    {"{ kind = 'shards', shards_per_node = 0 }",
     "f.toml:8:50: workload.partition.shards_per_node: found 0; expected an integer from 1 to "
     "100000000"},
    {"{ kind = 'shards', shards_per_node = 3 }",
     "f.toml:8:50: workload.partition.shards_per_node: 3 doesn't divide a node's 100 samples (402 "
     "over 4 nodes); expected a divisor of 100, such as 2 or 4, or another train_samples"},
    {"{ kind = 'shards', shards_per_node = 200 }",
     "f.toml:8:50: workload.partition.shards_per_node: 200 doesn't divide a node's 100 samples "
     "(402 over 4 nodes); expected a divisor of 100, such as 100, or another train_samples"},
};

BOOST_DATA_TEST_CASE(a_wrong_partition_is_reported_at_its_place,
                     boost::unit_test::data::make(kWrong), wrong) {
  BOOST_TEST(problems_in(pictures(wrong.partition)) == wrong.problems);
}

BOOST_AUTO_TEST_CASE(a_default_that_does_not_fit_is_called_one) {
  std::string text = pictures("{ kind = 'shards' }");
  text.replace(text.find("402"), 3, "404");
  BOOST_TEST(problems_in(text) ==
             "f.toml:8:13: workload.partition.shards_per_node: 2, the default, doesn't divide a "
             "node's 101 samples (404 over 4 nodes); expected a divisor of 101, such as 1 or 101, "
             "or another train_samples");
}

BOOST_AUTO_TEST_CASE(a_node_has_no_more_classes_than_samples) {
  std::string text = pictures("{ kind = 'by_label', classes_per_node = 8 }");
  text.replace(text.find("402"), 3, "31");
  BOOST_TEST(
      problems_in(text).find(
          "f.toml:8:53: workload.partition.classes_per_node: 8 classes are more than a node's 7 "
          "samples; expected at most 7") != std::string::npos);
}

// 3 nodes of 2 classes each have 6 of the 10, which don't hold all but two of the samples.
BOOST_AUTO_TEST_CASE(the_data_tell_whether_classes_can_be_shared_out) {
  const auto found = [](int nodes, int classes) {
    std::string text =
        pictures("{ kind = 'by_label', classes_per_node = " + std::to_string(classes) + " }");
    text.replace(text.find("nodes = 4"), 9, "nodes = " + std::to_string(nodes));
    try {
      check_data(parse_scenario(text, kOrigin));
      return std::string();
    } catch (const base::InputError& error) {
      return std::string(error.what());
    }
  };
  BOOST_TEST(found(3, 10) == "");
  BOOST_TEST(found(3, 4) == "");
  BOOST_TEST(found(3, 11) ==
             "workload.partition.classes_per_node: found 11, but the data have 10 classes; "
             "expected 1 to 10");
  BOOST_TEST(
      found(3, 2) ==
      "workload.partition.classes_per_node: 3 nodes with 2 of 10 classes each can't have 134 "
      "samples each; expected 4, with this seed");
  // What is expected is enough.
  for (int nodes = 2; nodes <= 12; ++nodes) {
    const std::string one = found(nodes, 1);
    const std::size_t place = one.find("expected ");
    if (place == std::string::npos) continue;
    const int enough = std::stoi(one.substr(place + 9));
    BOOST_TEST(found(nodes, enough) == "");
    BOOST_TEST(found(nodes, enough - 1) != "");
  }
}

BOOST_AUTO_TEST_CASE(data_that_are_not_there_are_no_problem_of_the_scenario) {
  const Scenario scenario = parse_scenario(
      "[topology]\nfamily = 'ring'\nnodes = 4\n[workload]\ndataset = 'cifar10'\nmodel = 'mlp'\n"
      "data_dir = '/nowhere'\npartition = { kind = 'by_label', classes_per_node = 3 }\n",
      kOrigin);
  BOOST_TEST(check_data(scenario).value().starts_with("the data aren't checked"));
}

BOOST_AUTO_TEST_CASE(steps_an_epoch_are_the_same_for_all_partitions) {
  for (const char* partition :
       {"{ kind = 'iid' }", "{ kind = 'dirichlet', alpha = 0.1 }",
        "{ kind = 'by_label', classes_per_node = 3 }", "{ kind = 'shards' }"}) {
    const Scenario scenario = parse_scenario(pictures(partition), kOrigin);
    BOOST_TEST(steps_per_epoch(scenario.workload, 4).value() == 3);  // 100 / 32
  }
}

// Which algorithms can go on when messages get lost, and what the others say.

std::string problems_with(const std::vector<std::string>& overrides) {
  try {
    assemble(parse_scenario(kMinimal + "[cluster]\nstep_time = \"1 ms\"\n", kOrigin, overrides));
  } catch (const base::InputError& error) {
    return error.what();
  }
  return {};
}

struct Named {
  std::string algorithm;
  std::string kinds;  ///< of losses that it goes with
};
std::ostream& operator<<(std::ostream& out, const Named& named) { return out << named.algorithm; }

// D-SGD and its like average with any W; trackers need columns that sum to 1; the others a fixed W,
// or each message. Nodes of asynchronous algorithms have no exchanges in which both send.
const Named kNamed[] = {{"dsgd", "\"messages\" or \"links\" or \"resent\""},
                        {"deepsqueeze", "\"messages\" or \"links\" or \"resent\""},
                        {"allreduce", "\"messages\" or \"links\" or \"resent\""},
                        {"gossip_learning", "\"messages\" or \"resent\""},
                        {"gradient_tracking", "\"links\" or \"resent\""},
                        {"gt_nsgdm", "\"links\" or \"resent\""},
                        {"d2", "\"resent\""},
                        {"choco", "\"resent\""},
                        {"sgp", "\"resent\""},
                        {"power_gossip", "\"resent\""},
                        {"ad_psgd", ""}};

BOOST_DATA_TEST_CASE(algorithms_say_which_losses_they_go_with, data::make(kNamed), named) {
  for (const std::string kind : {"messages", "links", "resent"}) {
    const std::string problems =
        problems_with({"algorithm.kind=" + named.algorithm, "topology.mixing=lazy_metropolis",
                       "cluster.network.loss={ kind = \"" + kind + "\", probability = 0.1 }"});
    const std::string expected = named.kinds.empty()
                                     ? "expected a scenario without cluster.network.loss"
                                     : "expected cluster.network.loss.kind = " + named.kinds;
    if (named.kinds.find(kind) != std::string::npos)
      BOOST_TEST(problems == "");
    else
      BOOST_TEST(problems.ends_with(expected), problems);
  }
}

// Networks from files.

// Two hosts at a switch each, joined by a slow cable.
const std::string kNetwork = R"(graph {
  0 -- a [bandwidth="1 GB/s", latency="1 us"]
  1 -- a [bandwidth="1 GB/s", latency="1 us"]
  2 -- b [bandwidth="1 GB/s", latency="1 us"]
  3 -- b [bandwidth="1 GB/s", latency="1 us"]
  a -- b [bandwidth="100 MB/s", latency="5 ms"]
})";

std::string problems_of_network(const std::string& text) {
  const base::TemporaryFolder folder;
  const std::string path = folder.path() / "network.dot";
  std::ofstream(path) << text;
  const std::string problems = problems_in(
      kMinimal, {"cluster.network.sharing=flows",
                 "cluster.network.fabric={ kind = \"file\", path = \"" + path + "\" }"});
  const std::size_t name = problems.find("network.dot");
  return name == std::string::npos ? problems : problems.substr(name);
}

sim::Fabric fabric_of(const std::string& text, const std::string& link,
                      const char* name = "network.dot") {
  const base::TemporaryFolder folder;
  const std::string path = folder.path() / name;
  std::ofstream(path) << text;
  const Scenario scenario =
      parse_scenario(kMinimal + "[cluster]\nstep_time = \"1 ms\"\n", kOrigin,
                     {"cluster.network.sharing=flows", link,
                      "cluster.network.fabric={ kind = \"file\", path = \"" + path + "\" }"});
  return assemble(scenario).machine.cluster.fabric;
}

BOOST_AUTO_TEST_CASE(a_network_comes_from_a_file) {
  sim::Flows flows(fabric_of(kNetwork, "cluster.network.link=\"ethernet-10g\""));
  const base::Bytes size{1'000'000};
  BOOST_TEST(flow_time(flows, {{0, 1}}, size).count() == 2'000 + 1'000'000);
  BOOST_TEST(flow_time(flows, {{0, 2}}, size).count() == 5'002'000 + 10'000'000);
  BOOST_TEST(flow_time(flows, {{0, 2}, {1, 3}}, size).count() == 5'002'000 + 20'000'000);
}

BOOST_AUTO_TEST_CASE(a_table_has_the_same_network) {
  const std::string table =
      "latency,from,to,bandwidth\n1 us,0,a,1 GB/s\n1 us,1,a,1 GB/s\n1 us,2,b,1 GB/s\n"
      "1 us,3,b,1 GB/s\n5 ms,a,b,100 MB/s\n";
  const std::string link = "cluster.network.link=\"ethernet-10g\"";
  BOOST_TEST((fabric_of(table, link, "network.csv").cables == fabric_of(kNetwork, link).cables));
}

BOOST_AUTO_TEST_CASE(cables_may_lack_a_figure) {
  std::string text = kNetwork;
  text.erase(text.find(", latency=\"5 ms\""), 16);
  text.erase(text.find("bandwidth=\"100 MB/s\""), 20);
  const sim::Fabric fabric = fabric_of(
      text,
      "cluster.network={ latency = \"9 us\", bandwidth = \"10 MB/s\", sharing = \"flows\", "
      "tcp.headers = false }");
  BOOST_TEST(fabric.cables.back().bandwidth.bytes_per_second == 1e7);
  BOOST_TEST(fabric.cables.back().latency.count() == 0);
  BOOST_TEST(fabric.cables.front().latency.count() == 1'000);
}

// Switches come first by name; the nodes are those with a single cable.
BOOST_AUTO_TEST_CASE(nodes_are_the_ends_of_a_network_whatever_their_names) {
  std::string text = kNetwork;
  for (char node = '0'; node < '4'; ++node)
    text.replace(text.find(std::string("  ") + node) + 2, 1, std::string("host") + node);
  sim::Flows flows(fabric_of(text, "cluster.network.link=\"ethernet-10g\""));
  const base::Bytes size{1'000'000};
  BOOST_TEST(flow_time(flows, {{2, 3}}, size).count() == 2'000 + 1'000'000);
  BOOST_TEST(flow_time(flows, {{1, 2}}, size).count() == 5'002'000 + 10'000'000);
}

BOOST_AUTO_TEST_CASE(a_network_without_bandwidths_has_those_of_the_link) {
  std::string text = kNetwork;
  for (const char* bandwidth : {"bandwidth=\"1 GB/s\", ", "bandwidth=\"100 MB/s\", "})
    for (std::size_t at; (at = text.find(bandwidth)) != std::string::npos;)
      text.erase(at, std::string_view(bandwidth).size());
  const sim::Fabric fabric = fabric_of(
      text,
      "cluster.network={ latency = \"9 us\", bandwidth = \"10 MB/s\", sharing = \"flows\", "
      "tcp.headers = false }");
  for (const sim::Cable& cable : fabric.cables) {
    BOOST_TEST(cable.bandwidth.bytes_per_second == 1e7);
    const bool joins_switches = std::min(cable.one, cable.other) >= 4;
    BOOST_TEST(cable.latency.count() == (joins_switches ? 5'000'000 : 1'000));
  }
  BOOST_TEST(fabric.latency.count() == 0);
}

BOOST_AUTO_TEST_CASE(a_wrong_network_is_reported_at_its_place) {
  const auto replaced = [](const std::string& what, const std::string& by) {
    std::string text = kNetwork;
    return text.replace(text.find(what), what.size(), by);
  };
  BOOST_TEST(problems_of_network(kNetwork) == "");
  BOOST_TEST(
      problems_of_network(replaced("100 MB/s", "-3 MB/s")) ==
      "network.dot:6:5: found the bandwidth \"-3 MB/s\"; expected a bandwidth, such as 10 Gbit/s"
      ", or a unit in the name, as in bandwidth_mbps");
  BOOST_TEST(problems_of_network(replaced("5 ms", "5 mz")) ==
             "network.dot:6:5: found the latency \"5 mz\"; expected a duration, such as 5 us"
             ", or a unit in the name, as in latency_ms");
  BOOST_TEST(problems_of_network(replaced("a -- b", "a -- c")).find("not connected") !=
             std::string::npos);
  BOOST_TEST(
      problems_of_network(replaced("}", "  2 -- b [bandwidth=\"1 GB/s\", latency=\"1 us\"]}"))
          .find(R"(several links connect "2" and "b")") != std::string::npos);
  BOOST_TEST(problems_of_network("graph { 0 -- 1 }").find("no edge has a bandwidth or a latency") !=
             std::string::npos);
}

}  // namespace
BOOST_AUTO_TEST_SUITE_END()
}  // namespace consim::run
