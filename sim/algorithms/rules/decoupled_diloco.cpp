#include "sim/algorithms/rules/decoupled_diloco.h"

#include "sim/algorithms/rules/outer_steps.h"

namespace consim::sim {

description::Part<DecoupledDiLoCo::Config> DecoupledDiLoCo::Config::part() {
  using namespace description;
  return {
      "decoupled_diloco",
      "Decoupled DiLoCo, asynchronous: nodes average one model fragment at a time, as soon as a "
      "quorum is ready",
      outer_steps_with_momentum<Config>()
          .add(&Config::parts, integer<int>(1, 1000),
               {.name = "fragments",
                .doc = "number of model fragments P, which are averaged in turn"})
          .add(&Config::kept, number({.least = 0, .below = 1}),
               {.name = "local_weight",
                .doc = "weight κ of a node's local parameters when it merges an average"})
          .add(&Config::quorum, number({.above = 0, .most = 1}),
               {.name = "quorum", .doc = "fraction of the nodes that an average waits for"})
          .add(&Config::grace, duration(Zero::kAllowed),
               {.name = "grace",
                .doc = "how long an average waits for the remaining nodes once the quorum is met"})
          .add(&Config::radial_average, flag(),
               {.name = "radial_average",
                .doc = "average the norms and the directions of the pseudo-gradients separately, "
                       "as published"})
          .add(&Config::plain_average_for, or_auto(list_of(any_text())),
               {.name = "plain_average_for",
                .doc = "names of layers or parameters that `radial_average` leaves out; `auto`: "
                       "the embeddings, as published"})};
}

DecoupledDiLoCo::DecoupledDiLoCo(const Config& config, Variables& variables)
    : config_(config),
      outer_({.period = config.period,
              .outer_learning_rate = config.outer_learning_rate,
              .outer_momentum = config.outer_momentum,
              .parts = config.parts,
              .delay = 1,
              .kept = config.kept},
             variables) {
  if (config.radial_average)
    variables.average_radially(outer_.moved(),
                               {config.plain_average_for.value_or(std::vector<std::string>())});
}

}  // namespace consim::sim
