#include "scenarios/schema/scenario_schema.h"

#include <algorithm>

#include "base/description/fields.h"
#include "base/description/tagged.h"
#include "sim/cluster/nodes/profiles.h"

namespace consim::scenarios {

using namespace description;

namespace {

Fields<topologies::Edge> edge_keys() {
  const Format<int> node = integer<int>(0, topologies::kMaxNodes);
  return Fields<topologies::Edge>()
      .add(&topologies::Edge::from, node,
           {.name = "from", .doc = "index of the sending node, from 0", .required = true})
      .add(&topologies::Edge::to, node,
           {.name = "to", .doc = "index of the receiving node", .required = true});
}

// Long: it lists all sections of a scenario.
Format<Scenario> describe() {
  Fields<OutputConfig> output;
  output
      .add(&OutputConfig::path,
           optional(path("the path of a file"), "NAME.h5 in the working directory"),
           {.name = "path", .doc = "path of the HDF5 result file", .incidental = true})
      .add(&OutputConfig::models,
           choice<StoredModels>({{"none", StoredModels::kNone},
                                 {"averaged", StoredModels::kAveraged},
                                 {"all", StoredModels::kAll}}),
           {.name = "models",
            .doc = "trained models to save in the result file at the end of the run; `all`: the "
                   "averaged model and every node's local model",
            .default_text = "`\"averaged\"` for a single run, and `\"none\"` in a sweep"})
      .add(&OutputConfig::extendable, flag(),
           {.name = "extendable",
            .doc = "keep the checkpoint NAME.h5.end.checkpoint, so that the finished run can be "
                   "resumed with more steps or epochs"})
      .add(&OutputConfig::trace, flag(),
           {.name = "trace",
            .doc = "record a timeline of each node's activity, for `consim trace` and "
                   "`consim plot --timeline`"})
      .add(&OutputConfig::messages, list_of(table(edge_keys())),
           {.name = "messages",
            .doc = "edges, each with the nodes `from` and `to`, whose messages are saved as NumPy "
                   "arrays in the directory NAME.messages next to the result file",
            .default_text = "none"})
      .add(&OutputConfig::tensorboard, optional(path("the path of a folder"), "none"),
           {.name = "tensorboard",
            .doc = "TensorBoard log directory. The run writes its event files to a subdirectory, "
                   "such as "
                   "`results/ring` for the result `results/ring.h5`",
            .incidental = true});
  Fields<Scenario> fields;
  fields
      .add(&Scenario::schema, integer<int>(1, 1),
           {.name = "schema", .doc = "version of the scenario file format"})
      .add(&Scenario::name, file_name(),
           {.name = "name",
            .doc = "name of the run",
            .default_text = "the file name without `.toml`"})
      .add(&Scenario::seed, integer<std::uint64_t>(0, std::numeric_limits<std::int64_t>::max()),
           {.name = "seed", .doc = "random seed, below 2^63"})
      .add(&Scenario::topology, topologies::topology_format(),
           {.name = "topology",
            .doc = "the communication graph and its mixing weights",
            .required = true})
      .add(&Scenario::cluster, cluster_format(),
           {.name = "cluster", .doc = "the simulated devices, network and faults"})
      .add(&Scenario::workload, workload_format(),
           {.name = "workload",
            .doc = "the model, the dataset and its partition across nodes",
            .required = true})
      .add(&Scenario::optimizer, optimizer_format(),
           {.name = "optimizer", .doc = "the local optimizer and its hyperparameters"})
      .add(&Scenario::algorithm, algorithm_format(),
           {.name = "algorithm", .doc = "the distributed training algorithm"})
      .add(&Scenario::phase, phases_format(),
           {.name = "phase",
            .doc = "consecutive phases of training; a phase inherits the tables that it doesn't "
                   "set, but its `algorithm`, `topology` and `optimizer.learning_rate` replace the "
                   "whole table"})
      .add(&Scenario::run, run_format(),
           {.name = "run",
            .doc = "training length, evaluation, logging, checkpoints and early stopping"})
      .add(&Scenario::output, table(output, {.section = true}),
           {.name = "output", .doc = "the result file and optional outputs"});
  return table(fields);
}

}  // namespace

// Cached, because building the format takes as long as parsing a scenario with it.
const Format<Scenario>& scenario_format() {
  static const Format<Scenario> kFormat = with_scripts(with_params(describe()));
  return kFormat;
}

namespace {

// Returns the source index of the file or override that sets `key`, or -1 if none does.
int source_of(const Value& root, const std::string& key) {
  return find_value(root, key) == nullptr ? -1 : find_place(root, key).source;
}

// Keeps the one of two alternative keys that has priority: an override beats the file, and the file
// beats a default.
template <class A, class B>
void keep_later(const Value& root, const std::string& first_key, std::optional<A>& first,
                const std::string& second_key, std::optional<B>& second) {
  if (!first || !second) return;
  const int of_first = source_of(root, first_key);
  const int of_second = source_of(root, second_key);
  if (of_first < of_second)
    first.reset();
  else if (of_first > of_second)
    second.reset();
}

// Does the same for the keys `stem`_epochs, which is 0 if it doesn't apply, and `stem`_steps.
template <class Epochs>
void keep_later(const Value& root, const std::string& stem, Epochs& epochs,
                std::optional<std::int64_t>& steps) {
  std::optional<Epochs> given = epochs;
  keep_later(root, stem + "_epochs", given, stem + "_steps", steps);
  if (!given) epochs = 0;
}

// Returns the latest source that sets `stem`epochs or `stem`steps.
int source_of_other_units(const Value& root, const std::string& stem) {
  return std::max(source_of(root, stem + "epochs"), source_of(root, stem + "steps"));
}

// Keeps the keys in rounds unless a later source gives another unit.
void keep_later_rounds(const Value& root, RunConfig& run) {
  if (source_of(root, "run.rounds") < source_of_other_units(root, "run.")) run.rounds.reset();
  const int interval = source_of_other_units(root, "run.evaluate_every_");
  if (source_of(root, "run.evaluate_every_rounds") < interval) run.evaluate_every_rounds.reset();
  if (run.rounds && interval < 0) run.evaluate_every_rounds = run.evaluate_every_rounds.value_or(1);
}

void keep_later(const Value& root, const std::string& key, sim::LearningRate& rate) {
  keep_later(root, key + ".warmup", rate.warmup_epochs, rate.warmup_steps);
}

// Replaces the link profile with its latency and bandwidth, unless these are given. Other rates
// don't make it another kind of link, so it keeps its transport. The default link's bandwidth
// depends on the fabric, so it stays open.
void override_link(NetworkConfig& network) {
  if (!network.link || (network.link == kDefaultLink && !network.bandwidth)) return;
  try {
    const sim::LinkProfile link = sim::load_link(*network.link);
    if (network.link != kDefaultLink) keep_tcp(network, link, !network.bandwidth);
    network.latency = network.latency.value_or(link.latency);
    network.bandwidth = network.bandwidth.value_or(link.bandwidth);
    if (!network.transport) network.transport = link.transport;
  } catch (const base::InputError&) {  // find_contradictions() reports it, if it is needed
  }
  if (network.latency && network.bandwidth) network.link.reset();
}

// Latency and bandwidth override the link profile, unless a later source has set the link.
void keep_later(NetworkConfig& network, const Value& root) {
  const int explicit_source = std::max(source_of(root, "cluster.network.latency"),
                                       source_of(root, "cluster.network.bandwidth"));
  if (source_of(root, "cluster.network.link") > explicit_source) {
    network.latency.reset();
    network.bandwidth.reset();
    if (explicit_source >= 0 &&
        source_of(root, "cluster.network.link") > source_of(root, "cluster.network.transport"))
      network.transport.reset();
  } else if (explicit_source >= 0) {
    override_link(network);
  }
}

}  // namespace

void resolve_profiles(ClusterConfig& cluster) {
  for (DeviceChoice& device : cluster.device)
    if (const auto* name = std::get_if<std::string>(&device); name && sim::is_profile_path(*name))
      device = sim::load_device(*name);
  NetworkConfig& network = cluster.network;
  if (!network.link || !sim::is_profile_path(*network.link)) return;
  const sim::LinkProfile link = sim::load_link(*network.link);
  keep_tcp(network, link, true);
  network.latency = link.latency;
  network.bandwidth = link.bandwidth;
  if (network.sharing == sim::Sharing::kFlows && !network.port && link.port)
    network.port = {base::Bandwidth{link.port->bytes_per_second *
                                    (network.servers ? network.servers->ports : 1)}};
  if (!network.nccl) network.nccl = link.nccl;
  if (!network.transport) network.transport = link.transport;
  network.link.reset();
}

void resolve_alternatives(Scenario& scenario, const Value& root) {
  keep_later(scenario.cluster.network, root);
  RunConfig& run = scenario.run;
  keep_later(root, "run.epochs", run.epochs, "run.steps", run.steps);
  keep_later(root, "run.evaluate_every", run.evaluate_every_epochs, run.evaluate_every_steps);
  keep_later(root, "run.checkpoint_every", run.checkpoint_every_epochs, run.checkpoint_every_steps);
  keep_later_rounds(root, run);
  resolve_rounds(scenario);
  keep_later(root, "optimizer.learning_rate", scenario.optimizer.learning_rate);
  std::vector<Phase>& phases = scenario.phase;
  for (std::size_t i = 0; i < phases.size(); ++i) {
    const std::string key = "phase." + std::to_string(i);
    keep_later(root, key + ".until", phases[i].until, key + ".until_epoch", phases[i].until_epoch);
    if (auto& own = phases[i].optimizer; own && own->learning_rate)
      keep_later(root, key + ".optimizer.learning_rate", *own->learning_rate);
  }
  if (!phases.empty() && !phases.back().until && !phases.back().until_epoch)
    phases.back().until = PhaseEnd(1.0);
}

namespace {

constexpr base::Bytes kLargestMessage{std::int64_t{1} << 40};

// Adds a distribution of step times, with keys for its nominal time and its shape parameters.
template <class Spread>
void add_spread(Tagged<StepTimeConfig>& tagged, const Part<Spread>& part) {
  if constexpr (requires { Spread::kNominal; }) {
    const std::string nominal = Spread::kNominal;
    Fields<StepTimeConfig> fields;
    fields.add([](auto& step_time) -> auto& { return step_time.nominal.front(); },
               duration(Zero::kRefused),
               {.name = nominal, .doc = "the " + nominal + " of the step time", .required = true});
    fields.append(part.keys.template inside<StepTimeConfig>(
        [](StepTimeConfig& step_time) -> auto& { return std::get<Spread>(step_time.spread); }));
    tagged.option(alternative_option<StepTimeConfig>(
        {part.name, "as for `jitter`, scaled by the " + nominal, fields},
        {{base::Duration{1}}, Spread{}}, &StepTimeConfig::spread));
  }
}

Format<StepTimeConfig> distributed_step_time() {
  Tagged<StepTimeConfig> tagged("kind", "distribution of the step time, sampled per node and step");
  for_each_part<sim::Distribution>([&](const auto& part) { add_spread(tagged, part); });
  return tagged.format({});
}

Format<base::Bytes> message_size() {
  Format<base::Bytes> format = bytes();
  format.allowed += ", at most " + base::to_string(kLargestMessage);
  format.read = [allowed = format.allowed](const Value& value, const At& at, base::Bytes& out) {
    const auto* text = value.get<std::string>();
    const auto size = text ? base::parse_bytes(*text) : std::nullopt;
    if (!size || *size > kLargestMessage) return at.unexpected(value, allowed);
    out = *size;
    return true;
  };
  return format;
}

Format<StepTimeConfig> step_time() {
  const Format<std::vector<base::Duration>> fixed =
      one_or_list(duration(Zero::kRefused), "each node");
  const Format<StepTimeConfig> drawn = distributed_step_time();
  const auto read = [=](const Value& value, const At& at, StepTimeConfig& out) {
    if (value.get<Table>() != nullptr) return drawn.read(value, at, out);
    out.spread = sim::Constant{};
    return fixed.read(value, at, out.nominal);
  };
  const auto write = [=](const StepTimeConfig& step_time) {
    const bool is_fixed = std::holds_alternative<sim::Constant>(step_time.spread);
    return is_fixed ? fixed.write(step_time.nominal) : drawn.write(step_time);
  };
  const auto schema = [=] { return either_schema(fixed.schema(), drawn.schema()); };
  return {fixed.allowed + ", or " + drawn.allowed, schema, read, write, drawn.inner};
}

Format<std::string> profile(const std::vector<std::string>& names, const std::string& what) {
  const std::string allowed =
      "a " + what + " profile (" + one_of_text(names) + ") or the path of a .toml file";
  const auto read = [=](const Value& value, const At& at, std::string& out) {
    const auto* text = value.get<std::string>();
    if (text == nullptr) return at.unexpected(value, allowed);
    if (sim::is_profile_path(*text)) return path(allowed).read(value, at, out);
    if (!std::ranges::contains(names, *text))
      return at.unexpected(value, allowed, base::nearest(*text, names));
    out = *text;
    return true;
  };
  const auto schema = [=] {
    return either_schema(names_schema(names), pattern_schema(".*(/.*|\\.toml)"));
  };
  return {allowed, schema, read, [](const std::string& name) { return Value{name, {}}; }};
}

Format<DeviceChoice> device() {
  const Format<std::string> named = profile(sim::device_names(), "device");
  const Format<sim::Device> own = table(sim::Device::keys());
  const auto read = [=](const Value& value, const At& at, DeviceChoice& out) {
    const bool is_table = value.get<Table>() != nullptr;
    return is_table ? own.read(value, at, out.emplace<sim::Device>())
                    : named.read(value, at, out.emplace<std::string>());
  };
  const auto write = [=](const DeviceChoice& device) {
    const auto* name = std::get_if<std::string>(&device);
    return name != nullptr ? named.write(*name) : own.write(std::get<sim::Device>(device));
  };
  const auto schema = [=] { return either_schema(named.schema(), own.schema()); };
  Format<DeviceChoice> format{named.allowed + ", or a table with a device profile's keys", schema,
                              read, write};
  format.in_lists = true;
  return format;
}

// Long: a flat list of keys.
Format<NetworkConfig> network() {
  const std::string with_link = "from the link profile";
  std::vector<std::string> links = sim::link_names();
  links.insert(links.begin(), kDefaultLink);
  Fields<NetworkConfig> fields;
  fields
      .add(&NetworkConfig::link,
           optional(profile(links, "link"), "latency and bandwidth are given instead"),
           {.name = "link",
            .doc =
                "profile with the latency and bandwidth between two nodes; `auto`: `ethernet-10g`, "
                "but as fast as the fastest bandwidth in a fabric's matrix or file",
            .affects = Affects::kTime})
      .add(&NetworkConfig::latency, optional(duration(Zero::kAllowed), with_link),
           {.name = "latency",
            .doc = "latency α; overrides the link profile",
            .affects = Affects::kTime})
      .add(&NetworkConfig::bandwidth, optional(bandwidth(), with_link),
           {.name = "bandwidth",
            .doc = "bandwidth B; overrides the link profile",
            .affects = Affects::kTime})
      .add(&NetworkConfig::sharing,
           choice<sim::Sharing>({{"none", sim::Sharing::kNone},
                                 {"nic", sim::Sharing::kNic},
                                 {"flows", sim::Sharing::kFlows}}),
           {.name = "sharing",
            .doc = "contention model; `none`: messages don't interfere, and m bytes take α + m/B; "
                   "`nic`: a node sends one message at a time and receives one at a time; `flows`: "
                   "concurrent messages share the bandwidth of the fabric's links, which models "
                   "congestion",
            .affects = Affects::kTime})
      .add(&NetworkConfig::overhead, duration(Zero::kAllowed),
           {.name = "overhead",
            .doc = "CPU time that the sender spends on each message, one message at a time",
            .affects = Affects::kTime})
      .add(
          &NetworkConfig::host_bandwidth, optional(bandwidth(), "unlimited"),
          {.name = "host_bandwidth",
           .doc = "rate at which a sender's CPU serializes and copies its messages, one at a time, "
                  "before they leave its server",
           .affects = Affects::kTime})
      .add(
          &NetworkConfig::collective,
          choice<sim::AllReduce>({{"ring", sim::AllReduce::kRing},
                                  {"hierarchical", sim::AllReduce::kHierarchical},
                                  {"halving_doubling", sim::AllReduce::kHalvingDoubling},
                                  {"recursive_doubling", sim::AllReduce::kRecursiveDoubling},
                                  {"fastest", sim::AllReduce::kFastest},
                                  {"pipelined_ring", sim::AllReduce::kPipelinedRing},
                                  {"nccl", sim::AllReduce::kNccl},
                                  {"butterfly", sim::AllReduce::kButterfly},
                                  {"backend", sim::AllReduce::kBackend},
                                  {"gloo", sim::AllReduce::kGloo}}),
          {.name = "collective",
           .doc =
               "communication library or all-reduce algorithm; `nccl`: NCCL's rings and trees, and "
               "its costs for all other messages too; `gloo`: likewise for gloo; `ring`: the "
               "textbook ring; `butterfly`: all-to-all, as "
               "in hivemind; `hierarchical`: rings in, then between servers, or else regions; "
               "`fastest`: the fastest of all but `gloo`; `backend`, the default of scripts: "
               "`nccl` or `gloo` for these backends, and otherwise `ring`",
           .affects = Affects::kTime})
      .add(&NetworkConfig::bucket, or_auto(bytes()),
           {.name = "bucket",
            .doc = "size of the buckets that are sent during the backward pass; `auto`: for an "
                   "all-reduce of gradients, DDP's 1 MiB and then 25 MiB; 0: communication "
                   "follows the backward pass. A size also applies to gossip right after the "
                   "update, as in `dsgd`",
            .affects = Affects::kTime})
      .add(&NetworkConfig::server_bandwidth, optional(bandwidth(), "no server"),
           {.name = "server_bandwidth",
            .doc = "bandwidth of a parameter server's link in each direction, which all nodes "
                   "share. Exact averages then go through the server instead of an all-reduce",
            .affects = Affects::kTime})
      .add(&NetworkConfig::loss, table(sim::Loss::keys()),
           {.name = "loss",
            .doc = "message loss on unreliable links; collectives always retransmit"})
      .add(&NetworkConfig::fabric,
           all_parts<sim::FabricConfig>("kind", "layout of the switches and links").format({}),
           {.name = "fabric",
            .doc = "with `flows`: the physical network of switches and links between the nodes",
            .affects = Affects::kTime})
      .add(&NetworkConfig::port,
           optional(one_or_list(bandwidth(), "each host"), "from the link profile, or else B"),
           {.name = "port",
            .doc =
                "with `flows` or a server: total bandwidth of a node's concurrent messages in each "
                "direction; a single message is limited to B",
            .affects = Affects::kTime})
      .add(
          &NetworkConfig::upload,
          optional(one_or_list(bandwidth(), "each host"), "equal to `port`"),
          {.name = "upload",
           .doc =
               "total bandwidth at which a host sends, if it is below `port`; without a server, it "
               "makes `flows` the default of `sharing`",
           .affects = Affects::kTime})
      .add(&NetworkConfig::links, list_of(table(sim::LinkChange::keys())),
           {.name = "links",
            .doc = "with `flows`: changes of links, each with a new `latency` or `bandwidth` and a "
                   "`link`: a name as in `consim explain`, `all`, `between_switches` or "
                   "`in_servers`",
            .affects = Affects::kTime})
      .add(
          &NetworkConfig::tcp, table(sim::TcpConfig::keys()),
          {.name = "tcp",
           .doc = "the costs of TCP, which `nccl`, `gloo` and `backend` pay on a link that carries "
                  "it: headers, slow start and the `window`",
           .affects = Affects::kTime})
      .add(
          &NetworkConfig::window, or_auto(bytes()),
          {.name = "window",
           .doc = "maximum unacknowledged bytes of a connection, which limits its rate to window / "
                  "(2α); 0: unlimited; `auto`: with `tcp`, the 3.1 MB that Linux's default send "
                  "buffer allows",
           .affects = Affects::kTime})
      .add(&NetworkConfig::hosts, list_of(integer<int>(0, kMaxFlowNodes - 1)),
           {.name = "hosts",
            .doc = "with `flows`: index of each node's host (an endpoint of the fabric), from 0; "
                   "messages "
                   "between nodes on the same host take no time",
            .default_text = "node i is host i",
            .affects = Affects::kTime})
      .add(&NetworkConfig::servers, optional(table(sim::Servers::keys()), "each node is a host"),
           {.name = "servers",
            .doc = "puts consecutive nodes into servers, which are the hosts of the fabric; it "
                   "makes `flows` the default of `sharing`",
            .affects = Affects::kTime})
      .add(&NetworkConfig::nccl, optional(table(sim::NcclRates::keys()), with_link),
           {.name = "nccl",
            .doc = "performance of `nccl`, `pipelined_ring` and a script's NCCL collectives, if it "
                   "differs from that of single messages. Overriding a profile's `latency` or "
                   "`bandwidth` also discards its values for this key",
            .affects = Affects::kTime})
      .add(&NetworkConfig::transport, optional(table(sim::NcclTransport::keys()), with_link),
           {.name = "transport",
            .doc = "how NCCL moves data over the link, for `collective = \"nccl\"` and scripts",
            .affects = Affects::kTime})
      .check([](NetworkConfig& network, const Given& given) {
        const bool needs_flows = network.servers || (network.upload && !network.server_bandwidth) ||
                                 std::holds_alternative<sim::StoreFabric>(network.fabric);
        if (needs_flows && !given.has("sharing")) network.sharing = sim::Sharing::kFlows;
        return true;
      });
  return table(fields, {.section = true});
}

Fields<ClusterConfig> client_keys() {
  return Fields<ClusterConfig>()
      .add(&ClusterConfig::clients,
           optional(integer<int>(1, topologies::kMaxNodes), "one per node"),
           {.name = "clients",
            .doc =
                "total number of clients for client sampling (partial participation) in federated "
                "learning. Each client has its own data shard. After each periodic exchange of the "
                "algorithm, one client per node is sampled and receives the model",
            .affects = Affects::kTraining})
      .add(&ClusterConfig::participants,
           list_of(list_of(integer<int>(0, topologies::kMaxNodes - 1))),
           {.name = "participants",
            .doc = "the clients of each round, instead of sampled ones: for each round, a list "
                   "with the client of each node; it is repeated if the run has more rounds",
            .default_text = "sampled uniformly",
            .affects = Affects::kTraining})
      .add(&ClusterConfig::client_speeds,
           optional(sim::ClientSpeedsConfig::format(), "speeds belong to the nodes"),
           {.name = "client_speeds",
            .doc = "step times and links that belong to the clients, and follow them from node to "
                   "node"})
      .add(&ClusterConfig::client_state, sim::PrivateState::format(),
           {.name = "client_state",
            .doc = "the part of the model that belongs to each client, as in FedBN or FedPer; with "
                   "client sampling, it follows the client from node to node",
            .affects = Affects::kTraining});
}

}  // namespace

// Long: a flat list of keys.
Format<ClusterConfig> cluster_format() {
  Fields<ClusterConfig> fields;
  fields
      .add(&ClusterConfig::device, one_or_list(device(), "each node"),
           {.name = "device",
            .doc = "the simulated GPU or CPU of each node",
            .affects = Affects::kTime})
      .add(&ClusterConfig::precision,
           choice<std::optional<sim::Precision>>({{"auto", std::nullopt},
                                                  {"float32", sim::Precision::kFloat32},
                                                  {"tf32", sim::Precision::kTf32},
                                                  {"mixed", sim::Precision::kMixed}}),
           {.name = "precision",
            .doc = "precision in which the simulated device runs float32 matrix products; `mixed`: "
                   "mixed precision (AMP) with 16 bits, which also halves memory traffic; `auto`: "
                   "that of `workload.precision`, with TF32 for convolutions and recurrent layers "
                   "as in PyTorch, if the device supports them. Affects only simulated time",
            .affects = Affects::kTime})
      .add(&ClusterConfig::step_time, optional(step_time(), "modeled from counted work and device"),
           {.name = "step_time",
            .doc = "compute time of a local step; overrides the modeled time",
            .affects = Affects::kTime})
      .add(&ClusterConfig::message_size, optional(message_size(), "all parameters"),
           {.name = "message_size",
            .doc = "size of a message with all parameters; a script's messages grow by the ratio "
                   "of this size to that of its parameters",
            .affects = Affects::kTime})
      .add(&ClusterConfig::jitter,
           all_parts<sim::Distribution>("kind",
                                        "distribution of the factor, sampled per node and step")
               .format({}),
           {.name = "jitter",
            .doc = "random factor that multiplies each compute time",
            .affects = Affects::kRandomTime})
      .add(&ClusterConfig::stragglers,
           all_parts<sim::Stragglers>("kind", "how the stragglers are selected").format({}),
           {.name = "stragglers",
            .doc = "stragglers: nodes that compute more slowly than their device allows. With more "
                   "`clients` than nodes, clients are stragglers instead",
            .affects = Affects::kRandomTime})
      .add(&ClusterConfig::outages,
           all_parts<sim::OutageConfig>("kind", "when nodes are offline").format({}),
           {.name = "outages",
            .doc = "temporary node failures: an offline node neither computes nor responds, and "
                   "later resumes where it stopped"})
      .add(&ClusterConfig::members,
           all_parts<sim::MemberConfig>("kind", "when nodes join and leave").format({}),
           {.name = "members",
            .doc = "churn (dynamic membership): nodes that join late or leave permanently"})
      .add(&ClusterConfig::attackers,
           all_parts<sim::Attack>("kind", "the Byzantine attack").format({}),
           {.name = "attackers",
            .doc = "Byzantine nodes, which send corrupted messages or train on poisoned labels; "
                   "losses, consensus distances and evaluations cover only the honest nodes. With "
                   "more `clients` than nodes, clients are Byzantine instead, and metrics cover "
                   "all nodes",
            .affects = Affects::kTraining})
      .append(client_keys())
      .add(&ClusterConfig::network, network(),
           {.name = "network",
            .doc = "the simulated network: latency, bandwidth, contention and message loss"});
  return table(fields, {.section = true});
}

}  // namespace consim::scenarios
