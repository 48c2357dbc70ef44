#include "run/assembly/update_keys.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <utility>
#include <variant>

#include "base/errors.h"
#include "base/joined.h"
#include "run/assembly/attack.h"
#include "sim/algorithms/list.h"
#include "sim/learning/learner/layer_names.h"

namespace consim::run {

using namespace scenarios;
namespace {

[[noreturn]] void reject_update_key(std::string key, std::string what, std::string allowed) {
  throw base::InputError(
      base::Problem{.key = std::move(key), .what = std::move(what), .allowed = std::move(allowed)});
}

void require_valid_groups(const PhaseParts& phase, const std::string& table) {
  const AlgorithmConfig& algorithm = phase.algorithm;
  const auto* local = std::get_if<sim::LocalSgd::Config>(&algorithm.rule);
  if (local == nullptr || !local->group_all_reduce) return;
  if (local->exact || algorithm.gossip_rounds != 1 || !algorithm.control.none() ||
      algorithm.mixing_scale != sim::MixingScale{})
    reject_update_key(
        table + ".group_all_reduce", "makes one exact average in each group",
        "remove exact, gossip_rounds, control and mixing_scale, which can't be combined with it");
}

// Requires that each name selects a tensor with at least `min_rank` dimensions.
void require_layers(const std::string& key, const std::optional<std::vector<std::string>>& names,
                    const Assembly& parts, std::size_t min_rank) {
  if (parts.machine.learner == nullptr || !names) return;
  std::vector<std::string> tensors;
  for (const sim::ParameterBlock& block : parts.machine.learner->layout().blocks)
    if (block.shape.size() >= min_rank) tensors.push_back(block.name);
  for (const std::string& name : *names)
    if (std::ranges::none_of(tensors,
                             [&](const std::string& one) { return sim::is_in_layer(name, one); }))
      reject_update_key(
          key,
          fmt::format("\"{}\" names no {} of the model", name,
                      min_rank > 1 ? "matrix" : "parameter"),
          fmt::format("expected layers or parameters among [{}]; frozen ones aren't listed, and "
                      "tied ones only under their first name",
                      base::joined(tensors, ", ")));
}

}  // namespace

void require_valid_update_keys(const Scenario& scenario, const Assembly& parts) {
  if (has_auto_z(scenario) && byzantine_count(scenario) > 0 && std::isnan(auto_z(scenario)))
    reject_update_key("cluster.attackers.z",
                      fmt::format("\"auto\" is undefined if {} of {} nodes are Byzantine",
                                  byzantine_count(scenario), clients(scenario)),
                      "expected a number, or at least 3 nodes of which at most half are Byzantine");
  if (scenario.optimizer.clip_after_average == true &&
      !std::ranges::all_of(parts.phases, averages_gradients, &PhaseParts::algorithm))
    reject_update_key("optimizer.clip_after_average",
                      "is set, but the algorithm doesn't average gradients",
                      "expected \"auto\", or an \"allreduce\" of gradients in all phases");
  for (std::size_t i = 0; i < parts.phases.size(); ++i) {
    const std::string table = algorithm_key(scenario, i);
    require_valid_groups(parts.phases[i], table);
    const sim::RuleConfig& rule = parts.phases[i].algorithm.rule;
    if (const auto* config = std::get_if<sim::DecoupledDiLoCo::Config>(&rule))
      require_layers(table + ".plain_average_for", config->plain_average_for, parts, 0);
  }
  if (const auto* muon = std::get_if<sim::Muon>(&scenario.optimizer.rule))
    require_layers("optimizer.adamw_for", muon->adamw_for, parts, 2);
}

}  // namespace consim::run
