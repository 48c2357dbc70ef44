#include "sim/learning/schedules/learning_rate.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <numbers>

#include "base/description/fields.h"

namespace consim::sim {

std::int64_t RunLength::step_at(double fraction) const {
  const double product = fraction * static_cast<double>(steps);
  const double whole = std::round(product);
  const bool is_whole = std::abs(product - whole) <= 1e-9 * whole;
  return static_cast<std::int64_t>(is_whole ? whole : std::ceil(product));
}

std::uint32_t RunLength::step_of_epoch(double epoch) const {
  constexpr double kLast = std::numeric_limits<std::uint32_t>::max();
  return static_cast<std::uint32_t>(std::min(std::round(epoch * steps_per_epoch), kLast));
}

double LearningRate::at(std::int64_t step) const {
  if (given)
    return (*given)[static_cast<std::size_t>(
        std::clamp<std::int64_t>(step, 0, std::ssize(*given) - 1))];
  const auto t = static_cast<double>(step);
  const double warmup =
      warmup_steps ? static_cast<double>(*warmup_steps) : warmup_epochs * run.steps_per_epoch;
  if (t < warmup) return warmup_from + (peak - warmup_from) * t / warmup;
  if (schedule == Decay::kInverseSqrt)
    return peak * std::sqrt(std::max(1.0, warmup) / std::max(1.0, t));
  if (schedule == Decay::kCosine) {
    const double rest = std::max(1.0, static_cast<double>(run.steps) - warmup);
    const double part = std::min((t - warmup) / rest, 1.0);
    return end + (peak - end) * (1 + std::cos(std::numbers::pi * part)) / 2;
  }
  if (has_end()) {
    const auto steps = static_cast<double>(run.steps);
    const double decay = schedule == Decay::kLinear ? steps - warmup : decay_fraction * steps;
    return end + (peak - end) * std::clamp((steps - t) / std::max(1.0, decay), 0.0, 1.0);
  }
  double rate = peak;
  for (const double fraction : decay_at)
    if (step >= run.step_at(fraction)) rate *= decay_factor;
  return rate;
}

description::Format<LearningRate> LearningRate::format() {
  using namespace description;
  Fields<LearningRate> fields;
  fields
      .add(&LearningRate::peak, number({.least = 0, .most = 1e6}),
           {.name = "peak", .doc = "learning rate after the warm-up and before any decay"})
      .add(&LearningRate::warmup_from, number({.least = 0, .most = 1e6}),
           {.name = "warmup_from", .doc = "learning rate at the first step of the warm-up"})
      .add(&LearningRate::warmup_epochs, number({.least = 0, .most = 1e9}),
           {.name = "warmup_epochs",
            .doc = "number of epochs of linear warm-up from `warmup_from` to `peak`"})
      .add(&LearningRate::warmup_steps,
           optional(integer<std::int64_t>(0, std::numeric_limits<std::uint32_t>::max()),
                    "warmup_epochs applies"),
           {.name = "warmup_steps",
            .doc = "number of steps of the warm-up, instead of `warmup_epochs`"})
      .add(&LearningRate::decay_at, list_of(number({.above = 0, .below = 1})),
           {.name = "decay_at",
            .doc = "milestones of the step decay, as ascending fractions of the run"})
      .add(&LearningRate::decay_factor, number({.above = 0, .most = 1}),
           {.name = "decay_factor",
            .doc = "factor that multiplies the learning rate at each milestone"})
      .add(
          &LearningRate::schedule,
          choice<Decay>({{"steps", Decay::kSteps},
                         {"cosine", Decay::kCosine},
                         {"inverse_sqrt", Decay::kInverseSqrt},
                         {"linear", Decay::kLinear},
                         {"wsd", Decay::kWarmupStableDecay}}),
          {.name = "schedule",
           .doc = "learning rate schedule after the warm-up; `steps`: step decay by `decay_factor` "
                  "at each milestone in `decay_at`; `cosine`: cosine annealing from `peak` to "
                  "`end`; `inverse_sqrt`: proportional to the inverse square root of the step; "
                  "`linear`: linear decay from `peak` to `end`; `wsd`: warmup-stable-decay, which "
                  "stays at `peak` and then decays linearly to `end`"})
      .add(&LearningRate::end, number({.least = 0, .most = 1e6}),
           {.name = "end",
            .doc = "final learning rate of the schedules `cosine`, `linear` and `wsd`"})
      .add(&LearningRate::decay_fraction, number({.above = 0, .most = 1}),
           {.name = "decay_fraction", .doc = "final fraction of the run in which `wsd` decays"});
  return table(fields, {.section = true, .shorthand = "peak"});
}

}  // namespace consim::sim
