#include "sim/algorithms/rules/event_triggered.h"

#include "base/description/tagged.h"

namespace consim::sim {

description::Part<EventTriggered::Config> EventTriggered::Config::part() {
  using namespace description;
  return {"event_triggered",
          "D-SGD in which a node sends its parameters only when they have changed enough; needs a "
          "fixed W",
          Fields<Config>()
              .add(&Config::threshold, number({.least = 0}),
                   {.name = "threshold",
                    .doc = "a node sends its parameters when their distance from those it last "
                           "sent exceeds this threshold θ"})
              .add(&Config::consensus_step, number({.above = 0, .most = 1}),
                   {.name = "consensus_step", .doc = "consensus step size γ toward the neighbors"})
              .add(&Config::per_learning_rate, flag(),
                   {.name = "per_learning_rate",
                    .doc = "multiply `threshold` by the learning rate, so that θ decays with it"})};
}

}  // namespace consim::sim
