#include "sim/algorithms/rules/shatter.h"

#include "base/description/tagged.h"

namespace consim::sim {

description::Part<Shatter::Config> Shatter::Config::part() {
  using namespace description;
  return {"shatter",
          "Shatter: D-SGD that gossips each model fragment with different neighbors; meant for "
          "topologies that are resampled in each round",
          Fields<Config>().add(&Config::pieces, integer<int>(1, 1000),
                               {.name = "fragments",
                                .doc = "number of model fragments K",
                                .former = {spelled("pieces")}})};
}

}  // namespace consim::sim
