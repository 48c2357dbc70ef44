#include "sim/algorithms/rules/d_amsgrad.h"

#include "base/description/tagged.h"

namespace consim::sim {

description::Part<DAmsgrad::Config> DAmsgrad::Config::part() {
  using namespace description;
  return {
      "d_amsgrad",
      "decentralized AMSGrad: adaptive step sizes, synchronized by gossip; sends two variables; "
      "needs a doubly stochastic W and an optimizer without momentum",
      Fields<Config>()
          .add(&Config::beta1, number({.least = 0, .below = 1}),
               {.name = "beta1", .doc = "decay rate β₁ of the first moment"})
          .add(&Config::beta2, number({.least = 0, .below = 1}),
               {.name = "beta2", .doc = "decay rate β₂ of the second moment"})
          .add(&Config::epsilon, number({.above = 0}),
               {.name = "epsilon",
                .doc =
                    "lower bound ε on the second moment, by whose square root steps are divided"})};
}

void DAmsgrad::adapt(const RuleStep&, Outbox& outbox) const {
  const auto& [beta1, beta2, epsilon] = config_;
  outbox.combine(first_moment_, {own(first_moment_, beta1), own(kGradient, 1 - beta1)});
  outbox.map(direction_, {Function::kMultiply, kGradient, kGradient});
  outbox.combine(second_moment_, {own(second_moment_, beta2), own(direction_, 1 - beta2)});
  outbox.map(direction_, {Function::kDivSqrt, first_moment_, tracked_maximum_, epsilon});
  outbox.apply(direction_);
  outbox.zero(direction_);
  outbox.combine(tracked_maximum_, {own(tracked_maximum_), own(maximum_, -1)});
  outbox.map(maximum_, {Function::kMaximum, maximum_, second_moment_, epsilon});
  outbox.combine(tracked_maximum_, {own(tracked_maximum_), own(maximum_)});
}

}  // namespace consim::sim
