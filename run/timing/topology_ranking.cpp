#include "run/timing/topology_ranking.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <set>

#include "analysis/node_order.h"
#include "base/errors.h"
#include "run/assembly/limits.h"
#include "run/timing/gossip_time.h"
#include "run/timing/retiming.h"
#include "sim/cluster/collective.h"
#include "sim/cluster/fabrics/fabric.h"
#include "sim/cluster/nodes/profiles.h"
#include "sim/results/file_access.h"
#include "sim/results/reader.h"
#include "topologies/files/graph_file.h"

namespace consim::run {
namespace {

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
  const topologies::TopologyReport report = topologies::analyze(topology, options.with_fraction());
  RankedGraph graph{report.spec, 1 - report.contraction_per_round.value_or(results::kNone)};
  analysis::GossipCost cost;
  cost.rounds_per_step = options.gossip_rounds;
  const auto needed = analysis::agreement(report, cost, options.fraction);
  if (!needed) return graph;
  graph.steps = std::max<std::int64_t>(1, needed->steps);
  const GossipLength length{graph.steps, static_cast<std::uint32_t>(options.gossip_rounds)};
  const GossipTime time = gossip_time(cluster, topology.mixing, length);
  graph.seconds = graph.best_seconds = time.seconds;
  graph.is_extrapolated = time.is_extrapolated;
  if (topology.mixing.period() > 0)  // an aperiodic topology has no edges to place
    try_other_order(graph, topology.graph, cluster, costs, [&](const sim::Cluster& moved) {
      return gossip_time(moved, topology.mixing, length).seconds;
    });
  return graph;
}

// Its suggested order is that of a ring.
RankedGraph rank_all_reduce(sim::Cluster cluster, const Eigen::MatrixXd& costs) {
  RankedGraph graph{"all-reduce", 1, 1};
  cluster.all_reduce = sim::AllReduce::kFastest;
  cluster.server_bandwidth.reset();
  check_all_reduce(cluster);
  const topologies::Topology ring = topologies::make_topology(topologies::parse_topology_spec(
      fmt::format("{}:n={}", cluster.nodes < 3 ? "complete" : "ring", cluster.nodes)));
  const auto seconds_on = [&](const sim::Cluster& one) { return averaging_time(one, ring.mixing); };
  graph.seconds = graph.best_seconds = seconds_on(cluster);
  try_other_order(graph, ring.graph, cluster, costs, seconds_on);
  return graph;
}

// A result knows its step times and message size, even if its model was passed from Python.
sim::Cluster cluster_to_rank(scenarios::Scenario scenario, const std::string& file,
                             const std::function<Task(const scenarios::Scenario&)>& make) {
  if (scenario.script) {
    if (!scenario.cluster.step_time || !scenario.cluster.message_size)
      base::refuse_file(file, "the scenario launches a script, whose model is unknown",
                        "set both cluster.step_time and cluster.message_size");
    return make_cluster(scenario, {}, {});
  }
  if (results::is_hdf5(file))
    if (const results::ResultFile result =
            results::read_result(file, results::Contents::kWithoutEvents);
        !result.cluster.step_ns.empty())
      return recorded_cluster(scenario, result);
  scenario.run.timing_only = true;
  return make_machine(scenario, make ? make(scenario) : make_task(scenario)).cluster;
}

void require_rankable(int count, const RankingOptions& options, const std::string& file) {
  if (count > kMaxRankedNodes)
    base::refuse_file(file, fmt::format("the cluster has {} nodes", count),
                      fmt::format("expected at most {} for a ranking", kMaxRankedNodes));
  for (const topologies::TopologySpec& spec : options.specs)
    if (nodes(spec) != count)
      throw base::InputError(base::Problem{
          .key = to_string(spec),
          .what = fmt::format("this topology has {} nodes", nodes(spec)),
          .allowed = fmt::format("expected {}, as in the scenario of the cluster", count)});
}

std::vector<std::string> ranking_notes(const scenarios::ClusterConfig& config,
                                       const sim::Cluster& cluster) {
  std::vector<std::string> notes;
  if (config.network.servers)
    notes.emplace_back(
        "no order is suggested, since consecutive nodes fill cluster.network.servers; with "
        "regions, list the servers of each together in `placement`");
  if (cluster.loss.is_final())
    notes.emplace_back(
        "the steps are those without cluster.network.loss; with dropped messages, gossip "
        "needs more, so train the candidates to compare them");
  if (!std::holds_alternative<sim::AllMembers>(config.members))
    notes.emplace_back("cluster.members is ignored: all nodes take part in every step");
  if (!config.client_state.tensors.empty())
    notes.emplace_back("cluster.client_state is ignored: the messages carry the whole model");
  return notes;
}

// Returns whether `value` is the first of two allowed words.
bool is_first_word(const char* key, const std::string& value, const char* first,
                   const char* second) {
  if (value == first || value == second) return value == first;
  throw base::InputError(
      base::Problem{.key = key,
                    .what = fmt::format("found \"{}\"", value),
                    .allowed = fmt::format("expected \"{}\" or \"{}\"", first, second)});
}

}  // namespace

