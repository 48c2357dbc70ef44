#include "run/method_notes.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cmath>
#include <optional>
#include <utility>
#include <variant>

#include "base/errors.h"
#include "run/unused_keys.h"
#include "scenarios/lock_step_obstacle.h"
#include "sim/algorithms/list.h"

namespace consim::run {

using namespace scenarios;
namespace {

bool is_gradient_all_reduce(const PhaseParts& phase) {
  const auto* config = std::get_if<sim::Centralized::Config>(&phase.algorithm.rule);
  return config != nullptr && config->average == sim::Centralized::Average::kGradients;
}

// Returns the key `average_over`, or null if the algorithm has none.
const std::optional<sim::AverageOver>* average_over(const PhaseParts& phase) {
  if (const auto* demo = std::get_if<sim::Demo::Config>(&phase.algorithm.rule))
    return &demo->average_over;
  const auto* sparse = std::get_if<sim::SparseLoCo::Config>(&phase.algorithm.rule);
  return sparse != nullptr ? &sparse->average_over : nullptr;
}

bool has_auto_z(const Scenario& scenario) {
  const auto* alie = std::get_if<sim::ALittle>(&scenario.cluster.attackers);
  return alie != nullptr && alie->deviations == sim::ALittle::kAuto;
}

int byzantine_count(const Scenario& scenario) {
  return static_cast<int>(
      sim::attackers(scenario.cluster.attackers, clients(scenario), scenario.seed).size());
}

double auto_z(const Scenario& scenario) {
  return sim::alie_z(clients(scenario), byzantine_count(scenario));
}

bool is_omniscient(const Scenario& scenario) {
  return sim::needs_others(scenario.cluster.attackers) && byzantine_count(scenario) > 0;
}

[[noreturn]] void reject_method(std::string key, std::string what, std::string allowed) {
  throw base::InputError(
      base::Problem{.key = std::move(key), .what = std::move(what), .allowed = std::move(allowed)});
}

void require_valid_groups(const PhaseParts& phase, const std::string& table) {
  const AlgorithmConfig& algorithm = phase.algorithm;
  const auto* local = std::get_if<sim::LocalSgd::Config>(&algorithm.rule);
  if (local == nullptr || !local->group_all_reduce) return;
  if (local->exact || algorithm.gossip_rounds != 1 || !algorithm.control.none() ||
      algorithm.mixing_scale != sim::MixingScale{})
    reject_method(table + ".group_all_reduce", "makes one exact average in each group",
                  "a run without exact, gossip_rounds, control and mixing_scale");
}

void require_adamw_layers(const sim::Muon& muon, const sim::ParameterLayout& layout) {
  std::vector<std::string> matrices;
  for (const sim::ParameterBlock& block : layout.blocks)
    if (block.shape.size() > 1) matrices.push_back(block.name);
  for (const std::string& name : muon.adamw_for)
    if (std::ranges::none_of(matrices,
                             [&](const std::string& one) { return sim::Muon::selects(name, one); }))
      reject_method("optimizer.adamw_for", fmt::format("\"{}\" names no matrix of the model", name),
                    fmt::format("layers or parameters among [{}]", fmt::join(matrices, ", ")));
}

void add_attack_notes(const Scenario& scenario, std::vector<std::string>& notes) {
  if (!is_omniscient(scenario)) return;
  if (const std::string obstacle = obstacle_to_lock_step(scenario); !obstacle.empty())
    notes.push_back(fmt::format(
        "cluster.attackers: with {}, Byzantine nodes see the values that the honest nodes hold at "
        "the time of sending, which depends on their speeds and their numbering",
        obstacle));
  if (!has_auto_z(scenario) || auto_z(scenario) > 0) return;
  notes.push_back(
      fmt::format("cluster.attackers.z: \"auto\" gives z = {:.2g} for {} of {}, so the attack is "
                  "{}; give a number for a stronger one",
                  auto_z(scenario), byzantine_count(scenario), clients(scenario),
                  auto_z(scenario) == 0 ? "just the honest mean" : "close to the honest mean"));
}

void add_optimizer_notes(const Scenario& scenario, const Assembly& parts,
                         std::vector<std::string>& notes) {
  const OptimizerConfig& optimizer = scenario.optimizer;
  if (optimizer.clip_norm > 0 && !optimizer.clip_after_average &&
      std::ranges::all_of(parts.phases, is_gradient_all_reduce))
    notes.emplace_back(
        "optimizer.clip_norm applies to each node's gradient; set optimizer.clip_after_average to "
        "clip their mean, as with DistributedDataParallel");
  const auto* muon = std::get_if<sim::Muon>(&optimizer.rule);
  if (muon == nullptr || !muon->adamw_for.empty()) return;
  const auto& blocks = parts.machine.learner->layout().blocks;
  const auto embedding = std::ranges::find_if(blocks, [](const sim::ParameterBlock& block) {
    return block.shape.size() > 1 && block.name.find("embed") != std::string::npos;
  });
  if (embedding != blocks.end())
    notes.push_back(
        fmt::format("Muon also updates {}; embeddings and the output layer are usually left to "
                    "AdamW, with optimizer.adamw_for",
                    embedding->name));
}

}  // namespace

void require_valid_methods(const Scenario& scenario, const Assembly& parts) {
  if (has_auto_z(scenario) && byzantine_count(scenario) > 0 && std::isnan(auto_z(scenario)))
    reject_method("cluster.attackers.z",
                  fmt::format("\"auto\" is undefined for {} of {}", byzantine_count(scenario),
                              clients(scenario)),
                  "a number, or at least 3 nodes of which at most half are Byzantine");
  if (scenario.optimizer.clip_after_average &&
      !std::ranges::all_of(parts.phases, is_gradient_all_reduce))
    reject_method("optimizer.clip_after_average",
                  "is set, but the algorithm doesn't average gradients",
                  "the algorithm \"allreduce\" with average = \"gradients\", in all phases");
  for (std::size_t i = 0; i < parts.phases.size(); ++i)
    require_valid_groups(parts.phases[i], algorithm_key(scenario, i));
  const auto* muon = std::get_if<sim::Muon>(&scenario.optimizer.rule);
  if (muon != nullptr && parts.machine.learner != nullptr)
    require_adamw_layers(*muon, parts.machine.learner->layout());
}

std::vector<std::string> method_notes(const Scenario& scenario, const Assembly& parts) {
  std::vector<std::string> notes;
  const bool trains = !scenario.run.timing_only;
  if (scenario.optimizer.clip_after_average && (scenario.optimizer.clip_norm == 0 || !trains))
    notes.push_back(no_effect({"optimizer.clip_after_average"}, "no gradient is clipped"));
  const auto* muon = std::get_if<sim::Muon>(&scenario.optimizer.rule);
  if (muon != nullptr && !muon->adamw_for.empty() && parts.machine.learner == nullptr)
    notes.push_back(no_effect({"optimizer.adamw_for"}, "the run builds no model"));
  if (!trains) return notes;
  add_attack_notes(scenario, notes);
  add_optimizer_notes(scenario, parts, notes);
  for (std::size_t i = 0; i < parts.phases.size(); ++i)
    if (const auto* over = average_over(parts.phases[i]); over != nullptr && !*over)
      notes.push_back(
          fmt::format("{}.average_over isn't given, so each entry is divided by the number of all "
                      "nodes (\"nodes\"); the authors' code divides it by the number of nodes that "
                      "sent it (\"senders\")",
                      algorithm_key(scenario, i)));
  return notes;
}

sim::Attack resolved_attack(const Scenario& scenario) {
  sim::Attack attack = scenario.cluster.attackers;
  if (has_auto_z(scenario)) std::get<sim::ALittle>(attack).deviations = auto_z(scenario);
  return attack;
}

bool attacks_in_lock_step(const Scenario& scenario) {
  return is_omniscient(scenario) && obstacle_to_lock_step(scenario).empty();
}

}  // namespace consim::run
