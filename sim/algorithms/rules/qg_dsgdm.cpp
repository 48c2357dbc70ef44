#include "sim/algorithms/rules/qg_dsgdm.h"

#include "base/description/tagged.h"

namespace consim::sim {

description::Part<QgDsgdm::Config> QgDsgdm::Config::part() {
  using namespace description;
  return {"qg_dsgdm",
          "D-SGD with quasi-global momentum, which accumulates the parameter change after mixing "
          "and suits non-IID data; needs an optimizer without momentum",
          Fields<Config>()
              .add(&Config::momentum, number({.least = 0, .below = 1}),
                   {.name = "momentum", .doc = "quasi-global momentum coefficient β"})
              .add(&Config::nesterov, flag(),
                   {.name = "nesterov",
                    .doc = "use Nesterov momentum: step along G + βU, with U = βM + G"})};
}

void QgDsgdm::adapt(const RuleStep&, Outbox& outbox) const {
  const double beta = config_.momentum;
  if (config_.nesterov)
    outbox.combine(update_, {own(momentum_, beta * beta), own(kGradient, 1 + beta)});
  else
    outbox.combine(update_, {own(momentum_, beta), own(kGradient)});
  outbox.combine(last_, {own(kModel)});
  outbox.apply(update_);
  outbox.zero(update_);
}

void QgDsgdm::mixed(const RuleStep& step, std::size_t, Outbox& outbox) const {
  const double beta = config_.momentum, part = step.div_lr(1 - beta);
  outbox.combine(momentum_, {own(momentum_, beta), own(last_, part), own(kModel, -part)});
  outbox.zero(last_);
}

}  // namespace consim::sim
