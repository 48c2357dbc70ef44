#include "scenarios/config/halving.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>

#include "base/description/fields.h"
#include "scenarios/config/scenario.h"

namespace consim::scenarios {

double Halving::end_of(int stage) const { return std::pow(factor, stage + 1 - stages); }

std::size_t Halving::values_in(int stage, std::size_t values) const {
  const auto divisor = static_cast<std::size_t>(factor);
  for (; stage > 0; --stage) values = (values + divisor - 1) / divisor;
  return values;
}

double Halving::whole_runs(std::size_t values) const {
  double sum = 0;
  for (int stage = 0; stage < stages; ++stage)
    sum += static_cast<double>(values_in(stage, values)) *
           (end_of(stage) - (stage == 0 ? 0 : end_of(stage - 1)));
  return sum;
}

std::string Halving::problem_with(const RunConfig& run) const {
  if (!run.has_evaluation_interval())
    return "the trial runs are evaluated only at their end, if at all";
  const std::optional<std::int64_t> length = run.evaluate_every_steps ? run.steps : run.epochs;
  if (!length) return {};
  const std::int64_t every = run.evaluate_every_steps.value_or(run.evaluate_every_epochs);
  std::int64_t last = 0;
  for (int stage = 0; stage < stages; ++stage) {
    const std::int64_t share = sim::RunLength{.steps = *length}.step_at(end_of(stage));
    const std::int64_t end = std::min(*length, (share + every - 1) / every * every);
    if (end == last)
      return fmt::format("stages {} and {} would both end with the evaluation after {} {}", stage,
                         stage + 1, run.evaluate_every_steps ? "step" : "epoch", end);
    last = end;
  }
  return {};
}

description::Format<Halving> Halving::format() {
  using namespace description;
  Fields<Halving> fields;
  fields
      .add(&Halving::stages, integer<int>(2, 10),
           {.name = "stages", .doc = "number of successive-halving stages", .required = true})
      .add(&Halving::factor, integer<int>(2, 10),
           {.name = "factor",
            .doc = "the best 1/`factor` of the candidates continue after each stage"});
  return table(fields, {.shorthand = "stages"});
}

}  // namespace consim::scenarios
