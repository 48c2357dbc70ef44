#include "scenarios/schema/contradictions.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <set>

#include "sim/cluster/nodes/profiles.h"

namespace consim::scenarios {

using namespace description;

namespace {

class ClusterContradictions : private Inspection {
 public:
  using Inspection::Inspection;

  void find() const {
    check_cluster();
    check_jitter();
    check_stragglers();
    check_outages();
    check_members();
    check_churn();
    check_attackers();
    check_messages();
    check_clients();
    check_participants();
    check_client_speeds();
    check_precision();
    check_network();
    check_fabric();
  }

 private:
  void check_length(const std::string& key, std::size_t length) const {
    if (length == 1 || static_cast<std::int64_t>(length) == nodes() || !sound({key, "topology"}))
      return;
    add(key, fmt::format("found a list of {} for {} nodes", length, nodes()),
        "expected one for each node, or a single value for all");
  }

  void check_cluster() const {
    const ClusterConfig& cluster = scenario_.cluster;
    check_length("cluster.device", cluster.device.size());
    if (cluster.step_time) check_length("cluster.step_time", cluster.step_time->nominal.size());
    std::set<std::string> names;
    for (const DeviceChoice& device : cluster.device)
      if (const auto* name = std::get_if<std::string>(&device)) names.insert(*name);
    for (const std::string& name : names) check_profile("cluster.device", name, sim::load_device);
    if (cluster.network.link)
      check_profile("cluster.network.link", *cluster.network.link, sim::load_link);
  }

  void reject_index(const std::string& key, const char* one, int index, std::int64_t all) const {
    add(key, fmt::format("there is no {} {}", one, index),
        fmt::format("expected 0 to {}", all - 1));
  }

  void reject_share(const std::string& key, double fraction, int all, const char* one) const {
    if (fraction > 0)
      add(key, fmt::format("{0} of {1} {2}s rounds to no {2}", fraction, all, one),
          "expected a larger fraction, or 0");
  }

  void check_stragglers() const {
    if (!sound({"cluster.stragglers", "cluster.clients", "topology"})) return;
    const bool are_clients = separates_clients(scenario_);
    const char* const one = are_clients ? "client" : "node";
    const int all = are_clients ? clients(scenario_) : static_cast<int>(nodes());
    const int workers = all - static_cast<int>(servers(scenario_).size());
    const auto* some = std::get_if<sim::Slowdown>(&scenario_.cluster.stragglers);
    if (some != nullptr && std::llround(some->fraction * workers) == 0)
      reject_share("cluster.stragglers.fraction", some->fraction, workers, one);
    const auto* given = std::get_if<sim::SlowNodes>(&scenario_.cluster.stragglers);
    if (given == nullptr) return;
    if (const int last = given->slow.rbegin()->first; last >= all)
      reject_index(fmt::format("cluster.stragglers.slow.{}", last), one, last, all);
    for (const int server : servers(scenario_))
      if (given->slow.contains(server))
        add(fmt::format("cluster.stragglers.slow.{}", server),
            fmt::format("node {} is a server, which computes no gradients", server),
            "expected a worker");
  }

  void check_churn() const {
    const auto* random = std::get_if<sim::RandomMembers>(&scenario_.cluster.members);
    if (random == nullptr || !sound({"cluster.members", "topology"})) return;
    const int all = static_cast<int>(nodes());
    const auto stays = sim::stays_of(*random, {.nodes = all, .steps = kMaxSteps});
    const auto late = std::ranges::count_if(stays, [](const auto& one) { return one.from > 0; });
    if (late == 0) reject_share("cluster.members.late", random->late, all, "node");
    if (late == std::ssize(stays))
      reject_share("cluster.members.leaving", random->leaving, all, "node");
  }

  void check_outages() const {
    const auto* given = std::get_if<sim::GivenOutages>(&scenario_.cluster.outages);
    if (given == nullptr || !sound({"cluster.outages", "topology"})) return;
    for (std::size_t i = 0; i < given->list.size(); ++i)
      if (const int node = given->list[i].node; node >= nodes())
        reject_index(fmt::format("cluster.outages.list.{}.node", i), "node", node, nodes());
  }

  void check_members() const {
    const auto* given = std::get_if<sim::GivenMembers>(&scenario_.cluster.members);
    if (given == nullptr || !sound({"cluster.members", "topology"})) return;
    std::set<int> nodes_so_far;
    for (std::size_t i = 0; i < given->list.size(); ++i) {
      const int node = given->list[i].node;
      const std::string key = fmt::format("cluster.members.list.{}.node", i);
      if (node >= nodes())
        reject_index(key, "node", node, nodes());
      else if (!nodes_so_far.insert(node).second)
        add(key, fmt::format("node {} appears twice", node), "expected each node once");
    }
  }

