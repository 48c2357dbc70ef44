#include "sim/cluster/fabrics/fabric_kinds.h"

#include <algorithm>
#include <array>
#include <cmath>

#include "base/check.h"
#include "base/description/tagged.h"
#include "base/errors.h"
#include "base/large_variant_members.h"
#include "sim/cluster/nodes/profiles.h"

namespace consim::sim {

using namespace description;

namespace {

int divide_up(int a, int b) { return static_cast<int>(base::divide_up(a, b)); }

Key hop_latency_key() {
  return {.name = "hop_latency", .doc = "latency of each link between switches"};
}

Key hosts_per_switch_key() {
  return {.name = "hosts_per_switch", .doc = "number of nodes per switch"};
}

// Renumbers a file's vertices so that the hosts come first (see FabricFile).
std::vector<int> hosts_first(const FabricFile& file, int hosts) {
  std::vector<int> cables(static_cast<std::size_t>(file.vertices));
  for (const Cable& cable : file.cables)
    for (const int end : {cable.one, cable.other}) ++cables[static_cast<std::size_t>(end)];
  std::vector<int> number(cables.size());
  const bool by_cables = std::ranges::count(cables, 1) >= hosts;
  int host = 0, other = hosts;
  for (std::size_t vertex = 0; vertex < number.size(); ++vertex) {
    const bool is_host = host < hosts && (!by_cables || cables[vertex] == 1);
    number[vertex] = is_host ? host++ : other++;
  }
  return number;
}

// Adds the switches and links of each kind of fabric.
struct MakeFabric {
  Fabric& fabric;
  const HostLink& link;

  // Links the hosts to consecutive switches, starting with switch 0.
  void join_hosts(int hosts_per_switch) const {
    for (int host = 0; host < fabric.hosts; ++host)
      fabric.cables.push_back({.one = host,
                               .other = fabric.hosts + host / hosts_per_switch,
                               .bandwidth = link.port,
                               .port = true});
  }
  void join_switches(int one, int other, Cable cable) const {
    cable.one = fabric.hosts + one;
    cable.other = fabric.hosts + other;
    fabric.cables.push_back(cable);
  }

  void operator()(const StarFabric&) const {
    fabric.switches = 1;
    join_hosts(fabric.hosts);
  }

  void operator()(const StoreFabric&) const {
    (*this)(StarFabric{});
    fabric.is_store = true;
  }

  void operator()(const FatTree& tree) const {
    const int lower = divide_up(fabric.hosts, tree.hosts_per_switch);
    join_hosts(tree.hosts_per_switch);
    fabric.switches = lower;
    if (lower == 1) return;
    const double cables = tree.hosts_per_switch / tree.oversubscription;
    const int upper = std::max(1, static_cast<int>(std::lround(cables)));
    fabric.first_spine = fabric.vertices();
    fabric.switches += upper;
    const Cable up{.bandwidth = {link.port.bytes_per_second * cables / upper},
                   .latency = tree.hop_latency};
    for (int i = 0; i < lower; ++i)
      for (int k = 0; k < upper; ++k) join_switches(i, lower + k, up);
  }

  void operator()(const Dragonfly& dragonfly) const {
    const int size = dragonfly.switches_per_group;
    const int groups = divide_up(fabric.hosts, size * dragonfly.hosts_per_switch);
    join_hosts(dragonfly.hosts_per_switch);
    fabric.switches = groups * size;
    const Cable cable{.bandwidth = link.port, .latency = dragonfly.hop_latency};
    for (int group = 0; group < groups; ++group) {
      for (int i = 0; i < size; ++i)
        for (int k = 0; k < i; ++k) join_switches(group * size + i, group * size + k, cable);
      // Links to other groups are assigned to the switches round-robin.
      for (int other = 0; other < group; ++other)
        join_switches(group * size + other % size, other * size + (group - 1) % size, cable);
    }
  }

