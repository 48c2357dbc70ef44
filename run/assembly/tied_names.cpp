#include "run/assembly/tied_names.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <variant>

#include "base/errors.h"
#include "sim/algorithms/list.h"
#include "sim/learning/learner/layer_names.h"

namespace consim::run {
namespace {

using IsListed = std::function<bool(const std::string& name)>;

IsListed by_patterns(const std::vector<std::string>& patterns) {
  return [listed = sim::DeclaredSize{.include = patterns}](const std::string& name) {
    return !listed.include.empty() && listed.selects(name);
  };
}

IsListed by_layers(const std::vector<std::string>& layers) {
  return [layers](const std::string& name) { return sim::is_in_layers(layers, name); };
}

// Describes the first tensor that is listed only by a later name, or returns "".
std::string missed_tie(const std::vector<sim::TensorAlias>& aliases, const IsListed& is_listed) {
  for (const auto& [name, first] : aliases)
    if (is_listed(name) && !is_listed(first))
      return fmt::format("lists {} but not {}, which is the same tensor", name, first);
  return "";
}

std::vector<sim::TensorAlias> parameter_aliases(const sim::ParameterLayout& layout) {
  std::vector<sim::TensorAlias> aliases = layout.aliases;
  std::erase_if(aliases, [&](const sim::TensorAlias& alias) {
    return std::ranges::count(layout.blocks, alias.first, &sim::ParameterBlock::name) == 0;
  });
  return aliases;
}

}  // namespace

void require_first_names(const sim::PrivateState& state, const sim::ParameterLayout& layout) {
  const std::string missed = missed_tie(layout.aliases, by_patterns(state.tensors));
  if (missed.empty()) return;
  throw base::InputError({.key = "cluster.client_state.tensors",
                          .what = missed,
                          .allowed = "list the latter to keep it private, or neither to share it"});
}

std::vector<std::string> tied_name_notes(const scenarios::Scenario& scenario,
                                         const Assembly& parts) {
  if (!parts.machine.learner) return {};
  const std::vector<sim::TensorAlias> aliases = parameter_aliases(parts.machine.learner->layout());
  if (aliases.empty()) return {};
  std::vector<std::string> notes;
  const auto check = [&](const std::string& key, const IsListed& is_listed) {
    if (const std::string missed = missed_tie(aliases, is_listed); !missed.empty())
      notes.push_back(fmt::format("{} {}; the tensor counts as not listed", key, missed));
  };
  if (const auto* muon = std::get_if<sim::Muon>(&scenario.optimizer.rule); muon && muon->adamw_for)
    check("optimizer.adamw_for", by_layers(*muon->adamw_for));
  for (std::size_t i = 0; i < parts.phases.size(); ++i) {
    const sim::RuleConfig& config = parts.phases[i].algorithm.rule;
    if (const auto* diloco =
            std::get_if<sim::DecoupledDiLoCo::Config>(&algorithm_of(scenario, i).rule);
        diloco && diloco->plain_average_for)
      check(algorithm_key(scenario, i) + ".plain_average_for",
            by_layers(*diloco->plain_average_for));
    sim::Variables variables;
    sim::make_rule(config, variables)->variables().for_each([&](sim::Variable one) {
      const auto* declared = std::get_if<sim::DeclaredSize>(variables.compression(one));
      if (declared == nullptr) return;
      check(fmt::format("variables.{}.include", variables.name(one)),
            by_patterns(declared->include));
      check(fmt::format("variables.{}.exclude", variables.name(one)),
            by_patterns(declared->exclude));
    });
  }
  return notes;
}

}  // namespace consim::run
