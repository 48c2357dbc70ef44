#include "sim/algorithms/rules/streaming_diloco.h"

#include <fmt/format.h>

#include "sim/algorithms/rules/outer_steps.h"

namespace consim::sim {

description::Part<StreamingDiLoCo::Config> StreamingDiLoCo::Config::part() {
  using namespace description;
  return {
      "streaming_diloco",
      "Streaming DiLoCo: every `period` steps, the nodes average the next model fragment while "
      "they keep training",
      outer_steps_with_momentum<Config>()
          .add(&Config::parts, integer<int>(1, 1000),
               {.name = "fragments",
                .doc =
                    "number of model fragments P; each has an outer step every P × `period` steps"})
          .add(&Config::delay, integer<int>(0, 1'000'000),
               {.name = "delay",
                .doc = "number of steps τ that overlap with an average; 0: the nodes wait for it"})
          .add(&Config::kept, number({.least = 0, .below = 1}),
               {.name = "local_weight",
                .doc = "weight κ of a node's local parameters when it merges a delayed average"})
          .check([](Config& config, const Given& given) {
            const std::int64_t apart = std::int64_t{config.period} * config.parts;
            return config.delay == 0 || config.delay < apart ||
                   given.refuse(
                       "delay", fmt::format("found {}", config.delay),
                       fmt::format(
                           "expected less than the {} steps between two averages of a fragment",
                           apart));
          })};
}

std::vector<Exchange> StreamingDiLoCo::exchanges(const StepKind& kind) const {
  std::vector<Exchange> exchanges;
  if (kind.first) exchanges.push_back({.order = Order::kCombineThenCompute, .exact = true});
  if (kind.periodic)
    exchanges.push_back({.variables = moved_,
                         .exact = true,
                         .slice = {.count = static_cast<std::uint16_t>(config_.parts)},
                         .delay = static_cast<std::uint32_t>(config_.delay)});
  return exchanges;
}

Slice StreamingDiLoCo::slice_of(const RuleStep& step) const {
  const std::uint32_t number = (step.done - 1) / period();
  const auto count = static_cast<std::uint16_t>(config_.parts);
  return {static_cast<std::uint16_t>(number % count), count};
}

void StreamingDiLoCo::adapt(const RuleStep& step, Outbox& outbox) const {
  outbox.apply();
  if (!step.kind.periodic) return;
  outbox.zero(moved_);
  outbox.combine(moved_, {own(anchor_), own(kModel, -1)}, slice_of(step));
}

void StreamingDiLoCo::mixed(const RuleStep& step, std::size_t exchange, Outbox& outbox) const {
  if (step.kind.first && exchange == 0) {
    outbox.combine(anchor_, {own(kModel)});
    return;
  }
  outer_step(slice_of(step), outbox);
}

void StreamingDiLoCo::outer_step(Slice slice, Outbox& outbox) const {
  const double alpha = config_.outer_learning_rate, mu = config_.outer_momentum;
  const double kept = config_.delay == 0 ? 0 : config_.kept;
  outbox.combine(momentum_, {own(momentum_, mu), own(moved_)}, slice);
  outbox.combine(anchor_, {own(anchor_), own(moved_, -alpha), own(momentum_, -alpha * mu)}, slice);
  outbox.combine(kModel, {own(kModel, kept), own(anchor_, 1 - kept)}, slice);
  outbox.zero(moved_);
}

}  // namespace consim::sim
