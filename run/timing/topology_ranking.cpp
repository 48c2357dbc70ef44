#include "run/timing/topology_ranking.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <iterator>
#include <optional>
#include <set>
#include <utility>

#include "analysis/node_order.h"
#include "base/description/format.h"
#include "base/errors.h"
#include "run/assembly/limits.h"
#include "run/assembly/network.h"
#include "run/notes/checked_range.h"
#include "run/timing/gossip_time.h"
#include "run/timing/retiming.h"
#include "sim/cluster/collective.h"
#include "sim/cluster/fabrics/fabric.h"
#include "sim/cluster/network_cost.h"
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
        seconds(from, to) += at(bandwidth_of(cluster.fabric, channel));
    }
  return seconds;
}

sim::Cluster on_hosts(sim::Cluster cluster, const std::vector<int>& hosts) {
  if (hosts.empty()) return cluster;
  cluster.hosts = hosts;
  cluster.group = 1;  // as in a scenario that lists its hosts
  return cluster;
}

// Keeps the suggested order if the simulation confirms it. `costs` is empty if the nodes can't be
// moved.
void try_other_order(RankedGraph& ranked, const topologies::Graph& graph,
                     const sim::Cluster& cluster, const Eigen::MatrixXd& costs,
                     const std::function<double(const sim::Cluster&)>& seconds_on) {
  if (costs.size() == 0) return;
  std::vector<int> hosts = analysis::suggest_order(graph, costs);
  if (std::ranges::is_sorted(hosts)) return;
  for (int& host : hosts) host = host_of(cluster, host);
  ranked.best_seconds = std::min(ranked.seconds, seconds_on(on_hosts(cluster, hosts)));
  if (ranked.best_seconds < ranked.seconds) ranked.hosts = std::move(hosts);
}

RankedGraph rank_graph(const topologies::TopologySpec& spec, const sim::Cluster& cluster,
                       const Eigen::MatrixXd& costs, const RankingOptions& options) {
  const topologies::Topology topology = make_topology(with_seed(spec, cluster.seed));
  const topologies::TopologyReport report = topologies::analyze(topology, options.with_fraction());
  RankedGraph graph{to_string(spec), 1 - report.contraction_per_round.value_or(results::kNone)};
  analysis::GossipCost cost;
  cost.rounds_per_step = options.gossip_rounds;
  const auto needed = analysis::agreement(report, cost, options.fraction);
  if (!needed) return graph;
  graph.steps = std::max<std::int64_t>(1, needed->steps);
  graph.overrides.push_back(topology_override(spec));
  const int rounds = options.gossip_rounds;
  graph.overrides.push_back(
      fmt::format("algorithm={{kind=\"dsgd\"{}}}",
                  rounds == 1 ? "" : fmt::format(",gossip_rounds={}", rounds)));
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
  cluster.server_bandwidth.reset();
  check_all_reduce(cluster);
  const topologies::Topology ring = topologies::make_topology(topologies::parse_topology_spec(
      fmt::format("{}:n={}", cluster.nodes < 3 ? "complete" : "ring", cluster.nodes)));
  const auto seconds_on = [&](const sim::Cluster& one) { return averaging_time(one, ring.mixing); };
  graph.seconds = graph.best_seconds = seconds_on(cluster);
  try_other_order(graph, ring.graph, cluster, costs, seconds_on);
  const sim::CollectiveCost best =
      all_reduce_cost(on_hosts(cluster, graph.hosts), cluster.all_reduce, cluster.message_size);
  graph.collective = cluster.fabric.is_store ? "store" : name_of(best.kind);
  const bool broadcasts = is_library(cluster.all_reduce) && cluster.buffer_size.count > 0;  // ddp.h
  graph.overrides = {broadcasts ? R"(algorithm={kind="allreduce",average="parameters"})"
                                : R"(algorithm={kind="allreduce"})"};
  return graph;
}

