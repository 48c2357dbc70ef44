#include "sim/algorithms/rules/dpa.h"

#include <algorithm>
#include <cmath>

#include "base/description/tagged.h"

namespace consim::sim {
namespace {

double geometric(double from, double to, double progress) {
  return from * std::pow(to / from, std::min(progress, 1.0));
}

/// Returns the completed fraction of the phase after this step and `following` gradient-free steps.
double part_done(const RuleStep& step, std::uint32_t period, int following = 0) {
  if (period == 1) return step.progress;
  const std::uint32_t done = step.done + (step.done - 1) / period + following;
  const std::uint32_t all = step.steps + step.steps / period;
  return static_cast<double>(done) / all;
}

}  // namespace

description::Part<Dpa::Config> Dpa::Config::part() {
  using namespace description;
  const Format<double> part = number({.above = 0, .most = 1});
  return {"dpa",
          "decentralized primal averaging: gradients are evaluated between a fast iterate and its "
          "slow moving average, for strongly non-IID data; needs an optimizer without momentum",
          Fields<Config>()
              .add(&Config::momentum, number({.least = 0, .below = 1}),
                   {.name = "momentum", .doc = "momentum coefficient β₁"})
              .add(&Config::tracking, part,
                   {.name = "tracking",
                    .doc = "rate β₂ at which the momentum tracks the parameter updates"})
              .add(&Config::average_from, part,
                   {.name = "average_from",
                    .doc = "rate a of the moving average at the start of the phase"})
              .add(&Config::average_to, part,
                   {.name = "average_to",
                    .doc = "rate a of the moving average at the end of the phase"})
              .add(&Config::ahead_from, part,
                   {.name = "ahead_from",
                    .doc = "weight b of the fast iterate in the gradient's evaluation point, at "
                           "the start of the phase"})
              .add(&Config::ahead_to, part,
                   {.name = "ahead_to",
                    .doc = "weight b after the fraction `ahead_until` of the phase"})
              .add(&Config::ahead_until, part,
                   {.name = "ahead_until", .doc = "fraction of the phase in which b changes"})
              .add(&Config::period, integer<std::uint32_t>(1, 1'000'000),
                   {.name = "period",
                    .doc = "number of gradient steps between two mixings of the averages; above 1, "
                           "the mixing is an extra step without a gradient"})};
}

void Dpa::prepare(const RuleStep& step, Outbox& outbox) const {
  const double done = part_done(step, config_.period);
  const double b = geometric(config_.ahead_from, config_.ahead_to, done / config_.ahead_until);
  if (step.kind.first) {
    outbox.combine(fast_, {own(kModel)});
    outbox.zero(momentum_);
  }
  outbox.combine(average_, {own(kModel)});
  outbox.combine(kModel, {own(fast_, b), own(average_, 1 - b)});
}

void Dpa::adapt(const RuleStep&, Outbox& outbox) const {
  outbox.combine(update_, {own(momentum_, config_.momentum), own(kGradient)});
  outbox.combine(last_, {own(fast_)});
  outbox.combine(kModel, {own(fast_)});
  outbox.apply(update_);
  outbox.zero(update_);
  outbox.combine(fast_, {own(kModel)});
  outbox.combine(kModel, {own(average_)});
  outbox.zero(average_);
}

void Dpa::mixed(const RuleStep& step, std::size_t exchange, Outbox& outbox) const {
  if (exchange != 0) return;
  const double part = step.div_lr(config_.tracking);
  outbox.combine(momentum_,
                 {own(momentum_, 1 - config_.tracking), own(last_, part), own(fast_, -part)});
  outbox.zero(last_);
  follow(part_done(step, config_.period), outbox);
  if (config_.period > 1 && step.kind.periodic) follow(part_done(step, config_.period, 1), outbox);
}

void Dpa::follow(double done, Outbox& outbox) const {
  const double a = geometric(config_.average_from, config_.average_to, done);
  outbox.combine(kModel, {own(kModel, 1 - a), own(fast_, a)});
}

}  // namespace consim::sim
