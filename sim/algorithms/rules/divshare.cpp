#include "sim/algorithms/rules/divshare.h"

#include "base/description/tagged.h"

namespace consim::sim {

description::Part<DivShare::Config> DivShare::Config::part() {
  using namespace description;
  return {"divshare",
          "DivShare, asynchronous: nodes send each fragment of their models to random neighbors",
          Fields<Config>()
              .add(&Config::pieces, integer<int>(1, 1000),
                   {.name = "fragments",
                    .doc = "number of model fragments K",
                    .former = {spelled("pieces")}})
              .add(&Config::copies, integer<int>(1, 1000),
                   {.name = "copies",
                    .doc = "number of neighbors J that receive each fragment in a step; capped at "
                           "the degree"})};
}

std::optional<Refusal> DivShare::refused_topology(const topologies::Topology& topology) const {
  if (auto refusal = check_fixed_w(topology)) return refusal;
  return check_connected(topology);
}

}  // namespace consim::sim
