#include "sim/cluster/collective.h"

#include <bit>

#include "base/check.h"

namespace consim::sim {
namespace {

using Pattern = CollectiveExchange::Pattern;

struct Cost {
  const ExchangeTime& time;
  base::Bandwidth reduction;
  CollectiveCost total{};

  void exchange(CollectiveExchange exchange, int times = 1) {
    exchange.count = times;
    total.duration += times * time(exchange);
    total.bytes_sent.count += times * exchange.size.count;
  }
  void reduce(base::Bytes chunk, int times = 1) {
    total.duration += times * base::transfer_time(chunk, reduction);
  }
};

// Each group does a reduce-scatter and an all-gather of size.group − 1 exchanges each. In between,
// each node all-reduces its chunk, on a ring, with the nodes of the same rank in the other groups.
CollectiveCost rings(Cost cost, CollectiveSize size) {
  CONSIM_ASSERT(size.nodes % size.group == 0, size.nodes, size.group);
  const int groups = size.nodes / size.group;
  const base::Bytes chunk{base::divide_up(size.bytes.count, size.group)};
  if (size.group > 1) {
    cost.exchange({Pattern::kInGroup, chunk, size.group}, 2 * (size.group - 1));
    cost.reduce(chunk, size.group - 1);
  }
  if (groups > 1) {
    const base::Bytes part{base::divide_up(chunk.count, groups)};
    cost.exchange({Pattern::kNextGroup, part, size.group}, 2 * (groups - 1));
    cost.reduce(part, groups - 1);
  }
  return cost.total;
}

void halve_and_double(Cost& cost, base::Bytes size, int power, int pairs) {
  for (int parts = 2; parts <= power; parts *= 2) {
    const base::Bytes chunk{base::divide_up(size.count, parts)};
    cost.exchange({Pattern::kPartner, chunk, power / parts, pairs}, 2);
    cost.reduce(chunk);
  }
}

void double_recursively(Cost& cost, base::Bytes size, int power, int pairs) {
  for (int distance = 1; distance < power; distance *= 2) {
    cost.exchange({Pattern::kPartner, size, distance, pairs});
    cost.reduce(size);
  }
}

// `among` charges the exchanges among the remaining nodes, whose number is a power of two.
CollectiveCost doublings(Cost cost, CollectiveSize size, decltype(double_recursively) among) {
  const auto power = static_cast<int>(std::bit_floor(static_cast<unsigned>(size.nodes)));
  const int pairs = size.nodes - power;
  among(cost, size.bytes, power, pairs);
  if (pairs == 0) return cost.total;
  const base::Bytes sent = cost.total.bytes_sent;
  cost.exchange({Pattern::kToOdd, size.bytes, 0, pairs});
  cost.reduce(size.bytes);
  cost.exchange({Pattern::kToEven, size.bytes, 0, pairs});
  CollectiveCost total = cost.total;
  total.bytes_sent = sent;
  total.pairs = pairs;
  total.even = size.bytes;
  total.odd = {sent.count + size.bytes.count};
  return total;
}

// The participating nodes are renumbered, starting with the odd nodes of the pairs.
base::NodeId partner_of(const CollectiveExchange& exchange, base::NodeId node) {
  const base::NodeId paired = 2 * exchange.pairs;
  if (node < paired && node % 2 == 0) return -1;
  const int place = node < paired ? node / 2 : node - exchange.pairs;
  const int partner = place ^ exchange.distance;
  return partner < exchange.pairs ? 2 * partner + 1 : partner + exchange.pairs;
}

}  // namespace

void CollectiveCost::append(const CollectiveCost& other, int nodes) {
  std::vector<base::Bytes> both;
  for (base::NodeId node = 0; node < nodes; ++node)
    both.push_back({bytes_of(node).count + other.bytes_of(node).count});
  by_node = std::move(both);
  bytes_sent.count += other.bytes_sent.count;
  duration = std::min(duration + other.duration, base::kMaxModeledDuration);
  breakdown.delays.append_range(other.breakdown.delays);
  breakdown.traffic.append_range(other.breakdown.traffic);
}

base::NodeId target_of(const CollectiveExchange& exchange, base::NodeId node, int nodes) {
  const bool even = node % 2 == 0, paired = node < 2 * exchange.pairs;
  switch (exchange.pattern) {
    case Pattern::kInGroup:
      return (node + 1) % exchange.distance == 0 ? node + 1 - exchange.distance : node + 1;
    case Pattern::kNextGroup:
      return (node + exchange.distance) % nodes;
    case Pattern::kPartner:
      return partner_of(exchange, node);
    case Pattern::kToOdd:
      return paired && even ? node + 1 : -1;
    case Pattern::kToEven:
      break;
  }
  return paired && !even ? node - 1 : -1;
}

CollectiveCost all_reduce_cost(AllReduce kind, CollectiveSize size, const ExchangeTime& time,
                               base::Bandwidth reduction) {
  CONSIM_ASSERT(size.nodes >= 1, size.nodes);
  const Cost cost{time, reduction};
  switch (kind) {
    case AllReduce::kRing:
      return rings(cost, {size.nodes, size.bytes, size.nodes});
    case AllReduce::kHierarchical:
      return rings(cost, size);
    case AllReduce::kHalvingDoubling:
      return doublings(cost, size, halve_and_double);
    default:
      CONSIM_ASSERT(kind == AllReduce::kRecursiveDoubling, static_cast<int>(kind));
      return doublings(cost, size, double_recursively);
  }
}

}  // namespace consim::sim
