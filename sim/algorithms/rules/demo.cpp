#include "sim/algorithms/rules/demo.h"

#include "base/description/tagged.h"
#include "sim/learning/tasks/sender_mean.h"

namespace consim::sim {

description::Part<Demo::Config> Demo::Config::part() {
  using namespace description;
  return {"demo",
          "DeMo: nodes send a top-k sparsified momentum to all others, and take sign-descent "
          "steps; needs a complete graph and an optimizer without momentum",
          Fields<Config>()
              .add(&Config::decay, number({.least = 0, .most = 1}),
                   {.name = "decay", .doc = "decay rate β of the momentum"})
              .add(&Config::compression, table(cosine_top_k_fields()),
                   {.name = "compression", .doc = "top-k sparsification in the DCT basis"})
              .add(&Config::average_over, average_over_format(),
                   {.name = "average_over", .doc = kAverageOverDoc})};
}

std::vector<Exchange> Demo::exchanges(const StepKind& kind) const {
  if (!kind.first) return {{sent_}};
  return {{.order = Order::kCombineThenCompute, .exact = true}, {sent_}};
}

void Demo::adapt(const RuleStep& step, Outbox& outbox) const {
  outbox.combine(residual_, {own(residual_, config_.decay), own(kGradient, step.learning_rate)});
  outbox.combine(sent_, {own(residual_)});
  outbox.compress(sent_);
  outbox.combine(residual_, {own(residual_), own(sent_, -1)});
}

void Demo::mix_with_all(const RuleStep& step, std::span<const Received> messages,
                        Outbox& outbox) const {
  mix_over_senders(step, messages, {std::make_shared<SenderMean>(config_.compression), {sent_}},
                   outbox);
}

void Demo::mixed(const RuleStep& step, std::size_t exchange, Outbox& outbox) const {
  if (step.kind.first && exchange == 0) return;
  outbox.map(direction_, {Function::kSign, sent_, sent_});
  outbox.apply(direction_);
  outbox.zero(direction_);
  outbox.zero(sent_);
}

}  // namespace consim::sim
