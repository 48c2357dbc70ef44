#include "sim/algorithms/rules/momentum_tracking.h"

#include "base/description/tagged.h"

namespace consim::sim {

description::Part<MomentumTracking::Config> MomentumTracking::Config::part() {
  using namespace description;
  return {"momentum_tracking",
          "gradient tracking of the momentum, which removes the bias of non-IID data; sends two "
          "variables; needs a doubly stochastic W and an optimizer without momentum",
          Fields<Config>().add(&Config::momentum, number({.least = 0, .below = 1}),
                               {.name = "momentum", .doc = "momentum coefficient μ"})};
}

std::vector<Exchange> MomentumTracking::exchanges(const StepKind& kind) const {
  const Exchange gossip{.variables = {kModel, mixed_update_}};
  if (!kind.first) return {gossip};
  return {{.variables = update_, .exact = true}, gossip};
}

void MomentumTracking::adapt(const RuleStep& step, Outbox& outbox) const {
  if (step.kind.first) {
    outbox.combine(tracked_, {own(kGradient)});
    outbox.combine(update_, {own(kGradient)});
    return;
  }
  outbox.combine(tracked_, {own(tracked_, momentum_), own(kGradient)});
  correct(outbox);
}

void MomentumTracking::correct(Outbox& outbox) const {
  outbox.combine(update_, {own(tracked_), own(correction_, -1)});
  outbox.combine(mixed_update_, {own(update_)});
}

void MomentumTracking::mixed(const RuleStep& step, std::size_t exchange, Outbox& outbox) const {
  if (step.kind.first && exchange == 0) {  // `update_` is JG_0 now
    const double part = 1 / (1 - momentum_);
    outbox.combine(correction_, {own(tracked_, part), own(update_, -part)});
    outbox.combine(tracked_, {own(tracked_), own(correction_, momentum_)});
    correct(outbox);
    return;
  }
  outbox.apply(update_);
  outbox.combine(correction_, {own(tracked_), own(mixed_update_, -1)});
  outbox.zero(update_);
  outbox.zero(mixed_update_);
}

}  // namespace consim::sim
