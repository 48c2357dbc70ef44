#include "sim/algorithms/rules/swift.h"

#include "base/description/tagged.h"

namespace consim::sim {

description::Part<Swift::Config> Swift::Config::part() {
  using namespace description;
  return {"swift", "SWIFT, asynchronous: nodes mix with the latest models that they have received",
          Fields<Config>().add(
              &Config::period, integer<std::uint32_t>(1, 1'000'000),
              {.name = "period", .doc = "number of a node's own steps between two mixings"})};
}

std::optional<Refusal> Swift::refused_topology(const topologies::Topology& topology) const {
  if (auto refusal = check_fixed_w(topology)) return refusal;
  return check_doubly_stochastic(topology);
}

}  // namespace consim::sim
