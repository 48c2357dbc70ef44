#include "sim/algorithms/rules/gt_nsgdm.h"

#include "base/description/tagged.h"

namespace consim::sim {

description::Part<GtNsgdm::Config> GtNsgdm::Config::part() {
  using namespace description;
  return {
      "gt_nsgdm",
      "gradient tracking of the momentum with normalized steps, for heavy-tailed gradient noise; "
      "sends two variables; needs a doubly stochastic W and an optimizer without momentum",
      Fields<Config>().add(&Config::momentum, number({.least = 0, .below = 1}),
                           {.name = "momentum", .doc = "momentum coefficient μ"})};
}

// V − V′ = (1 − μ)(G − V′).
void GtNsgdm::adapt(const RuleStep&, Outbox& outbox) const {
  const double part = 1 - momentum_;
  outbox.combine(tracker_, {own(tracker_), own(kGradient, part), own(averaged_gradient_, -part)});
  outbox.combine(averaged_gradient_, {own(averaged_gradient_, momentum_), own(kGradient, part)});
}

void GtNsgdm::mixed(const RuleStep&, std::size_t exchange, Outbox& outbox) const {
  if (exchange > 0) return;
  outbox.map(direction_, {Function::kNormalize, tracker_, tracker_});
  outbox.apply(direction_);
  outbox.zero(direction_);
}

}  // namespace consim::sim
