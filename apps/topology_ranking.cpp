#include "apps/topology_ranking.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cmath>
#include <functional>
#include <limits>
#include <optional>

#include "analysis/aligned_text.h"
#include "analysis/node_order.h"
#include "analysis/topology_comparison.h"
#include "apps/command.h"
#include "apps/run_summary.h"
#include "apps/terminal/print.h"
#include "base/printable.h"
#include "run/assembly/limits.h"
#include "run/assembly/machine.h"
#include "run/timing/gossip_time.h"
#include "run/timing/retiming.h"
#include "sim/cluster/fabrics/fabric.h"
#include "sim/results/reader.h"

namespace consim::apps {
namespace {

struct RankedGraph {
  std::string name;
  double gap = results::kNone;
  std::int64_t steps = 0;  ///< 0: consensus is never reached, or it is unknown when
  double seconds = results::kNone, best_seconds = results::kNone;
  std::vector<int> hosts = {};  ///< for best_seconds; empty if the given order is the fastest
  bool is_extrapolated = false;
};

// Families that don't exist for this number of nodes are skipped.
std::vector<topologies::TopologySpec> usual_graphs(const topologies::TopologySpec& own) {
  std::vector<topologies::TopologySpec> specs = {own};
  for (const char* family :
       {"ring", "torus", "hypercube", "exponential", "one_peer_exponential", "complete"}) {
    base::AllProblems ignored;
    ignored.of([&] {
      const auto spec = topologies::parse_topology_spec(fmt::format("{}:n={}", family, nodes(own)));
      if (std::ranges::count(specs, spec) == 0) specs.push_back(spec);
    });
  }
  return specs;
}

// Returns the cost of a message between any two nodes: its time on the idle fabric, plus the time
// for which it keeps others from each of its links. Without the latter, an oversubscribed uplink
// would look free as long as it is as fast as a port.
Eigen::MatrixXd message_costs(const sim::Cluster& cluster) {
  sim::Routes routes(cluster.fabric);
  Eigen::MatrixXd seconds(cluster.nodes, cluster.nodes);
  for (int to = 0; to < cluster.nodes; ++to)
    for (int from = 0; from < cluster.nodes; ++from) {
      const sim::Route& route = routes.between({host_of(cluster, from), host_of(cluster, to)});
      const auto at = [&](base::Bandwidth rate) {
        return base::seconds(base::transfer_time(cluster.message_size, rate));
      };
      seconds(from, to) = base::seconds(route.latency) + at(rate_of(cluster.fabric, route));
      for (const int channel : route.channels)
        seconds(from, to) +=
            at(cluster.fabric.cables[static_cast<std::size_t>(channel / 2)].bandwidth);
    }
  return seconds;
}

// Keeps the suggested order if the simulation confirms it. `costs` is empty if the nodes can't be
// moved.
void try_other_order(RankedGraph& ranked, const topologies::Graph& graph, sim::Cluster cluster,
                     const Eigen::MatrixXd& costs,
                     const std::function<double(const sim::Cluster&)>& seconds_on) {
  if (costs.size() == 0) return;
  std::vector<int> hosts = analysis::suggest_order(graph, costs);
  if (std::ranges::is_sorted(hosts)) return;
  for (int& host : hosts) host = host_of(cluster, host);
  cluster.hosts = hosts;
  cluster.group = 1;  // as in a scenario that lists its hosts
  ranked.best_seconds = std::min(ranked.seconds, seconds_on(cluster));
  if (ranked.best_seconds < ranked.seconds) ranked.hosts = std::move(hosts);
}

RankedGraph rank_graph(const topologies::TopologySpec& spec, const sim::Cluster& cluster,
                       const Eigen::MatrixXd& costs, const RankingOptions& options) {
  const topologies::Topology topology = topologies::make_topology(spec);
  const topologies::TopologyReport report = topologies::analyze(topology, options.analyze);
  RankedGraph graph{report.spec, 1 - report.contraction_per_round.value_or(results::kNone)};
  analysis::GossipCost cost;
  cost.rounds_per_step = options.gossip_rounds;
  const auto needed = analysis::agreement(report, cost, options.fraction);
  if (!needed) return graph;
  graph.steps = std::max<std::int64_t>(1, needed->steps);
  const run::GossipLength length{graph.steps, static_cast<std::uint32_t>(options.gossip_rounds)};
  const run::GossipTime time = run::gossip_time(cluster, topology.mixing, length);
  graph.seconds = graph.best_seconds = time.seconds;
  graph.is_extrapolated = time.is_extrapolated;
  if (topology.mixing.period() > 0)  // an aperiodic topology has no edges to place
    try_other_order(graph, topology.graph, cluster, costs, [&](const sim::Cluster& moved) {
      return run::gossip_time(moved, topology.mixing, length).seconds;
    });
  return graph;
}

// Its suggested order is that of a ring.
RankedGraph rank_all_reduce(sim::Cluster cluster, const Eigen::MatrixXd& costs) {
  RankedGraph graph{"all-reduce", 1, 1};
  cluster.all_reduce = sim::AllReduce::kFastest;
  cluster.server_bandwidth.reset();
  run::check_all_reduce(cluster);
  const topologies::Topology ring = topologies::make_topology(topologies::parse_topology_spec(
      fmt::format("{}:n={}", cluster.nodes < 3 ? "complete" : "ring", cluster.nodes)));
  const auto seconds_on = [&](const sim::Cluster& one) {
    return run::averaging_time(one, ring.mixing);
  };
  graph.seconds = graph.best_seconds = seconds_on(cluster);
  try_other_order(graph, ring.graph, cluster, costs, seconds_on);
  return graph;
}

std::string ranking_text(const std::vector<RankedGraph>& graphs, double fraction) {
  std::vector<std::vector<std::string>> lines = {
      {"topology", "gap", "steps", "seconds", "in suggested order"}};
  std::string orders;
  for (const RankedGraph& graph : graphs) {
    const auto shown = [&](double value, bool is_time = true) {
      if (std::isnan(value)) return std::string("-");
      return fmt::format("{}{:.4g}", is_time && graph.is_extrapolated ? "~" : "", value);
    };
    const std::string name = base::printable(graph.name);
    lines.push_back({name, shown(graph.gap, false),
                     graph.steps == 0 ? "-" : std::to_string(graph.steps), shown(graph.seconds),
                     graph.hosts.empty() ? "-" : shown(graph.best_seconds)});
    if (!graph.hosts.empty())
      orders += fmt::format("{}\n  --set 'cluster.network.hosts=[{}]'\n", name,
                            fmt::join(graph.hosts, ","));
  }
  const bool has_estimates = std::ranges::any_of(graphs, &RankedGraph::is_extrapolated);
  return analysis::aligned(lines) +
         fmt::format("\nSteps and simulated seconds until the consensus distance falls to {}{}.\n",
                     fraction, has_estimates ? "; ~: extrapolated from the first steps" : "") +
         (orders.empty() ? "" : "\nSuggested hosts of the nodes:\n" + orders);
}

Json ranking_json(const std::vector<RankedGraph>& graphs, double fraction) {
  Json list = Json::array();
  for (const RankedGraph& graph : graphs)
    list.push_back({{"topology", graph.name},
                    {"gap", number(graph.gap)},
                    {"steps", graph.steps == 0 ? Json() : Json(graph.steps)},
                    {"seconds", number(graph.seconds)},
                    {"best_seconds", number(graph.best_seconds)},
                    {"hosts", graph.hosts.empty() ? Json() : Json(graph.hosts)},
                    {"extrapolated", graph.is_extrapolated}});
  return {{"fraction", fraction}, {"ranking", list}};
}

// A result knows its step times and message size, even if its model was passed from Python.
sim::Cluster cluster_of(scenarios::Scenario scenario, const std::string& file) {
  if (scenario.script) {
    if (!scenario.cluster.step_time || !scenario.cluster.message_size)
      reject_option("--cluster", "the scenario launches a script, whose model is unknown",
                    "expected both cluster.step_time and cluster.message_size");
    return run::make_cluster(scenario, {}, {});
  }
  if (is_result_file(file))
    if (const results::ResultFile result =
            results::read_result(file, results::Contents::kWithoutEvents);
        !result.cluster.step_ns.empty())
      return run::recorded_cluster(scenario, result);
  scenario.run.timing_only = true;
  return run::make_machine(scenario, run::make_task(scenario)).cluster;
}

sim::Cluster ranked_cluster(const scenarios::Scenario& scenario, const RankingOptions& options) {
  const int count = nodes(scenario.topology);
  if (count > kMaxRankedNodes)
    reject_option("--cluster", fmt::format("{} nodes", count),
                  fmt::format("expected at most {}", kMaxRankedNodes));
  for (const topologies::TopologySpec& spec : options.specs)
    if (nodes(spec) != count)
      reject_option(to_string(spec), fmt::format("{} nodes", nodes(spec)),
                    fmt::format("expected {}, as in the scenario of --cluster", count));
  run::Assembly parts;
  parts.machine.cluster = cluster_of(scenario, options.scenario);
  run::check_durations(scenario, parts);
  return parts.machine.cluster;
}

}  // namespace

void print_ranking(const RankingOptions& options) {
  const scenarios::Scenario scenario = load_any(options.scenario, {});
  const sim::Cluster cluster = ranked_cluster(scenario, options);
  const bool has_servers = scenario.cluster.network.servers.has_value();
  if (has_servers)
    print_note(
        "consim: no order is suggested, since consecutive nodes fill cluster.network.servers; with "
        "regions, list the servers of each together in `placement`");
  if (cluster.loss.is_final())
    print_note(
        "consim: the steps are those without cluster.network.loss; with dropped messages, gossip "
        "needs more, so train the candidates to compare them");
  if (!std::holds_alternative<sim::AllMembers>(scenario.cluster.members))
    print_note("consim: cluster.members is ignored: all nodes take part in every step");
  if (!scenario.cluster.client_state.tensors.empty())
    print_note("consim: cluster.client_state is ignored: the messages carry the whole model");
  const Eigen::MatrixXd costs = cluster.link.sharing == sim::Sharing::kFlows && !has_servers
                                    ? message_costs(cluster)
                                    : Eigen::MatrixXd();
  std::vector<RankedGraph> graphs;
  for (const auto& spec : options.specs.empty() ? usual_graphs(scenario.topology) : options.specs)
    graphs.push_back(rank_graph(spec, cluster, costs, options));
  graphs.push_back(rank_all_reduce(cluster, costs));
  std::ranges::stable_sort(graphs, {}, [](const RankedGraph& graph) {
    return graph.steps == 0 ? std::numeric_limits<double>::infinity() : graph.best_seconds;
  });
  if (options.json)
    print_json(ranking_json(graphs, options.fraction));
  else
    print_text(ranking_text(graphs, options.fraction));
}

}  // namespace consim::apps
