#include "sim/algorithms/rules/divshare.h"

#include "base/description/tagged.h"

namespace consim::sim {

description::Part<DivShare::Config> DivShare::Config::part() {
  using namespace description;
  return {"divshare",
          "DivShare, asynchronous: nodes send each fragment of their models to random neighbors",
          Fields<Config>()
              .add(&Config::pieces, integer<int>(1, 1000),
                   {.name = "fragments", .doc = "number of model fragments K"})
              .add(&Config::copies, or_auto(integer<int>(1, 1000)),
                   {.name = "copies",
                    .doc = "number of neighbors J that receive each fragment in a step; capped at "
                           "the degree; `auto`: ⌈log₂ n⌉ for n nodes, as published"})
              .add(&Config::random_fragments, flag(),
                   {.name = "random_fragments",
                    .doc = "make each fragment a random subset of every tensor, as published, "
                           "instead of a contiguous range"})
              .add(&Config::drop_stale, flag(),
                   {.name = "drop_stale",
                    .doc = "drop the fragments that are still queued when the next ones are ready, "
                           "as published"})};
}

std::optional<Refusal> DivShare::refused_topology(const topologies::Topology& topology) const {
  if (auto refusal = check_fixed_w(topology)) return refusal;
  return check_connected(topology);
}

}  // namespace consim::sim