  void operator()(const Dgx1& server) const {
    constexpr int kGpus = Dgx1::kGpus, kSwitches = 4,
                  kInServer = kSwitches + 1;  // plus the CPU that connects them
    // NVLink 2 links between GPUs: `nvidia-smi topo -m` of a server with eight V100 SXM2. GPUs 0,
    // 3, 2, 1, 5, 6, 7, 4 are nodes 0, 1, … here, a ring of double links.
    constexpr int kMesh[][3] = {{0, 3, 1}, {0, 2, 1}, {0, 1, 2}, {0, 7, 2}, {2, 3, 2}, {1, 3, 1},
                                {3, 4, 2}, {1, 2, 2}, {2, 5, 1}, {1, 6, 1}, {4, 7, 1}, {5, 7, 1},
                                {6, 7, 2}, {4, 5, 2}, {4, 6, 1}, {5, 6, 2}};
    constexpr std::array<int, kGpus> kSwitchOf = {0, 1, 1, 0, 2, 3, 3, 2};
    const LinkProfile pcie = load_link("pcie3-x16");
    const LinkProfile nvlink = load_link("nvlink2");  // the profile describes two links
    const Cable to_cpu{.bandwidth = pcie.bandwidth, .latency = pcie.latency / 2};
    const int servers = divide_up(fabric.hosts, kGpus), network = servers * kInServer;
    fabric.switches = network + 1;
    fabric.first_spine = fabric.hosts + network;
    for (int i = 0; i < servers; ++i) {
      for (const auto& [one, other, cables] : kMesh)
        if (kGpus * i + other < fabric.hosts)
          fabric.cables.push_back({kGpus * i + one,
                                   kGpus * i + other,
                                   {cables * nvlink.bandwidth.bytes_per_second / 2},
                                   nvlink.latency});
      for (int gpu = kGpus * i; gpu < std::min(kGpus * (i + 1), fabric.hosts); ++gpu)
        fabric.cables.push_back(
            {gpu, fabric.hosts + kInServer * i + kSwitchOf[static_cast<std::size_t>(gpu % kGpus)],
             pcie.bandwidth});
      for (int k = 0; k < kSwitches; ++k) {
        join_switches(kInServer * i + k, kInServer * i + kSwitches, to_cpu);
        if (k % (kSwitches / server.ports) == 0)
          join_switches(kInServer * i + k, network, {.bandwidth = link.port, .port = true});
      }
    }
  }

  void operator()(const DirectFabric& direct) const {
    const topologies::Graph graph = make_graph(direct.graph);
    CONSIM_ASSERT(graph.nodes() == fabric.hosts, graph.nodes(), fabric.hosts);
    for (const topologies::Edge& edge : graph.edge_list())
      fabric.cables.push_back(
          {.one = edge.from, .other = edge.to, .bandwidth = link.port, .port = true});
  }

  void operator()(const FabricFile& file) const {
    CONSIM_ASSERT(file.vertices >= fabric.hosts, file.vertices, fabric.hosts);
    fabric.switches = file.vertices - fabric.hosts;
    if (file.has_latencies) fabric.latency = {};
    const std::vector<int> number = hosts_first(file, fabric.hosts);
    fabric.names = file.names;
    fabric.in_file.resize(number.size());
    for (std::size_t vertex = 0; vertex < number.size(); ++vertex)
      fabric.in_file[static_cast<std::size_t>(number[vertex])] = static_cast<int>(vertex);
    fabric.cables = file.cables;
    for (Cable& cable : fabric.cables) {
      cable.one = number[static_cast<std::size_t>(cable.one)];
      cable.other = number[static_cast<std::size_t>(cable.other)];
      if (cable.bandwidth == base::Bandwidth{0}) cable.bandwidth = link.port;
      cable.port = std::min(cable.one, cable.other) < fabric.hosts;
    }
  }

