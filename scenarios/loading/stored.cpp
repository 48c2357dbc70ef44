#include "scenarios/loading/stored.h"

#include <fmt/format.h>

#include <algorithm>
#include <variant>

#include "base/description/document.h"
#include "base/errors.h"
#include "scenarios/loading/renames.h"
#include "scenarios/schema/scenario_schema.h"

namespace consim::scenarios {

using namespace description;

namespace {

// The numerics version of 0.2.0, the last release with the defaults below.
constexpr std::int64_t kFormerNumerics = 16;
// The first numerics version with `cluster.network.transport` and the collective "backend".
constexpr std::int64_t kNumericsWithTransport = 13;

// The table of former defaults. Each row(key, member, former value) names a key that is always
// stored today, so a stored scenario that lacks it is older than the key or left it unset.
template <class Row>
class FormerDefaults {
 public:
  explicit FormerDefaults(Row row) : row_(row) {}

  void of(Scenario& scenario) const {
    ClusterConfig& cluster = scenario.cluster;
    row_("cluster.precision", cluster.precision, sim::Precision::kFloat32);
    if (cluster.network.link == kDefaultLink) of_default_link(cluster.network);
    row_("cluster.network.tcp.enabled", cluster.network.tcp.enabled, false);
    row_("cluster.network.window", cluster.network.window, base::Bytes{});
    of("topology", scenario.topology);
    if (scenario.script) return;
    row_("cluster.network.collective", cluster.network.collective, sim::AllReduce::kRing);
    row_("cluster.network.bucket", cluster.network.bucket, base::Bytes{});
    if (clients(scenario) > nodes(scenario.topology))
      row_("cluster.client_state.owner", cluster.client_state.owner,
           sim::PrivateState::Owner::kNode);
    if (auto* workload = std::get_if<NetworkWorkload>(&scenario.workload))
      row_("workload.batch_size", workload->batch_size, 32);  // today a DataLoader's
    row_("optimizer.clip_after_average", scenario.optimizer.clip_after_average, false);
    if (auto* muon = std::get_if<sim::Muon>(&scenario.optimizer.rule))
      row_("optimizer.adamw_for", muon->adamw_for, std::vector<std::string>());
    of("algorithm", scenario.algorithm);
    for (std::size_t i = 0; i < scenario.phase.size(); ++i) {
      Phase& phase = scenario.phase[i];
      if (phase.algorithm) of(fmt::format("phase.{}.algorithm", i), *phase.algorithm);
      if (phase.topology) of(fmt::format("phase.{}.topology", i), *phase.topology);
    }
  }

 private:
  // A given latency replaced the link by its bandwidth.
  void of_default_link(NetworkConfig& network) const {
    constexpr const char* kLink = "ethernet-10g";
    row_("cluster.network.link", network.link,
         network.latency ? std::nullopt : std::optional<std::string>(kLink));
    if (!network.link)
      row_("cluster.network.bandwidth", network.bandwidth, sim::load_link(kLink).bandwidth);
  }

  void of(const std::string& table, topologies::TopologySpec& topology) const {
    std::visit(
        [&](auto& family) {
          if constexpr (requires { family.seed; })
            row_(table + ".seed", family.seed, topologies::kDefaultSeed);
        },
        topology.family);
  }

  void of(const std::string& table, AlgorithmConfig& algorithm) const {
    using namespace sim;
    const auto row = [&](const char* key, auto& member, const auto& former) {
      row_(table + "." + key, member, former);
    };
    const auto of_round = [&](auto& round) {
      row("weights", round.weights, ClientWeights::kUniform);
      row("optimizer_state", round.optimizer_state, OptimizerState::kNode);
      row("average_buffers", round.average_buffers, false);
    };
    RuleConfig& rule = algorithm.rule;
    if (auto* own = std::get_if<FedAvg::Config>(&rule))
      of_round(*own);
    else if (has_rounds(rule))
      of_round(algorithm.round);
    if (auto* own = std::get_if<Centralized::Config>(&rule))
      row("average", own->average, Centralized::Average::kParameters);
    if (auto* own = std::get_if<SparseLoCo::Config>(&rule))
      row("average_over", own->average_over, AverageOver::kNodes);
    if (auto* own = std::get_if<RelaySgd::Config>(&rule))
      row("normalization", own->normalization, RelaySgd::Normalization::kReceived);
    if (auto* own = std::get_if<Shatter::Config>(&rule)) {
      row("random_fragments", own->random_fragments, false);
      row("virtual_nodes", own->virtual_nodes, false);
    }
    if (auto* own = std::get_if<DivShare::Config>(&rule)) {
      row("copies", own->copies, 1);
      row("random_fragments", own->random_fragments, false);
      row("drop_stale", own->drop_stale, false);
    }
    if (auto* own = std::get_if<DecoupledDiLoCo::Config>(&rule)) {
      row("radial_average", own->radial_average, false);
      row("plain_average_for", own->plain_average_for, std::vector<std::string>());
    }
  }

