// Resolves the phases of a run: their step ranges, topologies and algorithms.
//
//   const auto topologies = make_topologies(scenario);
//   const auto phases = make_phases(scenario, topologies, {cluster, length, "a.h5"});
//   sim::Agreement by = agreement(phases[0], rate, seed);
//
// A phase ends after a fraction of the run's steps (step_at in
// sim/learning/schedules/learning_rate.h), at a learning-rate decay, or after an epoch. A scenario
// without [[phase]] has a single phase.
#pragma once

#include <cstdint>
#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/note.h"
#include "scenarios/config/scenario.h"
#include "sim/algorithms/exchange_plan.h"
#include "sim/cluster/cluster.h"
#include "sim/learning/schedules/plan.h"
#include "topologies/spec.h"

namespace consim::run {

using SharedTopology = std::shared_ptr<const topologies::Topology>;

/// Returns the topology of each phase; phases without their own share the scenario's. Throws
/// InputError with the key if a mixing matrix is unreadable or invalid, or if the nodes can't fit
/// in the memory budget.
std::vector<SharedTopology> make_topologies(const scenarios::Scenario& scenario);

/// A resolved phase, which covers the logical steps from `start` to the start of the next phase.
struct PhaseParts {
  std::int64_t start = 0;
  SharedTopology topology = {};
  scenarios::AlgorithmConfig algorithm = {};
  std::optional<double> target = {};  ///< target consensus distance, if it is constant
  /// Topologies::smallest_move() of W, for the Θ estimator.
  std::optional<double> smallest_move = {};
  std::optional<std::uint32_t> rounds = {};              ///< gossip rounds that its budget allows
  sim::Gradients gradients = sim::Gradients::kRecorded;  ///< gradient statistics to measure
  bool is_attacked = false;  ///< whether there are Byzantine nodes or clients
  /// Replaces the decisions of consensus control (sim::ConsensusControl::recorded).
  std::function<std::uint32_t(std::uint32_t step)> recorded_rounds = {};
};

/// The inputs of make_phases() other than the scenario and its topologies.
struct PhaseSetting {
  const sim::Cluster& cluster;
  sim::RunLength length;
  /// The result file, next to which the pilots are stored (scenarios/loading/control_references.h).
  /// Without it, no reference run is read, and phases that need one get no target.
  const std::optional<std::filesystem::path>& output;
};

/// Resolves all phases. Phases after the end of the run get no reference-based target,
/// `smallest_move` or `rounds`. Throws InputError if a phase has no steps, if the last phase
/// doesn't end with the run, if a reference is invalid (reference_run.h), and for everything that
/// check_gossip() and check_budgets() reject.
std::vector<PhaseParts> make_phases(const scenarios::Scenario& scenario,
                                    const std::vector<SharedTopology>& topologies,
                                    const PhaseSetting& setting);

/// Returns whether the algorithm of any phase that is run communicates over the topology's edges.
bool uses_graph(const scenarios::Scenario& scenario);

/// Throws InputError if a topology can't be built, or if an algorithm is incompatible with its
/// topology or the cluster. Needs no data, reference runs or step count. Returns gossip_note().
base::Note check_gossip(const scenarios::Scenario& scenario);
/// Returns a warning, prefixed with the topology's key, if gossip won't converge to the average,
/// and an empty note otherwise. Its key tells which checks of the matrices have failed.
base::Note gossip_note(const scenarios::Scenario& scenario,
                       const std::vector<SharedTopology>& topologies);
/// Returns the gossip rounds per step of each phase that is run and has a budget: ⌊budget / cost of
/// a round⌋, at most 1,000,000. Throws InputError if a budget doesn't cover gossip_rounds. A round
/// takes sim::round_seconds, assuming identical nodes that start together, and a node sends
/// (number of directed edges)/n messages on average. Costs of a time-varying topology are averaged
/// over its period. An aperiodic one is represented by its first round, or by its first 1000 rounds
/// if their traffic varies.
std::vector<std::optional<std::uint32_t>> check_budgets(
    const scenarios::Scenario& scenario, const std::vector<SharedTopology>& topologies,
    const sim::Cluster& cluster);

/// Returns how the phase averages: exactly, with fixed gossip rounds, or with consensus control.
/// `rate` is the run's learning rate schedule, and `seed` seeds the sketch estimator.
sim::Agreement agreement(const PhaseParts& phase, const sim::LearningRate& rate,
                         std::uint64_t seed);
/// Returns the decay of the moving averages of gradient noise, smoothness and critical distance.
double decay_of_estimates(const PhaseParts& phase);

/// Mean number of variables that a node sends per step.
struct VariablesSent {
  double gossip = 0;  ///< to each neighbor, per round
  double exact = 0;   ///< to all-reduces
};
VariablesSent variables_sent(const PhaseParts& phase);
/// Returns the maximum number of gossip rounds in a step.
std::uint32_t most_rounds(const PhaseParts& phase);
/// Returns false if the phase uses only exact averages, because of its algorithm or a target of 0.
bool gossips(const PhaseParts& phase);

/// Returns whether the phase may use an all-reduce.
bool may_all_reduce(const PhaseParts& phase);

/// Repeats the checks that depend on the exchanges of phase `i`, whose rule has just got its
/// sim::Schedule, and updates the rounds that its budget covers. Throws InputError.
void check_schedule(scenarios::Scenario scenario, std::size_t i, const sim::Cluster& cluster,
                    PhaseParts& phase);

}  // namespace consim::run