// Returns the overrides that turn off what a ranking ignores, and what only other algorithms allow.
Overrides plain_run_overrides(const scenarios::Scenario& scenario, const sim::Cluster& cluster) {
  const scenarios::ClusterConfig& config = scenario.cluster;
  Overrides all;
  const auto has_optimizer = [](const scenarios::Phase& one) { return one.optimizer.has_value(); };
  if (!config.step_time && std::ranges::any_of(scenario.phase, has_optimizer))
    all = step_time_overrides(scenario, cluster.step_time);  // they include the costliest optimizer
  if (!scenario.phase.empty()) all.emplace_back("phase=[]");
  if (scenario.run.end_after_phase > 0) all.emplace_back("run.end_after_phase=0");
  if (scenario.optimizer.clip_after_average == true)
    all.emplace_back("optimizer.clip_after_average=auto");
  if (!std::holds_alternative<sim::AllMembers>(config.members))
    all.emplace_back("cluster.members={kind=\"all\"}");
  if (cluster.gradient_bucket().count > 0 &&
      (cluster.bucket || cluster.message_size > cluster.first_bucket()))
    all.emplace_back("cluster.network.bucket=\"0B\"");
  if (config.clients > cluster.nodes)
    all.push_back(fmt::format("cluster.clients={}", cluster.nodes));
  if (!config.client_state.tensors.empty()) all.emplace_back("cluster.client_state.tensors=[]");
  return all;
}

// Adds the keys other than the row's topology and algorithm.
void complete_overrides(RankedGraph& graph, scenarios::Scenario scenario, const Overrides& plain) {
  if (graph.steps == 0) return;
  scenarios::NetworkConfig& network = scenario.cluster.network;
  const bool is_all_reduce = !graph.collective.empty(), moves = !graph.hosts.empty();
  std::vector<std::string> keys;
  // A scenario that lists its hosts has no servers for a hierarchical all-reduce.
  if (moves && network.collective == sim::AllReduce::kHierarchical &&
      !std::holds_alternative<sim::RegionFabric>(network.fabric)) {
    keys.emplace_back("cluster.network.collective");
    network.collective = sim::AllReduce::kRing;
  }
  if (moves) keys.emplace_back("cluster.network.hosts");
  // An override can remove a key only by replacing its table.
  if (is_all_reduce && network.server_bandwidth) keys = {"cluster.network"};
  network.bucket = base::Bytes{};
  network.hosts = graph.hosts;
  if (std::exchange(network.server_bandwidth, std::nullopt)) network.links.clear();
  graph.overrides.push_back(fmt::format("run.steps={}", graph.steps));
  std::ranges::copy(plain, std::back_inserter(graph.overrides));
  std::ranges::copy(overrides_for(scenario, keys), std::back_inserter(graph.overrides));
}