  Row row_;
};

// Gives the former default to each key for which `applies` holds.
void set_former_defaults(Scenario& scenario, const auto& applies) {
  FormerDefaults([&](const std::string& key, auto& member, const auto& former) {
    if (applies(key)) member = former;
  }).of(scenario);
}

}  // namespace

Scenario stored_scenario(std::string_view text, const std::string& file, const StoredPaths& paths) {
  Report report({file});
  Value root = parse_document(text, file);
  apply_renames(root);
  Reading reading{report, {}, &paths};
  Scenario scenario;
  scenario_format().read(root, {reading, ""}, scenario);
  report.throw_if_any();
  resolve_alternatives(scenario, root);
  set_former_defaults(scenario, [&](const std::string& key) { return !find_value(root, key); });
  scenario.name = current_name(scenario.name, scenario);
  return scenario;
}

bool needs_migration(std::string_view text, Scenario stored) {
  Value root = parse_document(text, "");
  if (apply_renames(root)) return true;
  bool lacks = false;
  set_former_defaults(stored,
                      [&](const std::string& key) { return lacks |= !find_value(root, key); });
  return lacks;
}

Scenario with_former_defaults(Scenario scenario, std::int64_t numerics_version) {
  if (numerics_version <= kFormerNumerics)
    set_former_defaults(scenario,
                        [&](const std::string& key) { return !scenario.given.contains(key); });
  return scenario;
}

// A user who removes a key that a run of this version was given has changed the experiment.
Scenario with_former_defaults(const Scenario& scenario, const Scenario& stored,
                              std::int64_t numerics_version) {
  if (numerics_version > kFormerNumerics) return scenario;
  Scenario resumed = scenario;
  const std::vector<Difference> others =
      differences(stored, with_former_defaults(scenario, numerics_version));
  set_former_defaults(resumed, [&](const std::string& key) {
    return !scenario.given.contains(key) && std::ranges::count(others, key, &Difference::key) == 0;
  });
  // Studies and comparisons had defaults of their own.
  if (!scenario.given.contains("cluster.network.collective") &&
      stored.cluster.network.collective == sim::AllReduce::kFastest)
    resumed.cluster.network.collective = sim::AllReduce::kFastest;
  if (!scenario.given.contains("optimizer.clip_after_average") &&
      stored.optimizer.clip_after_average == true)
    resumed.optimizer.clip_after_average = true;
  return resumed;
}

void adopt_current(Scenario& stored, const Scenario& current, std::int64_t numerics_version) {
  if (stored.name == current_name(current.name, current)) stored.name = current.name;
  // Earlier versions stored "ring" if a script named no all-reduce, and no transport for a link
  // whose rates were overridden.
  NetworkConfig& network = stored.cluster.network;
  if (numerics_version >= kNumericsWithTransport || network.transport) return;
  network.transport = current.cluster.network.transport;
  if (current.cluster.network.collective == sim::AllReduce::kBackend &&
      network.collective == sim::AllReduce::kRing)
    network.collective = sim::AllReduce::kBackend;
}

std::vector<std::string> paths_in(const Scenario& scenario) {
  std::vector<std::string> paths;
  stored_scenario(to_toml(scenario), scenario.name,
                  {.locate = [&](const std::string& path) { return paths.emplace_back(path); }});
  return paths;
}

std::vector<std::string> libraries_in(const Scenario& scenario) {
  std::vector<std::string> files;
  const auto add = [&](const AlgorithmConfig& algorithm) {
    const auto* rule = std::get_if<sim::FromLibrary::Config>(&algorithm.rule);
    if (rule != nullptr && std::ranges::count(files, rule->file) == 0) files.push_back(rule->file);
  };
  add(scenario.algorithm);
  for (const Phase& phase : scenario.phase)
    if (phase.algorithm) add(*phase.algorithm);
  return files;
}

std::vector<std::string> code_in(const Scenario& scenario) {
  std::vector<std::string> code;
  for (const std::string& file : libraries_in(scenario)) code.push_back("the library " + file);
  if (const auto& script = scenario.script; script && !script->function)
    code.push_back((script->path ? "the script " : "the Python module ") + script->name());
  if (const auto* workload = std::get_if<NetworkWorkload>(&scenario.workload))
    if (const auto* model = std::get_if<models::TorchScript>(&workload->model))
      code.push_back("the TorchScript model " + model->file);
  return code;
}

void read_profile_files(Scenario& scenario) {
  base::AllProblems ignored;  // a comparison then shows the path as a difference
  ignored.of([&] { resolve_profiles(scenario.cluster); });
}

}  // namespace consim::scenarios