topologies::AnalyzeOptions RankingOptions::with_fraction() const {
  topologies::AnalyzeOptions all = analyze;
  if (std::ranges::count(all.fractions, fraction) == 0) all.fractions.push_back(fraction);
  return all;
}

ClusterRanking rank_on_cluster(const scenarios::Scenario& scenario, const RankingOptions& options,
                               const std::string& file,
                               const std::function<Task(const scenarios::Scenario&)>& make) {
  require_rankable(nodes(scenario.topology), options, file);
  Assembly parts;
  const sim::Cluster& cluster = parts.machine.cluster = cluster_to_rank(scenario, file, make);
  check_durations(scenario, parts);
  const bool can_move =
      cluster.link.sharing == sim::Sharing::kFlows && !scenario.cluster.network.servers;
  const Eigen::MatrixXd costs = can_move ? message_costs(cluster) : Eigen::MatrixXd();
  std::vector<RankedGraph> graphs;
  for (const auto& spec : options.specs.empty() ? usual_graphs(scenario.topology) : options.specs)
    graphs.push_back(rank_graph(spec, cluster, costs, options));
  graphs.push_back(rank_all_reduce(cluster, costs));
  std::ranges::stable_sort(graphs, {}, [](const RankedGraph& graph) {
    return graph.steps == 0 ? std::numeric_limits<double>::infinity() : graph.best_seconds;
  });
  return {graphs, ranking_notes(scenario.cluster, cluster)};
}

analysis::GossipCost uniform_cost(const std::string& link, const std::string& sharing) {
  const sim::LinkProfile profile = sim::load_link(link);
  const bool is_nic = is_first_word("sharing", sharing, "nic", "none");
  return {.link = {.latency = profile.latency,
                   .bandwidth = profile.bandwidth,
                   .sharing = is_nic ? sim::Sharing::kNic : sim::Sharing::kNone},
          .message = {1'089'896}};  // for CIFAR-10: 272,474 parameters of 4 bytes
}

LinkComparison compare_on_links(const RankingOptions& options, analysis::GossipCost cost,
                                const std::string& collective) {
  const auto kind = is_first_word("collective", collective, "ring", "pipelined_ring")
                        ? sim::AllReduce::kRing
                        : sim::AllReduce::kPipelinedRing;
  cost.rounds_per_step = options.gossip_rounds;
  LinkComparison found{{}, {cost, options.fraction}};
  std::set<std::int64_t> sizes;
  for (const topologies::TopologySpec& spec : options.specs) {
    found.reports.push_back(topologies::analyze(spec, options.with_fraction()));
    sizes.insert(found.reports.back().nodes);
  }
  for (const std::int64_t size : sizes) {
    const sim::CollectiveCost one =
        sim::all_reduce_cost(kind, {static_cast<int>(size), cost.message}, cost.link,
                             base::Bandwidth{std::numeric_limits<double>::infinity()});
    found.options.all_reduce.push_back({.nodes = size,
                                        .seconds = base::seconds(one.duration),
                                        .bytes = static_cast<double>(one.bytes_sent.count)});
  }
  return found;
}

std::vector<std::string> graph_file_notes(const topologies::TopologySpec& spec) {
  const std::string note = facts(spec).note;
  if (note.find(topologies::kReadingNote) == std::string::npos) return {};
  return {to_string(spec) + ": " + note};
}

}  // namespace consim::run