// A result knows its step times and message size, even if its model was passed from Python.
sim::Cluster cluster_to_rank(scenarios::Scenario scenario, const std::string& file,
                             const std::function<Task(const scenarios::Scenario&)>& make) {
  if (scenario.cluster.client_speeds)
    base::refuse_file(file, "a ranking needs speeds that belong to the nodes",
                      "replace cluster.client_speeds by cluster.step_time and cluster.network");
  if (has_slow_clients(scenario))
    base::refuse_file(file, "a ranking needs stragglers that are nodes",
                      "remove cluster.clients or cluster.stragglers");
  if (scenario.script) {
    if (!scenario.cluster.step_time || !scenario.cluster.message_size)
      base::refuse_file(file, "the scenario launches a script, whose model is unknown",
                        "set both cluster.step_time and cluster.message_size");
    sim::AllReduce& collective = scenario.cluster.network.collective;
    if (collective == sim::AllReduce::kBackend)
      collective = sim::AllReduce::kNccl;  // PyTorch's default for GPUs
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

std::vector<std::string> ranking_notes(const scenarios::Scenario& scenario,
                                       const sim::Cluster& cluster) {
  const scenarios::ClusterConfig& config = scenario.cluster;
  std::vector<std::string> notes =
      unchecked_notes(cluster, cluster.all_reduce, cluster.message_size);
  if (scenario.script)
    notes.emplace_back(
        "a script chooses its own algorithm, so the suggested keys are for a scenario with a "
        "[workload] instead of the [script]");
  if (config.network.servers)
    notes.emplace_back(
        "no order is suggested, since consecutive nodes fill cluster.network.servers; with "
        "regions, list the servers of each together in `placement`");
  if (cluster.bucket > base::Bytes{})
    notes.emplace_back("cluster.network.bucket is ignored: no row overlaps with the backward pass");
  if (cluster.loss.is_final())
    notes.emplace_back(
        "the steps are those without cluster.network.loss; with dropped messages, gossip "
        "needs more, so train the candidates to compare them");
  if (!std::holds_alternative<sim::AllMembers>(config.members))
    notes.emplace_back("cluster.members is ignored: all nodes take part in every step");
  if (config.clients > cluster.nodes)
    notes.emplace_back("cluster.clients is ignored: each node keeps its client");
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

constexpr std::array kUniformCollectives = {
    sim::AllReduce::kFastest,
    sim::AllReduce::kNccl,
    sim::AllReduce::kRing,
    sim::AllReduce::kPipelinedRing,
    sim::AllReduce::kHalvingDoubling,
    sim::AllReduce::kRecursiveDoubling,
    sim::AllReduce::kButterfly,
    sim::AllReduce::kGloo,
};

sim::AllReduce uniform_collective(const std::string& name) {
  for (const sim::AllReduce kind : kUniformCollectives)
    if (name_of(kind) == name) return kind;
  throw base::InputError(
      base::Problem{.key = "collective",
                    .what = fmt::format("found \"{}\"", name),
                    .allowed = "expected " + description::one_of_text(uniform_collectives())});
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
  const Overrides plain = plain_run_overrides(scenario, cluster);
  for (RankedGraph& graph : graphs) complete_overrides(graph, scenario, plain);
  ClusterRanking ranking{graphs, ranking_notes(scenario, cluster)};
  if (options.gossip_rounds > kMaxSuggestedRounds)
    ranking.notes.push_back(fmt::format(
        "a scenario allows at most {} gossip rounds per step, so it rejects the keys of the graphs",
        kMaxSuggestedRounds));
  return ranking;
}

analysis::GossipCost uniform_cost(const std::string& link, const std::string& sharing) {
  const sim::LinkProfile profile = sim::load_link(link);
  const bool is_nic = is_first_word("sharing", sharing, "nic", "none");
  return {.link = {.latency = profile.latency,
                   .bandwidth = profile.bandwidth,
                   .sharing = is_nic ? sim::Sharing::kNic : sim::Sharing::kNone},
          .message = {1'089'896}};  // for CIFAR-10: 272,474 parameters of 4 bytes
}

std::vector<std::string> uniform_collectives() {
  std::vector<std::string> names;
  for (const sim::AllReduce kind : kUniformCollectives) names.emplace_back(name_of(kind));
  return names;
}

LinkComparison compare_on_links(const RankingOptions& options, analysis::GossipCost cost,
                                const std::string& collective, const std::string& link) {
  scenarios::NetworkConfig network;
  network.link = link;
  network.sharing = cost.link.sharing;
  network.collective = uniform_collective(collective);
  cost.rounds_per_step = options.gossip_rounds;
  LinkComparison found{{}, {cost, options.fraction}};
  std::set<std::int64_t> sizes;
  for (const topologies::TopologySpec& spec : options.specs) {
    found.reports.push_back(topologies::analyze(spec, options.with_fraction()));
    sizes.insert(found.reports.back().nodes);
  }
  for (const std::int64_t size : sizes) {
    sim::Cluster cluster;
    cluster.nodes = static_cast<int>(size);
    connect(cluster, network);
    if (sends_with_nccl(cluster)) found.options.cost.nccl = std::make_shared<sim::Cluster>(cluster);
    const sim::CollectiveCost one = all_reduce_cost(cluster, network.collective, cost.message);
    double bytes = 0;
    for (base::NodeId node = 0; node < size; ++node)
      bytes += static_cast<double>(one.bytes_of(node).count);
    found.options.all_reduce.push_back(
        {size, base::seconds(one.duration), bytes / cluster.nodes, std::string(name_of(one.kind))});
    found.notes = unchecked_notes(cluster, one.kind, cost.message);  // those of the largest remain
  }
  return found;
}

std::vector<std::string> graph_file_notes(const topologies::TopologySpec& spec) {
  const std::string note = facts(spec).note;
  if (note.empty() || files_of(spec).empty()) return {};
  return {to_string(spec) + ": " + note};
}

}  // namespace consim::run
