#include "sim/algorithms/rules/slowmo.h"

#include "base/description/tagged.h"

namespace consim::sim {

description::Part<SlowMo::Config> SlowMo::Config::part() {
  using namespace description;
  return {
      "slowmo",
      "SlowMo: a base algorithm, with a global average and an outer momentum step every `period` "
      "steps",
      Fields<Config>()
          .add(&Config::base, choice<Base>({{"dsgd", Base::kDsgd}, {"local_sgd", Base::kLocalSgd}}),
               {.name = "base",
                .doc = "the base algorithm; `dsgd`: gossip in every step; `local_sgd`: no gossip"})
          .add(&Config::period, integer<int>(1, 1'000'000),
               {.name = "period", .doc = "number of steps H between global averages"})
          .add(&Config::slow_learning_rate, number({.above = 0, .most = 1e6}),
               {.name = "slow_learning_rate", .doc = "learning rate α of the outer steps"})
          .add(&Config::slow_momentum, number({.least = 0, .below = 1}),
               {.name = "slow_momentum", .doc = "momentum β of the outer steps"})};
}

std::vector<Exchange> SlowMo::exchanges(const StepKind& kind) const {
  std::vector<Exchange> exchanges;
  if (kind.first) exchanges.push_back({.order = Order::kCombineThenCompute, .exact = true});
  if (config_.base == Base::kDsgd) exchanges.push_back({});
  if (kind.periodic) exchanges.push_back({.exact = true});
  return exchanges;
}

void SlowMo::adapt(const RuleStep&, Outbox& outbox) const { outbox.apply(); }

void SlowMo::mixed(const RuleStep& step, std::size_t exchange, Outbox& outbox) const {
  const bool begins = step.kind.first && exchange == 0;
  const bool ends = step.kind.periodic && exchange + 1 == exchanges(step.kind).size();
  if (ends) {
    const double alpha = config_.slow_learning_rate, eta = step.learning_rate;
    const double gradient = step.div_lr(1);
    outbox.combine(momentum_, {own(momentum_, config_.slow_momentum), own(anchor_, gradient),
                               own(kModel, -gradient)});
    outbox.combine(kModel, {own(anchor_), own(momentum_, -alpha * eta)});
  }
  if (begins || ends) outbox.combine(anchor_, {own(kModel)});
}

}  // namespace consim::sim