  // Switch 0 joins the ports. Each region has two more, for outgoing and incoming messages.
  void operator()(const RegionFabric& given) const {
    const int regions = given.regions;
    join_hosts(fabric.hosts);
    fabric.switches = 1 + 2 * regions;
    fabric.latency = {};
    fabric.regions = regions;
    fabric.names = given.names;
    fabric.regions_share = given.shared;
    fabric.region_of = given.placement;
    for (int host = 0; given.placement.empty() && host < fabric.hosts; ++host)
      fabric.region_of.push_back(host * regions / fabric.hosts);
    CONSIM_ASSERT(std::ssize(fabric.region_of) == fabric.hosts, fabric.region_of.size());
    for (int pair = 0; pair < regions * regions; ++pair) {
      const auto entry = [pair](const std::vector<std::optional<double>>& values,
                                double otherwise) {
        return values.empty() ? otherwise
                              : values[static_cast<std::size_t>(pair)].value_or(otherwise);
      };
      const double latency = entry(given.nanoseconds, static_cast<double>(link.latency.count()));
      join_switches(1 + pair / regions, 1 + regions + pair % regions,
                    {.bandwidth = {entry(given.bytes_per_second, link.port.bytes_per_second)},
                     .latency = base::Duration{std::llround(latency)}});
    }
  }
};

}  // namespace

Part<StarFabric> StarFabric::part() { return {"star", "a single non-blocking switch"}; }

Part<StoreFabric> StoreFabric::part() {
  return {"store",
          "an object store: a node uploads each message once, and its receivers download it"};
}

Part<FatTree> FatTree::part() {
  return {
      "fat_tree", "two levels of switches (leaf-spine)",
      Fields<FatTree>()
          .add(&FatTree::hosts_per_switch, integer<int>(1, 4096), hosts_per_switch_key())
          .add(&FatTree::oversubscription, number({.least = 1, .most = 1000}),
               {.name = "oversubscription",
                .doc =
                    "ratio of the total bandwidth of a leaf switch's nodes to that of its uplinks"})
          .add(&FatTree::hop_latency, duration(Zero::kAllowed), hop_latency_key())};
}

Part<Dragonfly> Dragonfly::part() {
  return {"dragonfly",
          "fully connected groups of switches, with one link between each pair of groups",
          Fields<Dragonfly>()
              .add(&Dragonfly::hosts_per_switch, integer<int>(1, 4096), hosts_per_switch_key())
              .add(&Dragonfly::switches_per_group, integer<int>(1, 1024),
                   {.name = "switches_per_group", .doc = "number of switches per group"})
              .add(&Dragonfly::hop_latency, duration(Zero::kAllowed), hop_latency_key())};
}

Part<Dgx1> Dgx1::part() {
  return {"dgx1", "servers of eight V100 GPUs with NVLink, connected by one switch",
          Fields<Dgx1>()
              .add(&Dgx1::ports, integer<int>(1, 4),
                   {.name = "ports", .doc = "number of network ports per server: 1, 2 or 4"})
              .check([](Dgx1& server, const Given& given) {
                return server.ports != 3 || given.refuse("ports", "found 3", "expected 1, 2 or 4");
              })};
}

Part<DirectFabric> DirectFabric::part() {
  return {"direct",
          "nodes are linked directly along a graph, without switches, and forward messages",
          Fields<DirectFabric>()
              .add(&DirectFabric::graph, topologies::topology_format(),
                   {.name = "graph",
                    .doc = "graph whose edges are the links, with the keys of "
                           "`[topology]`; it must have as many nodes as the cluster",
                    .required = true})
              .check([](DirectFabric& direct, const Given&) {  // all seeds run on the same hardware
                direct.graph = with_seed(direct.graph, topologies::kDefaultSeed);
                return true;
              })};
}

Part<FabricFile> FabricFile::part() {
  return {"file", "a custom network from a graph file",
          Fields<FabricFile>()
              .add(&FabricFile::path, description::path("the path of a graph file"),
                   {.name = "path",
                    .doc = "graph file whose edges have a `bandwidth`, a `latency` or both; the "
                           "nodes are the first vertices of degree 1 or, if there are too few of "
                           "those, the first vertices",
                    .required = true})
              .check([](FabricFile& file, const Given& given) {
                try {
                  if (given.opens_files()) read_links(file);
                  return true;
                } catch (const base::InputError& error) {
                  return given.refuse("path", to_string(error.problems().front()));
                }
              })};
}

Fields<Servers> Servers::keys() {
  Fields<Servers> fields;
  fields.add(&Servers::gpus, integer<int>(1, 1024), {.name = "gpus", .doc = "GPUs per server"})
      .add(&Servers::link, any_text(),
           {.name = "link", .doc = "built-in profile of the link between the GPUs of a server"})
      .add(&Servers::ports, integer<int>(1, 1024),
           {.name = "ports",
            .doc = "network ports per server, each with the bandwidth B. A message uses one of "
                   "them, and NCCL's collectives use all"})
      .check([](Servers& servers, const Given& given) {
        const std::vector<std::string> names = link_names();
        return std::ranges::count(names, servers.link) > 0 ||
               given.refuse("link", "found \"" + servers.link + '"',
                            "expected " + one_of_text(names));
      });
  return fields;
}

int hosts_together(const FabricConfig& config) {
  return std::visit(
      [](const auto& fabric) {
        if constexpr (requires { fabric.hosts_per_switch; }) return fabric.hosts_per_switch;
        return std::is_same_v<decltype(fabric), const Dgx1&> ? Dgx1::kGpus : 1;
      },
      config);
}

base::Bandwidth max_own_bandwidth(const FabricConfig& config) {
  base::Bandwidth most{0};
  if (const auto* file = std::get_if<FabricFile>(&config))
    for (const Cable& cable : file->cables) {
      if (cable.bandwidth == base::Bandwidth{0}) return cable.bandwidth;
      most = std::max({most, cable.bandwidth, cable.back});
    }
  if (const auto* regions = std::get_if<RegionFabric>(&config))
    for (const std::optional<double>& rate : regions->used(regions->bytes_per_second))
      most = std::max(most, base::Bandwidth{rate.value_or(0)});
  return most;
}

void scale_own_bandwidths(FabricConfig& config, double factor) {
  if (auto* file = std::get_if<FabricFile>(&config))
    for (Cable& cable : file->cables)
      for (base::Bandwidth* rate : {&cable.bandwidth, &cable.back})
        rate->bytes_per_second *= factor;
  if (auto* regions = std::get_if<RegionFabric>(&config))
    for (std::optional<double>& rate : regions->bytes_per_second)
      if (rate) *rate *= factor;
}

Fabric make_fabric(const FabricConfig& config, int hosts, const HostLink& link) {
  CONSIM_ASSERT(hosts >= 1, hosts);
  Fabric fabric;
  fabric.hosts = hosts;
  fabric.latency = link.latency;
  if (link.bandwidth < link.port) fabric.limit = link.bandwidth;
  fabric.window = link.window;
  std::visit(MakeFabric{fabric, link}, config);
  return fabric;
}

void limit_ports(Fabric& fabric, const std::vector<base::Bandwidth>& ports) {
  const bool all = ports.size() == 1;
  CONSIM_ASSERT(all || std::ssize(ports) == fabric.hosts, ports.size(), fabric.hosts);
  for (Cable& cable : fabric.cables)
    for (const int end : {cable.one, cable.other})
      if (cable.port && end < fabric.hosts)
        for (base::Bandwidth* rate : {&cable.bandwidth, &cable.back})
          *rate = std::min(*rate, ports[all ? 0 : static_cast<std::size_t>(end)]);
}

void limit_uploads(Fabric& fabric, const std::vector<base::Bandwidth>& uploads) {
  const bool all = uploads.size() == 1;
  CONSIM_ASSERT(all || std::ssize(uploads) == fabric.hosts, uploads.size(), fabric.hosts);
  for (Cable& cable : fabric.cables) {
    if (!cable.port) continue;
    cable.back = cable.rate(true);
    for (const auto& [sender, rate] :
         {std::pair(cable.one, &cable.bandwidth), {cable.other, &cable.back}})
      if (sender < fabric.hosts)
        *rate = std::min(*rate, uploads[all ? 0 : static_cast<std::size_t>(sender)]);
  }
}

// Routes finds these links by their numbers, so they join two switches that lead nowhere.
void add_gpus(Fabric& fabric, int gpus, base::Duration latency, base::Bandwidth bandwidth) {
  if (gpus == 1) return;
  const Cable cable{fabric.vertices(), fabric.vertices() + 1, bandwidth, latency};
  fabric.switches += 2;
  fabric.gpus = gpus;
  const int all = fabric.hosts * gpus;
  fabric.cables.insert(fabric.cables.end(), static_cast<std::size_t>(all), cable);
}

}  // namespace consim::sim

template class consim::base::LargeVariant<consim::sim::FabricConfig::Variant>;
