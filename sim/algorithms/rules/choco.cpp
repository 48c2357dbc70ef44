#include "sim/algorithms/rules/choco.h"

#include "base/description/tagged.h"

namespace consim::sim {

description::Part<Choco::Config> Choco::Config::part() {
  using namespace description;
  return {"choco", "CHOCO-SGD: D-SGD with compressed model differences; needs a fixed W",
          Fields<Config>()
              .add(&Config::compression, compression_format(),
                   {.name = "compression", .doc = "compressor of the model differences"})
              .add(&Config::consensus_step, number({.above = 0, .most = 1}),
                   {.name = "consensus_step",
                    .doc = "consensus step size γ toward the neighbors' estimates; stronger "
                           "compression needs a smaller one"})};
}

// Estimates inherited from an earlier phase may have been mixed with another W.
void Choco::adapt(const RuleStep& step, Outbox& outbox) const {
  if (step.kind.first) {
    outbox.zero(estimate_);
    outbox.zero(mixed_estimate_);
  }
  outbox.apply();
  const double unit = per_rate_ ? step.div_lr(1) : 1;
  outbox.combine(change_, {own(kModel, unit), own(estimate_, -unit)});
  outbox.compress(change_);
  if (per_rate_) outbox.combine(change_, {own(change_, step.learning_rate)});
  outbox.combine(estimate_, {own(estimate_), own(change_)});
}

void Choco::mixed(const RuleStep&, std::size_t, Outbox& outbox) const {
  outbox.combine(mixed_estimate_, {own(mixed_estimate_), own(change_)});
  outbox.combine(kModel, {own(kModel), own(mixed_estimate_, gamma_), own(estimate_, -gamma_)});
  outbox.zero(change_);
}

}  // namespace consim::sim
