// A Scenario describes a run completely: plain values, validated, every default filled in. It
// executes nothing.
//
// Every member is a key of the scenario file with the same name; docs/scenario.md lists keys,
// ranges and defaults, and is made from the same description that reads the file. A scenario that
// `load_scenario` returned has no contradictions; one built by hand should pass through
// `parse_scenario(to_toml(s), …)` if that matters.
//
//   Scenario s = load_scenario("ring-32.toml");
//   nodes(s.topology);                                    // 32
//   s.algorithm.gossip_rounds;                            // 1
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "base/quantity.h"
#include "base/time.h"
#include "models/dataset.h"
#include "models/loss.h"
#include "models/network.h"
#include "models/network_learner.h"
#include "models/partition.h"
#include "models/quadratic.h"
#include "sim/algorithms/control.h"
#include "sim/algorithms/list.h"
#include "sim/cluster/collective.h"
#include "sim/cluster/distribution.h"
#include "sim/cluster/disturbances.h"
#include "sim/cluster/fabric_kinds.h"
#include "sim/cluster/network.h"
#include "sim/cluster/profiles.h"
#include "sim/learning/attacks.h"
#include "sim/learning/optimizer.h"
#include "sim/learning/plan.h"
#include "topologies/spec.h"

namespace consim::scenarios {

// The [cluster] table: what the simulated machines and links are, that is, what computing and
// sending cost.
//
// A compute time is the modelled (or given) time of a step, times a straggler's factor, times a
// random factor drawn for each (node, step).

/// Times of a local step that are given, not modelled: the nominal one of all nodes (size 1) or of
/// each (size n), and how draws spread around it. With a spread there is one nominal time, which is
/// the spread's median, mean or minimum.
struct StepTimeConfig {
  std::vector<base::Duration> nominal;
  sim::Distribution spread = sim::Constant{};
  bool operator==(const StepTimeConfig&) const = default;
};

/// A profile of the program by its name, or one of the user's own. The path of a profile's file
/// stands only until the scenario is resolved: then its figures do, so a stored scenario needs no
/// other file.
using DeviceChoice = std::variant<std::string, sim::Device>;

/// With Sharing::kFlows: routes take 8 bytes for each pair of nodes.
inline constexpr int kMostFlowingNodes = 8192;

inline constexpr const char* kDefaultLink = "ethernet-10g";

/// Either a profile or both figures; a profile's file is resolved to its figures.
struct NetworkConfig {
  std::optional<std::string> link = kDefaultLink;  ///< a profile's name
  std::optional<base::Duration> latency;           ///< alpha
  std::optional<base::Bandwidth> bandwidth;        ///< B
  sim::Sharing sharing = sim::Sharing::kNic;
  base::Duration overhead{};                          ///< host time of the sender, a message
  sim::AllReduce collective = sim::AllReduce::kRing;  ///< of all exact averages
  base::Bytes bucket = {};  ///< of gradients that are averaged while nodes compute; 0: afterwards
  sim::Loss loss = {};
  // With Sharing::kFlows:
  sim::FabricConfig fabric = sim::StarFabric{};
  /// Of all messages of a host at once, one for all hosts or one for each; else the link's.
  std::optional<std::vector<base::Bandwidth>> port = {};
  base::Bytes window{};         ///< 0: none
  std::vector<int> hosts = {};  ///< of the fabric, by node; empty: node i on host i
  bool operator==(const NetworkConfig&) const = default;
};

/// Of the fabric. Requires nodes >= 1.
inline int host_count(const NetworkConfig& network, int nodes) {
  if (const auto* direct = std::get_if<sim::DirectFabric>(&network.fabric))
    return topologies::nodes(direct->graph);
  return network.hosts.empty() ? nodes : std::ranges::max(network.hosts) + 1;
}

/// Nodes in each server, or at each lower switch; 1 without these, or if the last one isn't full.
inline int server_size(const NetworkConfig& network, int nodes) {
  if (network.sharing != sim::Sharing::kFlows || !network.hosts.empty()) return 1;
  const int size = std::min(nodes, sim::hosts_together(network.fabric));
  return nodes % size == 0 ? size : 1;
}

struct ClusterConfig {
  std::vector<DeviceChoice> device = {"v100-sxm2-16gb"};  ///< one for all nodes or one for each
  sim::Precision precision = sim::Precision::kFloat32;
  std::optional<StepTimeConfig>
      step_time;  ///< not given: modelled from the counted work and the device
  std::optional<base::Bytes> message_size;  ///< not given: number of parameters times their size
  sim::Distribution jitter = sim::Constant{};
  sim::Stragglers stragglers = sim::NoStragglers{};
  sim::OutageConfig outages = sim::NoOutages{};
  sim::MemberConfig members = sim::AllMembers{};
  sim::Attack attackers = sim::NoAttack{};
  std::optional<int> clients;  ///< that take turns on the nodes; not given: each node is one
  NetworkConfig network;
  bool operator==(const ClusterConfig&) const = default;
};

// The [workload] table: what is trained, on which data.

struct NetworkWorkload {
  models::DatasetConfig dataset;
  models::NetworkConfig model = models::Resnet{};
  std::optional<models::Loss> loss = {};  ///< not given: what the data's targets ask for
  std::optional<models::StartFrom> start_from = {};
  std::int64_t batch_size = 32;  ///< samples a node and step
  models::Precision precision = models::Precision::kFloat32;
  models::Dealing partition = {};
  std::int64_t validation_samples = 0;  ///< held out, and evaluated in place of the test samples
  bool augment = false;  ///< training pictures are cropped at random (padding 4) and mirrored
  bool operator==(const NetworkWorkload&) const = default;
};

using WorkloadConfig = std::variant<models::QuadraticConfig, NetworkWorkload>;

/// Training samples that aren't held out; nothing where only the data's files tell.
std::optional<std::int64_t> train_samples(const NetworkWorkload& workload);

/// Local steps of an epoch, ⌊⌊samples/nodes⌋/batch⌋; nothing where only the data's files tell.
std::optional<std::int64_t> steps_per_epoch(const WorkloadConfig& workload, int nodes);

// The [optimizer], [algorithm] and [run] tables: how the nodes train, agree and for how long.

/// In PyTorch's conventions.
struct OptimizerConfig {
  sim::Optimizer rule = {};  ///< which one, with its own keys
  double clip_norm = 0;      ///< > 0: the greatest norm of a node's gradient
  bool decay_norms_and_biases = true;
  bool foreach = true;  ///< update all parameters together, in simulated time
  sim::LearningRate learning_rate = {};
  bool operator==(const OptimizerConfig&) const = default;
};

/// Where nodes gossip, they do so `gossip_rounds` times in a step, or more often if control asks
/// for it. Where they only average exactly, slow nodes needn't hold up the others.
struct AlgorithmConfig {
  sim::RuleConfig rule = sim::Dsgd::Config{};
  std::uint32_t gossip_rounds = 1;
  sim::Control control = {};
  sim::MixingScale mixing_scale = {};
  double quorum = 1;          ///< fraction of the nodes that an average waits for
  base::Duration grace = {};  ///< how long it then waits for the others
  bool operator==(const AlgorithmConfig&) const = default;
};

/// The longest run in steps: a draw of the random streams is addressed by a 32-bit step.
inline constexpr std::int64_t kMaxSteps = 4294967295;

/// When noise, smoothness and critical distance are estimated: kControl: in phases with a target.
enum class Estimates : std::uint8_t { kNever, kControl, kAlways };

/// The batch-norm statistics with which the averaged model is evaluated.
enum class BatchNormStatistics : std::uint8_t {
  kAverage,    ///< the mean of the nodes' running ones
  kRecompute,  ///< its own, of the training samples that are evaluated
};

/// A text file may have any length. Its evaluations don't.
inline constexpr std::int64_t kTextsEvaluated = 10'000;

/// Exactly one of epochs and steps.
struct RunConfig {
  std::optional<std::int64_t> epochs = 1;
  std::optional<std::int64_t> steps;
  std::int64_t evaluate_every_epochs = 1;        ///< 0: only at the end, which is always evaluated
  std::int64_t record_every_steps = 1;           ///< rows of /steps
  std::int64_t checkpoint_every_epochs = 0;      ///< 0: by the host's time alone
  std::int64_t train_samples_evaluated = 10000;  ///< training samples in an evaluation, at most
  /// Test samples in an evaluation, at most; not given: all of them, or kTextsEvaluated texts.
  std::optional<std::int64_t> test_samples_evaluated;
  BatchNormStatistics batch_norm_statistics = BatchNormStatistics::kAverage;
  /// When each node's own model is evaluated; the averaged one always is.
  sim::LocalModels evaluate_local_models = sim::LocalModels::kEnd;
  bool evaluate_before_mixing = false;  ///< the nodes' own models, in these evaluations
  std::int64_t local_samples = 1000;    ///< test samples for that, at most: the first ones
  std::int64_t gradient_samples = 0;    ///< training samples for the averaged model's gradient
  bool sharpness = false;               ///< measure its Hessian on these samples too
  std::int64_t translations = 1000;     ///< test sentences that the averaged model translates
  Estimates estimates = Estimates::kControl;
  bool timing_only = false;  ///< simulate time with no learning
  sim::StopWhen stop_when = {};
  /// The number of the phase that the run ends with; all that counts in epochs or fractions of the
  /// run goes by the whole of it.
  std::optional<std::int64_t> end_after_phase;
  /// Not given: it follows from the model and the training batch (run/machine.cpp).
  std::optional<std::int64_t> evaluation_batch_size = {};
  bool operator==(const RunConfig&) const = default;
};

// The [[phase]] tables: parts of training, one after the other, that change what the rest of the
// scenario says.

/// The step with which the number-th decay of the scenario's learning rate takes effect.
struct LearningRateDecay {
  int number = 1;  ///< from 1, of optimizer.learning_rate.decay_at
  bool operator==(const LearningRateDecay&) const = default;
};

using PhaseEnd = std::variant<double, LearningRateDecay>;  ///< a fraction in (0, 1] of the steps

/// What of the optimizer a phase changes; the momentum that has gathered is carried over.
struct PhaseOptimizer {
  std::optional<double> momentum;
  std::optional<bool> nesterov;
  std::optional<double> weight_decay;
  double learning_rate_factor = 1;                 ///< > 0, on the learning rate
  std::optional<sim::LearningRate> learning_rate;  ///< of the run's epochs and fractions
  bool operator==(const PhaseOptimizer&) const = default;
};

/// Up to its end: a fraction of training, a decay of the learning rate or an epoch; exactly one of
/// `until` and `until_epoch`. What isn't given is as in the scenario.
struct Phase {
  std::optional<PhaseEnd> until;
  std::optional<std::int64_t> until_epoch;  ///< epochs that are over then
  std::optional<AlgorithmConfig> algorithm;
  std::optional<PhaseOptimizer> optimizer;
  std::optional<topologies::TopologySpec> topology;  ///< of the same number of nodes
  bool operator==(const Phase&) const = default;
};

/// The scenario's optimizer as the phase changes it, but for `learning_rate_factor`.
OptimizerConfig optimizer_of(const Phase& phase, const OptimizerConfig& scenario);

/// Where an end lies as a fraction of the run; nothing for a decay that there isn't.
std::optional<double> fraction_of(const PhaseEnd& end, const sim::LearningRate& rate);

/// Trained models that the result file has.
enum class StoredModels : std::uint8_t {
  kNone,
  kAveraged,
  kAll,  ///< the averaged one and each node's own
};

struct OutputConfig {
  std::optional<std::string> path;  ///< absolute; not given: NAME.h5 in the working directory
  StoredModels models = StoredModels::kNone;
  bool trace = false;                           ///< what each node does and when
  std::vector<topologies::Edge> messages = {};  ///< what is received over them is stored
  std::optional<std::string> tensorboard;       ///< folder, absolute; not given: none
  bool operator==(const OutputConfig&) const = default;
};

struct Scenario {
  int schema = 1;  ///< version of the file format
  std::string name = "scenario";
  std::uint64_t seed = 1;
  topologies::TopologySpec topology;
  ClusterConfig cluster;
  WorkloadConfig workload;
  OptimizerConfig optimizer;
  AlgorithmConfig algorithm;
  std::vector<Phase> phase;  ///< by their ends, the last of which is the run's; none: one phase
  RunConfig run;
  OutputConfig output;
  bool operator==(const Scenario&) const = default;
};

/// Shards of the data: one for each client, or for each node.
inline int clients(const Scenario& scenario) {
  return scenario.cluster.clients.value_or(topologies::nodes(scenario.topology));
}

// The phases of a scenario, what each is run with (its own settings or the scenario's), and what
// they have in common. A scenario without [[phase]] has one phase, 0.
//
//   for (std::size_t i = 0; i < phases_run(scenario); ++i)
//     if (!control_of(scenario, i).none()) fmt::print("{}.control\n", algorithm_key(scenario, i));
//   prefix_text(1, a) == prefix_text(1, b)    // the same runs till phase 1 begins

/// The number of phases up to the one that the run ends with.
std::size_t phases_run(const Scenario& scenario);

const AlgorithmConfig& algorithm_of(const Scenario& scenario, std::size_t phase);
/// The key that says it: "phase.0.algorithm", or "algorithm".
std::string algorithm_key(const Scenario& scenario, std::size_t phase);

const sim::Control& control_of(const Scenario& scenario, std::size_t phase);
/// Whether a phase that is run has a budget of rounds.
bool has_budget(const Scenario& scenario);

/// Whether evaluations compute new batch-norm statistics: the scenario says so, or an algorithm
/// that is run needs them.
bool recomputes_statistics(const Scenario& scenario);

/// Of all phases, the optimizer whose step takes the most work: it is charged in every step.
sim::Optimizer costliest_optimizer(const Scenario& scenario);

/// What a run does before its phase of number `phase`: the phases before it, and everything outside
/// of phases but for how the run is called and with which later phase it ends. Requires 0 < phase ≤
/// number of phases that are run.
Scenario part_before(std::size_t phase, const Scenario& scenario);
/// A text of part_before() and of what else depends on later phases: the work of the costliest
/// optimizer, batch-norm statistics, and how long an algorithm goes on that counts its steps. Two
/// runs are the same up to that phase if their texts are equal.
std::string prefix_text(std::size_t phase, const Scenario& scenario);

}  // namespace consim::scenarios
