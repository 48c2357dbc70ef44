#include "sim/cluster/group_cost.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "sim/cluster/network_cost.h"

namespace consim::sim {
namespace {

// Adds up the rounds of a collective. Nodes are numbered modulo n.
class Rounds {
 public:
  Rounds(const Cluster& group, const GroupCall& call) : group_(group), call_(call) {
    cost_.sent = cost_.received = std::vector<base::Bytes>(call.bytes.size());
    if (group.link.sharing == Sharing::kFlows) flows_.emplace(group.fabric);
  }

  GroupCost all_reduce() && {
    const CollectiveCost cost = all_reduce_cost(group_, group_.all_reduce, block(0));
    for (int i = 0; i < n_; ++i) cost_.sent[index(i)] = cost.bytes_of(i);
    return {cost.duration, cost_.sent, cost_.sent};
  }
  // Node i starts with block i − `lag`, and then forwards the block that it has just received.
  GroupCost ring(int lag) && {
    for (int k = 0; k < n_ - 1; ++k) {
      for (int i = 0; i < n_; ++i) send(i, i + 1, block(i + n_ - lag - k));
      call_.is_nccl ? round_.clear() : end_round();
    }
    if (!call_.is_nccl || n_ == 1) return cost_;
    const base::Bytes largest{std::ranges::max(call_.bytes).at(0)};
    return lasting(ring_pass(n_ - 1, largest, ring_hops(group_, largest)));
  }
  GroupCost chain(bool to_root) && {
    if (n_ == 1) return cost_;
    const std::vector<RingHop> ring = ring_hops(group_, block(0));
    std::vector<RingHop> hops;
    for (int i = call_.root + to_root; std::ssize(hops) < n_ - 1; ++i) {
      send(i, i + 1, block(0));
      hops.push_back(ring[index(i) % ring.size()]);
    }
    return lasting(chain_pass(block(0), hops));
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
    for (int k = 1; k < n_; ++k, end_round())
      for (int i = 0; i < n_; ++i) send(i, i + k, {});
    const base::Duration latency = cost_.duration - once;
    return lasting(faster_protocol(latency, once, 2 * once - latency));
  }
  GroupCost barrier() && {
    for (int span = 1; span < n_; span *= 2, end_round())
      for (int i = 0; i < n_; ++i) send(i, i + span, {});
    return cost_;
  }

 private:
  std::size_t index(int node) const { return static_cast<std::size_t>(node % n_); }
  base::Bytes block(int of, int to = 0) const { return {call_.bytes.at(index(of)).at(index(to))}; }

  GroupCost lasting(base::Duration duration) {
    cost_.duration = std::min(duration, base::kMaxModeledDuration);
    return cost_;
  }
  void send(int from, int to, base::Bytes size, bool is_reversed = false) {
    if (is_reversed) std::swap(from, to);
    cost_.sent[index(from)].count += size.count;
    cost_.received[index(to)].count += size.count;
    round_.push_back({{from % n_, to % n_}, size});
  }
  void end_round() {
    cost_.duration += flows_ ? on_fabric() : on_ports();
    cost_.duration = std::min(cost_.duration, base::kMaxModeledDuration);
    round_.clear();
  }
  base::Duration on_fabric() {
    for (auto& [hosts, size] : round_)
      hosts = {host_of(group_, hosts.from), host_of(group_, hosts.to)};
    return group_.link.overhead + flow_time(flows_.value(), round_);
  }
  base::Duration on_ports() const {
    Network network(group_.link, n_);
    base::Time end = base::kStart;
    for (const auto& [nodes, size] : round_)
      end = std::max(
          end,
          group_.link.sharing == Sharing::kNone
              ? network.deliver_directly(base::kStart, size)
              : network.arrive(nodes.to, network.depart(nodes.from, base::kStart, size), size));
    return end - base::kStart;
  }

  const Cluster& group_;
  const GroupCall& call_;
  int n_ = group_.nodes;
  std::optional<Flows> flows_;
  std::vector<SizedMessage> round_;
  GroupCost cost_;
};

}  // namespace

GroupCost group_cost(const Cluster& cluster, const GroupCall& call) {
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

}  // namespace consim::sim
