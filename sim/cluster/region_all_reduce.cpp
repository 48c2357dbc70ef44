#include "sim/cluster/region_all_reduce.h"

#include <algorithm>
#include <cmath>
#include <map>
#include <set>

#include "sim/cluster/idle_network.h"

namespace consim::sim {
namespace {

using RegionMembers = std::vector<base::NodeId>;

std::vector<RegionMembers> occupied_regions(const Cluster& cluster) {
  std::map<int, RegionMembers> members;
  for (base::NodeId node = 0; node < cluster.nodes; ++node) {
    const auto host = static_cast<std::size_t>(host_of(cluster, node) / cluster.fabric.gpus);
    members[cluster.fabric.region_of[host]].push_back(node);
  }
  std::vector<RegionMembers> regions;
  for (auto& [region, nodes] : members) regions.push_back(std::move(nodes));
  return regions;
}

// Returns a round of the rings in all regions with at least `least` nodes.
std::vector<Transfer> within(const std::vector<RegionMembers>& regions, std::size_t least,
                             base::Bytes size) {
  std::vector<Transfer> messages;
  for (const RegionMembers& nodes : regions)
    for (std::size_t k = 0; nodes.size() >= least && k < nodes.size(); ++k)
      messages.push_back({nodes[k],
                          nodes[(k + 1) % nodes.size()],
                          {base::divide_up(size.count, std::ssize(nodes))}});
  return messages;
}

// With a and b nodes in two regions, their parts are measured in units of 1/(a b).
std::vector<Transfer> between(const std::vector<RegionMembers>& regions, base::Bytes size) {
  std::vector<Transfer> messages;
  for (std::size_t region = 0; region < regions.size(); ++region) {
    const RegionMembers &from = regions[region], &to = regions[(region + 1) % regions.size()];
    const std::size_t a = from.size(), b = to.size();
    for (std::size_t begin = 0, end = 0; begin < a * b; begin = end) {
      end = std::min((begin / b + 1) * b, (begin / a + 1) * a);
      const double bytes = static_cast<double>(size.count) * static_cast<double>(end - begin) /
                           static_cast<double>(a * b * regions.size());
      messages.push_back({from[begin / b], to[begin / a], {std::llround(std::ceil(bytes))}});
    }
  }
  return messages;
}

}  // namespace

CollectiveCost region_all_reduce(const Cluster& cluster, base::Bytes size) {
  const std::vector<RegionMembers> regions = occupied_regions(cluster);
  IdleNetwork network(cluster);
  CollectiveCost cost{};
  // Reduces in `count` rounds, and distributes the results in as many.
  const auto run = [&](const std::vector<Transfer>& messages, std::size_t count) {
    const auto rounds = static_cast<std::int64_t>(count);
    const base::Bytes largest = std::ranges::max(messages, {}, &Transfer::size).size;
    cost.duration += network.run(messages, 2 * rounds, cost.breakdown) +
                     rounds * base::transfer_time(largest, cluster.reduction);
    cost.duration = std::min(cost.duration, base::kMaxModeledDuration);
  };
  std::set<std::size_t> sizes = {1};
  for (const RegionMembers& nodes : regions) sizes.insert(nodes.size());
  for (auto smaller = sizes.begin(), next = std::next(smaller); next != sizes.end();
       smaller = next++)
    run(within(regions, *next, size), *next - *smaller);
  if (regions.size() > 1) run(between(regions, size), regions.size() - 1);
  cost.breakdown.compact();
  cost.by_node.resize(static_cast<std::size_t>(cluster.nodes));
  for (const Transfer& sent : cost.breakdown.traffic)
    cost.by_node[static_cast<std::size_t>(sent.from)].count += sent.size.count;
  cost.bytes_sent = std::ranges::max(cost.by_node);
  return cost;
}

}  // namespace consim::sim
