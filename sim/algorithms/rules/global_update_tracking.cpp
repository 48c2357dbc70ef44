#include "sim/algorithms/rules/global_update_tracking.h"

#include "base/description/tagged.h"

namespace consim::sim {

description::Part<GlobalUpdateTracking::Config> GlobalUpdateTracking::Config::part() {
  using namespace description;
  return {"gut",
          "global update tracking: corrects for non-IID data, with the traffic "
          "of D-SGD; with `momentum` it is QG-GUTm; needs a fixed W and an optimizer without "
          "momentum",
          Fields<Config>()
              .add(&Config::scaling,
                   optional(number({.least = 0, .most = 1}), "0.9, or 0.06 with momentum"),
                   {.name = "scaling", .doc = "scaling factor s of the correction"})
              .add(&Config::momentum, number({.least = 0, .below = 1}),
                   {.name = "momentum", .doc = "quasi-global momentum coefficient β"})};
}

std::vector<Exchange> GlobalUpdateTracking::exchanges(const StepKind& kind) const {
  const Exchange gossip{.order = Order::kCombineThenCompute};
  Exchange start = gossip;
  start.exact = true;
  return kind.first ? std::vector{start, gossip} : std::vector{gossip};
}

// At this point, the parameters have been mixed and hold Z.
void GlobalUpdateTracking::adapt(const RuleStep& step, Outbox& outbox) const {
  const double s = scaling_, beta = momentum_, rate = step.div_last_lr(1);
  outbox.combine(difference_, {own(kGradient), own(now_, rate), own(kModel, -rate)});
  outbox.combine(update_, {own(update_, beta), own(difference_), own(kModel, -s * rate),
                           own(last_, s * rate * (1 + beta)), own(mixed_last_, -s * rate * beta),
                           own(last_difference_, -s)});
  outbox.combine(last_difference_, {own(difference_)});
  outbox.combine(mixed_last_, {own(kModel)});
  outbox.combine(last_, {own(now_)});
  outbox.apply(update_);  // Z − ηU
  outbox.combine(kModel, {own(kModel), own(now_), own(mixed_last_, -1)});
  outbox.combine(now_, {own(kModel)});
  outbox.zero(difference_);
}

void GlobalUpdateTracking::mixed(const RuleStep& step, std::size_t exchange, Outbox& outbox) const {
  if (!step.kind.first || exchange > 0) return;
  for (const Variable variable : {now_, last_, mixed_last_})
    outbox.combine(variable, {own(kModel)});
  outbox.zero(last_difference_);
  outbox.zero(update_);
}

}  // namespace consim::sim
