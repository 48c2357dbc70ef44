#include "sim/algorithms/rules/local_sgd.h"

#include <algorithm>
#include <cmath>
#include <limits>

#include "base/description/tagged.h"
#include "topologies/spec.h"

namespace consim::sim {
namespace {

// Whether the node's row is uniform on a set that includes it, and whose first node has that row
// too.
bool averages_its_group(const topologies::MixingMatrix& w, NodeId node) {
  using topologies::MixingWeight;
  const auto row = w.row(node);
  const auto is_uniform = [&](const MixingWeight& entry) {
    return std::abs(entry.weight * static_cast<double>(row.size()) - 1) < 1e-9 &&
           w.row(entry.column).size() == row.size() &&
           w.row(entry.column).front().column == row.front().column;
  };
  return row.size() <= std::numeric_limits<std::uint16_t>::max() &&
         std::ranges::count(row, node, &MixingWeight::column) == 1 &&
         std::ranges::all_of(row, is_uniform) &&
         std::ranges::equal(row, w.row(row.front().column), {}, &MixingWeight::column,
                            &MixingWeight::column);
}

}  // namespace

std::optional<Refusal> GroupSgd::refused_topology(const topologies::Topology& topology) const {
  const std::string expected =
      "with group_all_reduce, a fixed or periodic topology of groups, such as \"base\" on a power "
      "of degree + 1 nodes";
  if (topology.mixing.period() == 0)
    return Refusal{"a graph that is resampled in each round", expected};
  for (const topologies::MixingMatrix& w : topology.mixing.rounds())
    for (NodeId node = 0; node < w.nodes(); ++node)
      if (!averages_its_group(w, node))
        return Refusal{"a W that doesn't average within groups", expected};
  return {};
}

description::Part<LocalSgd::Config> LocalSgd::Config::part() {
  using namespace description;
  return {"local_sgd", "local SGD: `period` local steps, then gossip with the neighbors",
          Fields<Config>()
              .add(&Config::period, integer<int>(1, 1'000'000),
                   {.name = "period", .doc = "number of local steps H between exchanges"})
              .add(&Config::exact, flag(),
                   {.name = "exact",
                    .doc = "average over all nodes with an all-reduce instead of gossip"})
              .add(&Config::group_all_reduce, flag(),
                   {.name = "group_all_reduce",
                    .doc = "average with an all-reduce in each group of the topology, as Moshpit "
                           "SGD does; the result is that of gossip, with less traffic"})};
}

}  // namespace consim::sim
