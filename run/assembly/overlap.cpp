#include "run/assembly/overlap.h"

#include <algorithm>
#include <variant>
#include <vector>

#include "sim/algorithms/gossip.h"
#include "sim/algorithms/list.h"

namespace consim::run {

sim::VariableSet early_for_gossip(const Assembly& parts, const sim::Rule& rule,
                                  const sim::Variables& variables) {
  if (parts.machine.cluster.gossip_bucket().count == 0) return {};
  if (!rule.adapts_by_layer() || parts.clips_gradients) return variables.early();
  return variables.early() | rule.variables() | variables.buffers() | sim::kModel;
}

Overlapped overlapped(const Assembly& parts) {
  Overlapped found;
  const auto include = [&](base::Bytes& most, sim::VariableSet sent) {
    most = std::max(most, {sent.size() * parts.machine.cluster.message_size.count});
  };
  for (const PhaseParts& phase : parts.phases) {
    sim::Variables variables;
    const auto rule = sim::make_rule(phase.algorithm.rule, variables);
    if (may_all_reduce(phase)) include(found.all_reduce, variables.early());
    const sim::RoundPolicy policy(agreement(phase, parts.learning_rate, 0), 0);
    if (sim::is_asynchronous(rule->mixing()) || policy.averages_exactly() ||
        policy.decides_first() || std::holds_alternative<sim::ByPieces>(rule->mixing()))
      continue;
    for (const sim::StepKind& kind : sim::step_kinds(*rule)) {
      const std::vector<sim::Exchange> all = rule->exchanges(kind);
      const auto first = std::ranges::find_if(all, [](const sim::Exchange& one) {
        return one.order != sim::Order::kCombineThenCompute;
      });
      if (first != all.end() && overlaps(*first, early_for_gossip(parts, *rule, variables)))
        include(found.gossip, first->variables);
    }
  }
  return found;
}

}  // namespace consim::run
