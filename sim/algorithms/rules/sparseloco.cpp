#include "sim/algorithms/rules/sparseloco.h"

#include "sim/algorithms/rules/outer_steps.h"
#include "sim/learning/tasks/sender_mean.h"

namespace consim::sim {

description::Part<SparseLoCo::Config> SparseLoCo::Config::part() {
  using namespace description;
  return {"sparseloco",
          "SparseLoCo: DiLoCo with top-k sparsified, 2-bit quantized pseudo-gradients; "
          "needs a complete graph",
          outer_steps<Config>()
              .add(&Config::decay, number({.least = 0, .most = 1}),
                   {.name = "decay", .doc = "decay rate β of the error-feedback buffer"})
              .add(&Config::compression, compression_format("chunked_top_k"),
                   {.name = "compression", .doc = "compressor of the pseudo-gradients"})
              .add(&Config::average_over, average_over_format(),
                   {.name = "average_over", .doc = kAverageOverDoc})};
}

std::vector<Exchange> SparseLoCo::exchanges(const StepKind& kind) const {
  std::vector<Exchange> exchanges;
  if (kind.first) exchanges.push_back({.order = Order::kCombineThenCompute, .exact = true});
  if (kind.periodic) exchanges.push_back({sent_});
  return exchanges;
}

void SparseLoCo::adapt(const RuleStep& step, Outbox& outbox) const {
  outbox.apply();
  if (!step.kind.periodic) return;
  outbox.combine(residual_, {own(residual_, config_.decay), own(anchor_), own(kModel, -1)});
  outbox.combine(sent_, {own(residual_)});
  outbox.compress(sent_);
  outbox.combine(residual_, {own(residual_), own(sent_, -1)});
}

void SparseLoCo::mix_with_all(const RuleStep& step, std::span<const Received> messages,
                              Outbox& outbox) const {
  mix_over_senders(step, messages, {std::make_shared<SenderMean>(), {sent_}}, outbox);
}

void SparseLoCo::mixed(const RuleStep& step, std::size_t exchange, Outbox& outbox) const {
  const bool is_outer_step = !step.kind.first || exchange == 1;
  if (is_outer_step) {
    outbox.combine(kModel, {own(anchor_), own(sent_, -config_.outer_learning_rate)});
    outbox.zero(sent_);
  }
  outbox.combine(anchor_, {own(kModel)});
}

}  // namespace consim::sim
