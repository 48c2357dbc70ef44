#include "sim/algorithms/rules/gossip_pga.h"

#include "base/description/tagged.h"

namespace consim::sim {

description::Part<GossipPga::Config> GossipPga::Config::part() {
  using namespace description;
  return {
      "gossip_pga", "Gossip-PGA: D-SGD with a global average every `period` steps",
      Fields<Config>().add(&Config::period, integer<int>(1, 1'000'000),
                           {.name = "period", .doc = "number of steps H between global averages"})};
}

}  // namespace consim::sim
