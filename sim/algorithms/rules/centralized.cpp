#include "sim/algorithms/rules/centralized.h"

#include "base/description/tagged.h"

namespace consim::sim {

description::Part<Centralized::Config> Centralized::Config::part() {
  using namespace description;
  return {
      "allreduce", "synchronous data-parallel training, with an all-reduce in every step",
      Fields<Config>().add(
          &Config::average,
          choice<Average>(
              {{"parameters", Average::kParameters}, {"gradients", Average::kGradients}}),
          {.name = "average",
           .doc = "what is averaged; `gradients`: before the optimizer's step, like PyTorch's "
                  "DistributedDataParallel; `parameters`: after it. The two are equivalent for SGD "
                  "without clipping, but not for Adam"})};
}

std::vector<Exchange> Centralized::exchanges(const StepKind& kind) const {
  const Exchange each{.variables = averaged_, .exact = true};
  if (averaged_ == kModel || !kind.first) return {each};
  return {{.order = Order::kCombineThenCompute, .exact = true, .is_setup = true}, each};
}

void Centralized::adapt(const RuleStep&, Outbox& outbox) const {
  if (averaged_ == kModel)
    outbox.apply();
  else
    outbox.combine(averaged_, {own(kGradient)});
}

void Centralized::mixed(const RuleStep& step, std::size_t exchange, Outbox& outbox) const {
  if (averaged_ == kModel || (step.kind.first && exchange == 0)) return;
  outbox.apply(averaged_);
  outbox.zero(averaged_);
}

}  // namespace consim::sim
