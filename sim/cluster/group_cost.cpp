#include "sim/cluster/group_cost.h"

#include <algorithm>
#include <utility>

#include "sim/cluster/idle_network.h"
#include "sim/cluster/network_cost.h"

namespace consim::sim {
namespace {

// Adds up the rounds of a collective. Nodes are numbered modulo n.
class Rounds {
 public:
  Rounds(const Cluster& group, const GroupCall& call) : group_(group), call_(call) {
    cost_.sent = cost_.received = std::vector<base::Bytes>(call.bytes.size());
  }

  GroupCost all_reduce() && {
    const CollectiveCost cost = all_reduce_cost(group_, group_.all_reduce, block(0));
    for (int i = 0; i < n_; ++i) cost_.sent[index(i)] = cost.bytes_of(i);
    return {cost.duration, cost_.sent, cost_.sent, cost.breakdown};
  }
  // Node i starts with block i − `lag`, and then forwards the block that it has just received.
  GroupCost ring(int lag) && {
    for (int k = 0; k < n_ - 1; ++k) {
      for (int i = 0; i < n_; ++i) send(i, i + 1, block(i + n_ - lag - k));
      call_.is_nccl ? round_.clear() : end_round();
    }
    if (!call_.is_nccl || n_ == 1) return cost_;
    const base::Bytes largest{std::ranges::max(call_.bytes).at(0)};
    const std::vector<RingHop> hops = ring_hops(group_, largest);
    lasting(ring_pass(n_ - 1, largest, hops));
    return pipelined(chain_of_ring(n_ - 1, largest, hops), hops, 0, largest);
  }
  GroupCost chain(bool to_root) && {
    if (n_ == 1) return cost_;
    const std::vector<RingHop> ring = ring_hops(group_, block(0));
    std::vector<RingHop> hops;
    for (int i = call_.root + to_root; std::ssize(hops) < n_ - 1; ++i) {
      send(i, i + 1, block(0));
      hops.push_back(ring[index(i) % ring.size()]);
    }
    lasting(chain_pass(block(0), hops));
    return pipelined(chain_of_message(block(0), hops), hops, call_.root + to_root, block(0));
  }
  GroupCost tree(bool to_root) && {
    for (int span = 1; span < n_; span *= 2, end_round())
      for (int i = 0; i < span && i + span < n_; ++i)
        send(call_.root + i, call_.root + i + span, block(0), to_root);
    return cost_;
  }
  GroupCost star(bool to_root) && {
    for (int i = 0; i < n_; ++i)
      if (i != call_.root) send(call_.root, i, block(i), to_root);
    if (n_ > 1) end_round();
    return cost_;
  }
  GroupCost all_to_all() && {
    for (int k = 1; k < n_; ++k, end_round())
      for (int i = 0; i < n_; ++i) send(i, i + k, block(i, i + k));
    if (!call_.is_nccl || n_ == 1) return cost_;
    const base::Duration once = cost_.duration;
    Breakdown breakdown = std::exchange(cost_.breakdown, {});
    for (int k = 1; k < n_; ++k, end_round())
      for (int i = 0; i < n_; ++i) send(i, i + k, {});
    const base::Duration latency = cost_.duration - once;
    lasting(faster_protocol(latency, once, 2 * once - latency));
    breakdown.delays.push_back({Cause::kLatency, 0, 0, cost_.duration - once});  // the protocol's
    cost_.breakdown = std::move(breakdown);
    return cost_;
  }
  GroupCost barrier() && {
    for (int span = 1; span < n_; span *= 2, end_round())
      for (int i = 0; i < n_; ++i) send(i, i + span, {});
    return cost_;
  }

 private:
  std::size_t index(int node) const { return static_cast<std::size_t>(node % n_); }
  base::Bytes block(int of, int to = 0) const { return {call_.bytes.at(index(of)).at(index(to))}; }

  void lasting(base::Duration duration) {
    cost_.duration = std::min(duration, base::kMaxModeledDuration);
  }
  GroupCost pipelined(const RingChain& chain, const std::vector<RingHop>& hops, int first,
                      base::Bytes chunk) {
    cost_.breakdown.delays = network_.split(chain, hops, first, chunk, cost_.duration);
    for (int i = 0; group_.link.sharing == Sharing::kFlows && i < n_; ++i)
      cost_.breakdown.traffic.push_back({i, (i + 1) % n_, cost_.sent[index(i)]});
    return cost_;
  }
  void send(int from, int to, base::Bytes size, bool is_reversed = false) {
    if (is_reversed) std::swap(from, to);
    cost_.sent[index(from)].count += size.count;
    cost_.received[index(to)].count += size.count;
    round_.push_back({from % n_, to % n_, size});
  }
  void end_round() {
    lasting(cost_.duration + network_.run(round_, 1, cost_.breakdown));
    round_.clear();
  }

  const Cluster& group_;
  const GroupCall& call_;
  int n_ = group_.nodes;
  IdleNetwork network_{group_};
  std::vector<Transfer> round_;
  GroupCost cost_;
};

GroupCost cost_in_rounds(const Cluster& cluster, const GroupCall& call) {
  using enum GroupOperation;
  // The all-reduce algorithm decides by itself whether it is NCCL's.
  const Cluster group = call.is_nccl && call.operation != kAllReduce ? as_nccl(cluster) : cluster;
  switch (call.operation) {
    case kAllReduce:
      return Rounds(group, call).all_reduce();
    case kAllGather:
    case kReduceScatter:
      return Rounds(group, call).ring(call.operation == kAllGather ? 0 : 1);
    case kBroadcast:
    case kReduce:
      if (call.is_nccl) return Rounds(group, call).chain(call.operation == kReduce);
      return Rounds(group, call).tree(call.operation == kReduce);
    case kScatter:
    case kGather:
      return Rounds(group, call).star(call.operation == kGather);
    case kAllToAll:
      return Rounds(group, call).all_to_all();
    case kBarrier:
      break;
  }
  return Rounds(group, call).barrier();
}

}  // namespace

GroupCost group_cost(const Cluster& cluster, const GroupCall& call) {
  GroupCost cost = cost_in_rounds(cluster, call);
  cost.breakdown.compact();
  cost.breakdown.traffic.shrink_to_fit();
  return cost;
}

}  // namespace consim::sim
