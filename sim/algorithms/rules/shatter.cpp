#include "sim/algorithms/rules/shatter.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/description/tagged.h"
#include "topologies/spec.h"

namespace consim::sim {

description::Part<Shatter::Config> Shatter::Config::part() {
  using namespace description;
  return {
      "shatter",
      "Shatter: D-SGD that gossips each model fragment with different neighbors; meant for "
      "topologies that are resampled in each round",
      Fields<Config>()
          .add(&Config::pieces, integer<int>(1, 1000),
               {.name = "fragments", .doc = "number of model fragments K"})
          .add(&Config::random_fragments, flag(),
               {.name = "random_fragments",
                .doc = "make each fragment a random subset of every tensor, as published, "
                       "instead of a contiguous range"})
          .add(
              &Config::virtual_nodes, or_auto(flag()),
              {.name = "virtual_nodes",
               .doc = "draw the `epidemic` graph on K virtual nodes per node, as published, "
                      "instead of one graph per fragment; `auto`: if the topology is `epidemic`"})};
}

std::optional<Refusal> Shatter::refused_topology(const topologies::Topology& topology) const {
  const auto* graph = std::get_if<topologies::Epidemic>(&topology.spec.family);
  if (!pieces_.virtual_nodes || (graph == nullptr && !needs_epidemic_)) return {};
  if (graph == nullptr || topology.spec.mixing != topologies::default_mixing(graph->facts()))
    return Refusal{
        "virtual_nodes on " + to_string(topology.spec),
        "the family \"epidemic\" with its default mixing weights, or virtual_nodes = false"};
  constexpr std::int64_t kMaxEdgeEnds = 100'000'000;
  const std::int64_t nodes = std::int64_t{topology.mixing.nodes()} * pieces_.count;
  const std::string found = fmt::format("{} virtual nodes of degree {}", nodes, graph->degree);
  if (nodes * std::max(graph->degree, 1) > kMaxEdgeEnds)
    return Refusal{found, fmt::format("a product of at most {}", kMaxEdgeEnds)};
  if (graph->degree >= nodes || nodes * graph->degree % 2 != 0)
    return Refusal{found, "an even number of fragments that exceeds the degree"};
  return {};
}

}  // namespace consim::sim
