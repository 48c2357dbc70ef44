#include "sim/algorithms/rules/noloco.h"

#include "sim/algorithms/rules/outer_steps.h"

namespace consim::sim {

description::Part<NoLoCo::Config> NoLoCo::Config::part() {
  using namespace description;
  return {"noloco",
          "NoLoCo: DiLoCo whose outer steps average only with neighbors; as published, with one "
          "random partner",
          outer_steps_with_momentum<Config>().add(
              &Config::consensus_step, number({.above = 0, .most = 2}),
              {.name = "consensus_step",
               .doc = "consensus step size γ toward the neighbors' parameters at the start of the "
                      "round"})};
}

void NoLoCo::adapt(const RuleStep& step, Outbox& outbox) const {
  if (step.kind.first) outbox.combine(anchor_, {own(kModel)});
  outbox.apply();
  if (step.kind.periodic) outbox.combine(shared_, {own(anchor_)});
}

void NoLoCo::mixed(const RuleStep&, std::size_t, Outbox& outbox) const {
  const double alpha = config_.outer_learning_rate, pull = config_.consensus_step / alpha;
  outbox.combine(momentum_, {own(momentum_, config_.outer_momentum), own(kModel, -1),
                             own(shared_, 1 - pull), own(anchor_, pull)});
  outbox.zero(shared_);
  outbox.combine(kModel, {own(anchor_), own(momentum_, -alpha)});
  outbox.combine(anchor_, {own(kModel)});
}

}  // namespace consim::sim
