#include "sim/algorithms/rules/sgp.h"

#include "base/description/tagged.h"
#include "topologies/spec.h"

namespace consim::sim {

description::Part<Sgp::Config> Sgp::Config::part() {
  return {
      "sgp",
      "stochastic gradient push: D-SGD for directed and irregular graphs, with `mixing = "
      "\"column_stochastic\"`",
      description::Fields<Config>().add(
          &Config::order, order_format(),
          {.name = "order",
           .doc =
               "as in `dsgd`; `combine_then_adapt`, which overlaps communication with computation, "
               "is overlap SGP"})};
}

std::optional<Refusal> Sgp::refused_topology(const topologies::Topology& topology) const {
  const topologies::MixingCheck check = topologies::check_mixing(topology);
  if (!check.column_stochastic())
    return Refusal{"a W whose columns don't sum to 1", "mixing = \"column_stochastic\""};
  return check_connected(topology);
}

// In terms of z = x/w, the step x − ηu is z − ηu/w.
void Sgp::adapt(const RuleStep& step, Outbox& outbox) const {
  if (step.weight == 1) {
    outbox.apply();
    return;
  }
  outbox.combine(last_, {own(kModel)});
  outbox.apply();
  outbox.combine(kModel, {own(kModel, 1 / step.weight), own(last_, 1 - 1 / step.weight)});
  outbox.zero(last_);
}

}  // namespace consim::sim
