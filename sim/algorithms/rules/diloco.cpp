#include "sim/algorithms/rules/diloco.h"

#include "sim/algorithms/rules/outer_steps.h"

namespace consim::sim {

description::Part<DiLoCo::Config> DiLoCo::Config::part() {
  using namespace description;
  return {
      "diloco",
      "DiLoCo: `period` local steps, then an outer Nesterov step on the averaged pseudo-gradients",
      outer_steps_with_momentum<Config>().add(
          &Config::outer_nesterov, flag(),
          {.name = "outer_nesterov", .doc = "use Nesterov instead of heavy-ball outer momentum"})};
}

std::vector<Exchange> DiLoCo::exchanges(const StepKind& kind) const {
  std::vector<Exchange> exchanges;
  if (kind.first) exchanges.push_back({.order = Order::kCombineThenCompute, .exact = true});
  if (kind.periodic) exchanges.push_back({.exact = true});
  return exchanges;
}

void DiLoCo::adapt(const RuleStep&, Outbox& outbox) const { outbox.apply(); }

void DiLoCo::mixed(const RuleStep& step, std::size_t exchange, Outbox& outbox) const {
  const bool is_outer_step = !step.kind.first || exchange == 1;
  if (is_outer_step) {
    const double alpha = config_.outer_learning_rate, mu = config_.outer_momentum;
    outbox.combine(momentum_, {own(momentum_, mu), own(anchor_), own(kModel, -1)});
    if (config_.outer_nesterov)
      outbox.combine(kModel,
                     {own(anchor_, 1 - alpha), own(kModel, alpha), own(momentum_, -alpha * mu)});
    else
      outbox.combine(kModel, {own(anchor_), own(momentum_, -alpha)});
  }
  outbox.combine(anchor_, {own(kModel)});
}

}  // namespace consim::sim
