#include "run/assembly/membership.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/errors.h"

namespace consim::run {

using base::NodeId;
using topologies::MixingMatrix;
using topologies::MixingSequence;
using topologies::MixingWeight;

namespace {

/// Builds a sparse mixing matrix row by row.
class Rows {
 public:
  void add(MixingWeight entry) { entries_.push_back(entry); }
  void end() { start_.push_back(std::ssize(entries_)); }
  MixingMatrix matrix() && { return {std::move(start_), std::move(entries_)}; }

 private:
  std::vector<std::int64_t> start_ = {0};
  std::vector<MixingWeight> entries_;
};

// Restricts W to `nodes`. If W is row-stochastic, each node adds the weights of absent senders to
// its self-weight; otherwise it adds those of absent receivers.
MixingMatrix without_absent(const MixingMatrix& w, const std::vector<NodeId>& nodes) {
  std::vector<NodeId> place(static_cast<std::size_t>(w.nodes()), -1);
  for (std::size_t k = 0; k < nodes.size(); ++k)
    place[static_cast<std::size_t>(nodes[k])] = static_cast<NodeId>(k);
  const bool by_rows = topologies::check_mixing(w).row_stochastic();
  std::vector<double> kept(nodes.size());
  for (NodeId i = 0; i < w.nodes(); ++i)
    for (const MixingWeight& entry : w.row(i)) {
      const NodeId to = place[static_cast<std::size_t>(i)];
      const NodeId from = place[static_cast<std::size_t>(entry.column)];
      if (to >= 0 && from < 0 && by_rows) kept[static_cast<std::size_t>(to)] += entry.weight;
      if (to < 0 && from >= 0 && !by_rows) kept[static_cast<std::size_t>(from)] += entry.weight;
    }
  Rows rows;
  for (std::size_t k = 0; k < nodes.size(); ++k) {
    for (const MixingWeight& entry : w.row(nodes[k])) {
      const NodeId from = place[static_cast<std::size_t>(entry.column)];
      if (from >= 0) rows.add({from, entry.weight + (entry.column == nodes[k] ? kept[k] : 0)});
    }
    rows.end();
  }
  return std::move(rows).matrix();
}

MixingMatrix placed(const MixingMatrix& w, const std::vector<NodeId>& nodes, int all) {
  Rows rows;
  std::size_t k = 0;
  for (NodeId i = 0; i < all; ++i) {
    if (k == nodes.size() || nodes[k] != i)
      rows.add({i, 1});
    else
      for (const MixingWeight& entry : w.row(static_cast<int>(k++)))
        rows.add({nodes[static_cast<std::size_t>(entry.column)], entry.weight});
    rows.end();
  }
  return std::move(rows).matrix();
}

// Applies `change` to the mixing matrix of every round.
template <class Change>
MixingSequence changed(const MixingSequence& mixing, int nodes, const Change& change) {
  if (mixing.period() == 0)
    return {nodes, [=](std::int64_t round) { return change(mixing.draw(round)); }};
  std::vector<MixingMatrix> rounds;
  for (const MixingMatrix& w : mixing.rounds()) rounds.push_back(change(w));
  return MixingSequence(std::move(rounds));
}

}  // namespace

MixingSequence on_places(const MixingSequence& mixing, const std::vector<NodeId>& nodes, int all) {
  return changed(mixing, all, [=](const MixingMatrix& w) { return placed(w, nodes, all); });
}

topologies::Topology topology_among(const topologies::Topology& all,
                                    const std::vector<NodeId>& nodes) {
  const int count = static_cast<int>(nodes.size());
  if (count == all.mixing.nodes()) return all;
  try {
    return topologies::make_topology(topologies::parse_topology_spec(
        topologies::to_string(all.spec),
        std::vector{topologies::TopologyOption{"nodes", std::to_string(count)}}));
  } catch (const base::InputError&) {  // the family doesn't support this size
  }
  topologies::Topology some = all;
  some.mixing =
      changed(all.mixing, count, [=](const MixingMatrix& w) { return without_absent(w, nodes); });
  std::vector<topologies::Edge> edges;
  for (NodeId to = 0; to < count; ++to)
    for (const NodeId from : all.graph.in_neighbours(nodes[static_cast<std::size_t>(to)]))
      if (const auto place = std::ranges::lower_bound(nodes, from);
          place != nodes.end() && *place == from)
        edges.push_back({static_cast<NodeId>(place - nodes.begin()), to});
  some.graph = all.graph.directed() ? topologies::Graph::directed(count, edges)
                                    : topologies::Graph::undirected(count, edges);
  return some;
}

std::vector<sim::Newcomer> newcomers(const sim::Members& members, std::int64_t step) {
  const std::vector<NodeId> now = members.at(step);
  std::vector<NodeId> stay = now;
  std::erase_if(stay, [&](NodeId node) { return !members.has(node, step - 1); });
  std::vector<sim::Newcomer> all;
  for (const NodeId node : now) {
    if (members.has(node, step - 1)) continue;
    const auto next = std::ranges::upper_bound(stay, node);
    all.push_back({node, next == stay.end() ? stay.front() : *next});
  }
  return all;
}

std::vector<sim::MembershipSpan> checked_stays(const scenarios::Scenario& scenario,
                                               std::int64_t steps) {
  const int nodes = topologies::nodes(scenario.topology);
  std::vector<sim::MembershipSpan> stays =
      sim::stays_of(scenario.cluster.members, {nodes, steps, scenario.seed});
  const sim::Members members(nodes, stays);
  const std::vector<NodeId> byzantine =
      scenarios::clients(scenario) > nodes  // then clients are Byzantine, not nodes
          ? std::vector<NodeId>()
          : sim::attackers(scenario.cluster.attackers, nodes, scenario.seed);
  const auto is_honest = [&](NodeId node) { return !std::ranges::binary_search(byzantine, node); };
  const auto reject = [](std::int64_t step, const char* who) {
    throw base::InputError(
        {.key = "cluster.members",
         .what = fmt::format("{} in step {}", who, step),
         .allowed = "expected a node that is a member before and after this step"});
  };
  std::vector<std::int64_t> begins = members.changes();
  begins.insert(begins.begin(), 0);
  for (std::size_t i = 0; i < begins.size() && begins[i] < steps; ++i) {
    const std::vector<NodeId> there = members.at(begins[i]);
    if (std::ranges::none_of(there, is_honest))
      reject(begins[i], byzantine.empty() ? "no node is a member" : "no honest node is a member");
    if (i > 0 &&
        std::ranges::none_of(there, [&](NodeId node) { return members.has(node, begins[i - 1]); }))
      reject(begins[i], "all members are replaced");
  }
  return stays;
}

}  // namespace consim::run
