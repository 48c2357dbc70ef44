// Scenario keys of DiLoCo-style algorithms, whose nodes take H local steps and then one joint outer
// step on their pseudo-gradients.
//
//   outer_steps<Config>().add(…)      // for Config::part()
//
// Config must have the members `period` and `outer_learning_rate`, and for
// outer_steps_with_momentum also `outer_momentum`.
#pragma once

#include "base/description/tagged.h"

namespace consim::sim {

template <class Config>
description::Fields<Config> outer_steps() {
  using namespace description;
  return Fields<Config>()
      .add(&Config::period, integer<int>(1, 1'000'000),
           {.name = "period", .doc = "number of local steps H between outer steps"})
      .add(&Config::outer_learning_rate, number({.above = 0, .most = 1e6}),
           {.name = "outer_learning_rate", .doc = "learning rate α of the outer optimizer"});
}

template <class Config>
description::Fields<Config> outer_steps_with_momentum() {
  return outer_steps<Config>().add(
      &Config::outer_momentum, description::number({.least = 0, .below = 1}),
      {.name = "outer_momentum", .doc = "momentum μ of the outer optimizer"});
}

}  // namespace consim::sim