  void check_attackers() const {
    const sim::Attack& attack = scenario_.cluster.attackers;
    if (!sound({"cluster.attackers", "cluster.clients", "topology"})) return;
    const int all = clients(scenario_);
    const char* const one = scenario_.cluster.clients ? "client" : "node";  // what attackers select
    const auto [fraction, named] = std::visit(
        []<class Kind>(const Kind& kind) -> sim::AttackingNodes {
          if constexpr (std::is_same_v<Kind, sim::NoAttack>)
            return {.fraction = 0};
          else
            return kind;
        },
        attack);
    if (sim::attackers(attack, shard_count(), 0).empty())
      reject_share("cluster.attackers.fraction", fraction, shard_count(), one);
    const std::set<int> each(named.begin(), named.end());
    const char* const key = "cluster.attackers.nodes";
    if (!each.empty() && *each.rbegin() >= all)
      reject_index(key, one, *each.rbegin(), all);
    else if (each.size() < named.size())
      add(key, fmt::format("a {} appears twice", one), fmt::format("expected each {} once", one));
    else if (std::ssize(each) == all)
      add(key, fmt::format("all {}s are Byzantine", one),
          fmt::format("expected at least one honest {}", one));
    if (std::holds_alternative<sim::FlippedLabels>(attack) &&
        std::holds_alternative<models::QuadraticConfig>(scenario_.workload))
      add("cluster.attackers.kind",
          "\"label_flipping\" needs labels, but a quadratic objective has none",
          "use another attack, or a dataset with classes");
  }

  void check_messages() const {
    const std::vector<topologies::Edge>& edges = scenario_.output.messages;
    if (edges.empty() || !sound({"output.messages", "topology"})) return;
    for (std::size_t i = 0; i < edges.size(); ++i)
      if (const int last = std::max(edges[i].from, edges[i].to); last >= nodes())
        reject_index(fmt::format("output.messages.{}", i), "node", last, nodes());
    if (scenario_.run.timing_only)
      add("output.messages", "messages have no content in a timing-only run",
          "remove this key, or set run.timing_only = false");
  }

  void check_clients() const {
    const std::optional<int>& clients = scenario_.cluster.clients;
    if (clients && *clients < nodes() && sound({"cluster.clients", "topology"}))
      add("cluster.clients", fmt::format("found {} clients for {} nodes", *clients, nodes()),
          fmt::format("expected at least {}, since each node runs one client", nodes()));
  }

  void check_participants() const {
    const std::vector<std::vector<int>>& rounds = scenario_.cluster.participants;
    if (rounds.empty() || !sound({"cluster.participants", "cluster.clients", "topology"})) return;
    if (clients(scenario_) <= nodes())
      return add("cluster.participants", "each node has one client, so there is nothing to choose",
                 "expected more cluster.clients than nodes");
    for (std::size_t i = 0; i < rounds.size(); ++i) {
      const std::string key = fmt::format("cluster.participants.{}", i);
      std::vector<int> sorted = rounds[i];
      std::ranges::sort(sorted);
      if (std::ssize(sorted) != nodes())
        return add(key, fmt::format("found {} clients for {} nodes", sorted.size(), nodes()),
                   "expected one client for each node in every round");
      if (const auto twice = std::ranges::adjacent_find(sorted); twice != sorted.end())
        return add(key, fmt::format("lists client {} twice", *twice),
                   "expected different clients within a round");
      if (sorted.back() >= clients(scenario_))
        return reject_index(key, "client", sorted.back(), clients(scenario_));
    }
  }

  void check_client_speeds() const {
    const std::string table = "cluster.client_speeds";
    const ClusterConfig& cluster = scenario_.cluster;
    if (!cluster.client_speeds || !sound({table, "cluster.clients", "topology"})) return;
    const int all = clients(scenario_);
    const auto check = [&](const char* key, const auto& given) {
      if (const auto count = std::ssize(given.values);
          count > 1 && count != all && std::holds_alternative<sim::Constant>(given.spread))
        add(table + key, fmt::format("found a list of {} for {} clients", count, all),
            "expected one for each of cluster.clients, or a single value for all");
    };
    const sim::ClientProperties& keys = cluster.client_speeds->keys;
    check(".step_time", keys.step_time);
    check(".latency", keys.latency);
    check(".download", keys.download);
    check(".upload", keys.upload);
    if (const int rows = cluster.client_speeds->rows; cluster.client_speeds->table && rows != all)
      add(table + ".table", fmt::format("found {} rows for {} clients", rows, all),
          "expected one for each of cluster.clients");
    if (cluster.client_speeds->has_links() && cluster.network.sharing == sim::Sharing::kFlows)
      add(table, "has latencies or bandwidths, but the links of a fabric belong to the nodes",
          "expected cluster.network.sharing = \"nic\" or \"none\", without a fabric, servers, port "
          "or upload");
  }

