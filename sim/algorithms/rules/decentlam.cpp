#include "sim/algorithms/rules/decentlam.h"

#include "base/description/tagged.h"

namespace consim::sim {

description::Part<DecentLaM::Config> DecentLaM::Config::part() {
  using namespace description;
  return {"decentlam",
          "DecentLaM: D-SGD with momentum on the parameters, for large batches; needs a fixed W "
          "and an optimizer without momentum",
          Fields<Config>().add(&Config::momentum, number({.least = 0, .below = 1}),
                               {.name = "momentum", .doc = "momentum coefficient μ"})};
}

void DecentLaM::adapt(const RuleStep& step, Outbox& outbox) const {
  if (!step.kind.first) {
    const double part = momentum_ * step.lr_ratio();
    outbox.combine(inertia_, {own(kModel, part), own(last_, -part)});
  }
  outbox.combine(last_, {own(kModel)});
  outbox.apply();
}

void DecentLaM::mixed(const RuleStep&, std::size_t, Outbox& outbox) const {
  outbox.combine(kModel, {own(kModel), own(inertia_)});
  outbox.zero(inertia_);
}

}  // namespace consim::sim
