#include "sim/algorithms/rules/gasloc.h"

#include "sim/algorithms/rules/outer_steps.h"

namespace consim::sim {

description::Part<Gasloc::Config> Gasloc::Config::part() {
  return {"gasloc", "GASLoC: DiLoCo with gossip instead of the all-reduce",
          outer_steps_with_momentum<Config>()};
}

void Gasloc::adapt(const RuleStep& step, Outbox& outbox) const {
  const double alpha = config_.outer_learning_rate, mu = config_.outer_momentum;
  if (step.kind.first) {
    outbox.combine(anchor_, {own(kModel)});
    outbox.combine(last_, {own(kModel)});
  }
  outbox.apply();
  if (!step.kind.periodic) return;
  outbox.combine(kModel, {own(anchor_, 1 - alpha), own(kModel, alpha)});
  outbox.combine(inertia_, {own(kModel, mu), own(last_, -mu)});
  outbox.combine(last_, {own(kModel)});
}

void Gasloc::mixed(const RuleStep&, std::size_t, Outbox& outbox) const {
  outbox.combine(kModel, {own(kModel), own(inertia_)});
  outbox.zero(inertia_);
  outbox.combine(anchor_, {own(kModel)});
}

}  // namespace consim::sim