  void check_precision() const {
    const ClusterConfig& cluster = scenario_.cluster;
    if (!cluster.precision || cluster.step_time) return;
    if (!sound({"cluster.device", "cluster.precision"})) return;
    const auto reject = [&](const std::string& name) {
      add("cluster.precision",
          fmt::format("is not supported by the profile of the device \"{}\"", name),
          "expected \"auto\", or a device whose profile has a peak throughput for this "
          "precision");
    };
    std::set<std::string> names;
    for (const DeviceChoice& choice : cluster.device) {
      const auto* own = std::get_if<sim::Device>(&choice);
      if (own == nullptr) names.insert(std::get<std::string>(choice));
      if (own != nullptr && !own->supports(*cluster.precision)) return reject(own->description);
    }
    for (const std::string& name : names) {
      try {
        if (!sim::load_device(name).supports(*cluster.precision)) return reject(name);
      } catch (const base::InputError&) {  // check_profile reports it
      }
    }
  }

  template <class Profile>
  void check_profile(const std::string& key, const std::string& name,
                     Profile (*load)(const std::string&)) const {
    if (!sim::is_profile_path(name)) return;
    try {
      load(name);
    } catch (const base::InputError& error) {
      const base::Problem& first = error.problems().front();
      if (first.line > 0) return report_.add_elsewhere(error.problems());
      add(key, first.file + " " + first.what,
          "expected a .toml file with a profile, or the name of a built-in profile");
    }
  }

  void check_jitter() const {
    const ClusterConfig& cluster = scenario_.cluster;
    if (!sound({"cluster.jitter", "cluster.step_time"})) return;
    if (const auto* uniform = std::get_if<sim::Uniform>(&cluster.jitter);
        uniform && uniform->low > uniform->high)
      add("cluster.jitter.high", fmt::format("{} is below low = {}", uniform->high, uniform->low),
          "expected at least low");
    const bool drawn =
        cluster.step_time && !std::holds_alternative<sim::Constant>(cluster.step_time->spread);
    if (drawn && !std::holds_alternative<sim::Constant>(cluster.jitter))
      add("cluster.jitter", "can't be combined with a cluster.step_time that is a distribution",
          "remove the jitter, or use a fixed step time");
  }

  void check_network() const {
    const NetworkConfig& network = scenario_.cluster.network;
    if (!sound({"cluster.network"})) return;
    if (network.collective == sim::AllReduce::kHierarchical && sound({"topology"}) && nodes() > 1 &&
        server_size(network, static_cast<int>(nodes())) == 1 &&
        (network.servers || !std::holds_alternative<sim::RegionFabric>(network.fabric)))
      add("cluster.network.collective", "is \"hierarchical\", but the nodes don't fill servers",
          "expected sharing = \"flows\" and a fabric of regions, or a fabric with servers, such as "
          "\"dgx1\", and a number of nodes that fills them");
    if (network.collective == sim::AllReduce::kBackend && !scenario_.script)
      add("cluster.network.collective", "is \"backend\", but only a script has a backend",
          "expected an algorithm, such as \"nccl\"");
    if (network.collective == sim::AllReduce::kButterfly && sound({"topology"}) &&
        !std::holds_alternative<sim::StoreFabric>(network.fabric) &&
        network.sharing == sim::Sharing::kFlows && nodes() > sim::kMaxButterflyNodes)
      add("cluster.network.collective",
          fmt::format("\"butterfly\" can't be simulated on a fabric with {} nodes", nodes()),
          fmt::format("expected at most {} nodes, or sharing = \"nic\"", sim::kMaxButterflyNodes));
    const bool shares_hosts =
        network.servers ||
        std::set(network.hosts.begin(), network.hosts.end()).size() < network.hosts.size();
    if (shares_hosts && std::holds_alternative<sim::StoreFabric>(network.fabric))
      add("cluster.network.fabric", "is a store, but several nodes share a server or a host",
          "expected one node for each peer of the store");
  }

  // Compares with the defaults, because a stored scenario lists these keys even without flows.
  void reject_flow_keys(const NetworkConfig& network) const {
    const std::pair<const char*, bool> keys[] = {
        {"fabric", !std::holds_alternative<sim::StarFabric>(network.fabric)},
        {"port", network.port && !network.server_bandwidth},
        {"upload", network.upload && !network.server_bandwidth},
        {"links", !network.links.empty() && !network.server_bandwidth},
        {"hosts", !network.hosts.empty()},
        {"servers", network.servers.has_value()}};
    for (const auto& [key, changed] : keys)
      if (changed)
        add(fmt::format("cluster.network.{}", key),
            "only the flow-level network model uses this key", "expected sharing = \"flows\"");
  }

