#include "sim/algorithms/rules/deep_squeeze.h"

#include "base/description/tagged.h"

namespace consim::sim {

description::Part<DeepSqueeze::Config> DeepSqueeze::Config::part() {
  using namespace description;
  return {"deepsqueeze", "DeepSqueeze: D-SGD with compressed parameters and error feedback",
          Fields<Config>()
              .add(&Config::compression, compression_format(),
                   {.name = "compression", .doc = "compressor of the parameters"})
              .add(&Config::consensus_step, number({.above = 0, .most = 1}),
                   {.name = "consensus_step",
                    .doc = "consensus step size γ toward the neighbors' compressed parameters"})};
}

void DeepSqueeze::adapt(const RuleStep&, Outbox& outbox) const {
  outbox.apply();
  outbox.combine(error_, {own(error_), own(kModel)});
  outbox.combine(mixed_, {own(error_)});
  outbox.compress(mixed_);
  outbox.combine(error_, {own(error_), own(mixed_, -1)});
  outbox.combine(sent_, {own(mixed_)});
}

void DeepSqueeze::mixed(const RuleStep&, std::size_t, Outbox& outbox) const {
  outbox.combine(kModel, {own(kModel), own(mixed_, gamma_), own(sent_, -gamma_)});
  outbox.zero(sent_);
  outbox.zero(mixed_);
}

}  // namespace consim::sim
