#include "run/notes/algorithm_notes.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <variant>

#include "base/errors.h"
#include "run/assembly/attack.h"
#include "scenarios/config/lock_step_obstacle.h"
#include "sim/algorithms/list.h"

namespace consim::run {

using namespace scenarios;
namespace {

// Returns the notes on keys of fragments that depart from their defaults without an effect.
void add_fragment_notes(const std::string& table, const PhaseParts& phase, const Scenario& scenario,
                        std::vector<std::string>& notes) {
  const sim::RuleConfig& rule = phase.algorithm.rule;
  const auto* shatter = std::get_if<sim::Shatter::Config>(&rule);
  if (shatter == nullptr && !std::holds_alternative<sim::DivShare::Config>(rule)) return;
  const sim::Slice fragment = sim::first_fragment(rule);
  if (shatter != nullptr && shatter->virtual_nodes == true && fragment.is_whole())
    notes.push_back(base::no_effect({table + ".virtual_nodes"}, "there is one fragment"));
  if (fragment.is_random) return;
  const bool same_matrices = shatter != nullptr && phase.topology->mixing.fixed() &&
                             !scenario.cluster.network.loss.is_final();
  if (scenario.run.timing_only)
    notes.push_back(base::no_effect({table + ".random_fragments"}, "the run doesn't train"));
  else if (fragment.is_whole() || same_matrices)
    notes.push_back(table +
                    ".random_fragments has no effect on training: all parameters are mixed alike");
}

void add_radial_notes(const std::string& table, const AlgorithmConfig& algorithm, bool trains,
                      std::vector<std::string>& notes) {
  const auto* config = std::get_if<sim::DecoupledDiLoCo::Config>(&algorithm.rule);
  if (config == nullptr) return;
  if (!trains && !config->radial_average)
    notes.push_back(base::no_effect({table + ".radial_average"}, "the run doesn't train"));
  if (config->plain_average_for > std::vector<std::string>() && !(trains && config->radial_average))
    notes.push_back(base::no_effect({table + ".plain_average_for"},
                                    trains ? "radial_average is off" : "the run doesn't train"));
}

void add_attack_notes(const Scenario& scenario, std::vector<std::string>& notes) {
  if (!is_omniscient(scenario)) return;
  if (const std::string obstacle = obstacle_to_lock_step(scenario); !obstacle.empty())
    notes.push_back(fmt::format(
        "cluster.attackers: with {}, Byzantine nodes see the values that the honest nodes hold at "
        "the time of sending, which depends on their speeds and their numbering",
        obstacle));
  for (std::size_t i = 0; i < phases_run(scenario); ++i)
    if (std::holds_alternative<sim::RelaySums>(
            sim::rule_of(algorithm_of(scenario, i).rule)->mixing()))
      notes.emplace_back(
          "cluster.attackers: RelaySGD sends each neighbor a different message, so what Byzantine "
          "nodes see depends on the nodes' numbering");
  if (!has_auto_z(scenario) || auto_z(scenario) > 0) return;
  notes.push_back(
      fmt::format("cluster.attackers.z: \"auto\" gives z = {:.2g} for {} of {}, so the attack is "
                  "{}; set z to a larger number for a stronger attack",
                  auto_z(scenario), byzantine_count(scenario), clients(scenario),
                  auto_z(scenario) == 0 ? "just the honest mean" : "close to the honest mean"));
}

}  // namespace

std::vector<std::string> algorithm_notes(const Scenario& scenario, const Assembly& parts) {
  std::vector<std::string> notes;
  const bool trains = !scenario.run.timing_only;
  if (scenario.optimizer.clip_after_average == true &&
      (scenario.optimizer.clip_norm == 0 || !trains))
    notes.push_back(base::no_effect({"optimizer.clip_after_average"}, "no gradient is clipped"));
  const auto* muon = std::get_if<sim::Muon>(&scenario.optimizer.rule);
  if (muon != nullptr && muon->adamw_for > std::vector<std::string>() &&
      parts.machine.learner == nullptr)
    notes.push_back(base::no_effect({"optimizer.adamw_for"}, "the run builds no model"));
  for (std::size_t i = 0; i < parts.phases.size(); ++i) {
    const std::string table = algorithm_key(scenario, i);
    add_fragment_notes(table, parts.phases[i], scenario, notes);
    add_radial_notes(table, algorithm_of(scenario, i), trains, notes);
  }
  if (trains) add_attack_notes(scenario, notes);
  return notes;
}

}  // namespace consim::run