  void check_fabric() const {
    const NetworkConfig& network = scenario_.cluster.network;
    if (!sound({"cluster.network", "topology"})) return;
    check_ports(network);
    check_uploads(network);
    if (network.sharing != sim::Sharing::kFlows) return reject_flow_keys(network);
    if (nodes() > kMaxFlowNodes)
      add("cluster.network.sharing", fmt::format("\"flows\" can't simulate {} nodes", nodes()),
          fmt::format("expected at most {} nodes, or sharing = \"nic\"", kMaxFlowNodes));
    if (!network.hosts.empty() && std::ssize(network.hosts) != nodes())
      add("cluster.network.hosts",
          fmt::format("found a list of {} for {} nodes", network.hosts.size(), nodes()),
          "expected the index of each node's host");
    if (network.servers &&
        (!network.hosts.empty() || std::holds_alternative<sim::Dgx1>(network.fabric)))
      return add("cluster.network.servers", "can't be combined with hosts or the fabric \"dgx1\"",
                 "expected only one way to group the nodes");
    if (const auto* direct = std::get_if<sim::DirectFabric>(&network.fabric))
      check_direct(direct->graph, network);
    if (const auto* regions = std::get_if<sim::RegionFabric>(&network.fabric))
      check_placement(*regions, host_count(network, static_cast<int>(nodes())));
    if (const auto* file = std::get_if<sim::FabricFile>(&network.fabric)) {
      const int hosts = host_count(network, static_cast<int>(nodes()));
      if (file->vertices < hosts)
        add("cluster.network.fabric.path",
            fmt::format("{}: the file has {} vertices for {} hosts", file->path, file->vertices,
                        hosts),
            "expected a vertex for each host");
    }
  }

  void check_placement(const sim::RegionFabric& fabric, int hosts) const {
    const std::string key = "cluster.network.fabric.placement";
    if (fabric.placement.empty() && hosts < fabric.regions)
      add(key,
          fmt::format("is missing, but required for {} hosts in {} regions", hosts, fabric.regions),
          "expected the region of each host");
    if (!fabric.placement.empty() && std::ssize(fabric.placement) != hosts)
      add(key, fmt::format("found a list of {} for {} hosts", fabric.placement.size(), hosts),
          "expected the region of each host");
  }

  void check_ports(const NetworkConfig& network) const {
    if (!network.port || network.port->size() == 1) return;
    const int hosts = host_count(network, static_cast<int>(nodes()));
    if (std::holds_alternative<sim::Dgx1>(network.fabric))
      add("cluster.network.port",
          "found a list, but the GPUs of a \"dgx1\" server share their ports",
          "expected a single bandwidth for all");
    else if (std::ssize(*network.port) != hosts)
      add("cluster.network.port",
          fmt::format("found a list of {} for {} hosts", network.port->size(), hosts),
          "expected one for each host, or a single value for all");
  }

  void check_uploads(const NetworkConfig& network) const {
    if (!network.upload) return;
    const int hosts = host_count(network, static_cast<int>(nodes()));
    if (std::holds_alternative<sim::Dgx1>(network.fabric))
      add("cluster.network.upload", "doesn't apply to the shared ports of a \"dgx1\" server",
          "describe the servers with cluster.network.servers");
    else if (network.upload->size() != 1 && std::ssize(*network.upload) != hosts)
      add("cluster.network.upload",
          fmt::format("found a list of {} for {} hosts", network.upload->size(), hosts),
          "expected one for each host, or a single value for all");
  }

  void check_direct(const topologies::TopologySpec& graph, const NetworkConfig& network) const {
    const std::string key = "cluster.network.fabric.graph";
    const std::int64_t last = network.hosts.empty()
                                  ? (nodes() - 1) / (network.servers ? network.servers->gpus : 1)
                                  : std::ranges::max(network.hosts);
    if (last >= topologies::nodes(graph))
      return add(key,
                 fmt::format("the graph has {} nodes, so host {} isn't in it",
                             topologies::nodes(graph), last),
                 "expected a node for each host");
    const topologies::FamilyFacts facts = topologies::facts(graph);
    if (facts.directed || facts.period != 1)
      return add(key, "found a directed or time-varying graph",
                 "expected a static undirected graph");
    if (topologies::component_count(make_graph(graph)) > 1)
      add(key, "the graph is not connected", "expected a path between any two nodes");
  }
};

}  // namespace

void find_cluster_contradictions(const Scenario& scenario, const Value& root, Report& report) {
  ClusterContradictions(scenario, root, report).find();
}

}  // namespace consim::scenarios
