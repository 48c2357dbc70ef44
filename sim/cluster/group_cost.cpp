#include "sim/cluster/group_cost.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "sim/cluster/gloo.h"
#include "sim/cluster/idle_network.h"
#include "sim/cluster/nccl.h"
#include "sim/cluster/network_cost.h"

namespace consim::sim {
namespace {

// Adds up the rounds of a collective. Nodes are numbered modulo n.
class Rounds {
 public:
  Rounds(const Cluster& group, const GroupCall& call) : group_(group), call_(call) {}

  // Node i starts with block i − `lag`, and then forwards the block that it has just received.
  void ring(int lag) {
    const base::Bytes largest{std::ranges::max(call_.bytes).at(0)};
    const bool are_equal = std::ranges::min(call_.bytes).at(0) == largest.count;
    const bool is_plain = !call_.is_nccl && !call_.is_gloo;
    for (int i = 0; are_equal && i < n_; ++i) send(i, i + 1, {(n_ - 2) * largest.count});
    for (int k = are_equal ? n_ - 2 : 0; k < n_ - 1; ++k) {  // equal rounds are added up at once
      round_.clear();
      for (int i = 0; i < n_; ++i) send(i, i + 1, block(i + n_ - lag - k));
      if (is_plain && !are_equal) end_round();
    }
    if (is_plain) return are_equal ? end_round(n_ - 1) : void();
    if (call_.is_gloo) {
      cost_ = gloo_ring(group_, {2 * (n_ - 1), {base::divide_up(largest.count, 2)}, 1});
    } else if (Nccl nccl(group_); nccl.servers() > 1) {
      cost_ = nccl.ring(n_ - 1, largest);
    } else {
      const std::vector<RingHop> hops = ring_hops(group_, largest);
      lasting(ring_pass(n_ - 1, largest, hops));
      cost_.breakdown.delays =
          network_.split(chain_of_ring(n_ - 1, largest, hops), hops, 0, largest, cost_.duration);
      cost_.add(network_.resends({n_, n_ - 1}, hops, 0, largest));
    }
    place_on_ring();
  }
  void chain(bool to_root) {
    const std::vector<RingHop> ring = ring_hops(group_, block(0));
    const int first = call_.root + to_root;
    std::vector<RingHop> hops;
    for (int i = first; std::ssize(hops) < n_ - 1; ++i) {
      send(i, i + 1, block(0));
      hops.push_back(ring[index(i) % ring.size()]);
    }
    lasting(chain_pass(block(0), hops));
    cost_.breakdown.delays =
        network_.split(chain_of_message(block(0), hops), hops, first, block(0), cost_.duration);
    cost_.add(network_.resends({1, n_ - 1}, hops, first, block(0)));
    place_on_ring();
  }
  // The parent of a node lacks the highest bit of its number, so the bits count its depth.
  void tree() {
    for (int depth = 1; 1 << depth <= n_; ++depth) {
      for (unsigned i = 1; std::cmp_less(i, n_); ++i)
        if (std::popcount(i) == depth)
          send(call_.root + static_cast<int>(i - std::bit_floor(i)),
               call_.root + static_cast<int>(i), block(0));
      if (depth == 1) await_receivers();  // the others have had time to say so
      network_.stream(std::exchange(round_, {}), cost_);
    }
  }
  void star(bool to_root) {
    for (int i = 0; i < n_; ++i)
      if (i != call_.root) send(call_.root, i, block(i), to_root);
    await_receivers();
    end_round();
  }
  void reduce_on_ring() {
    GlooPass pass = gloo_pass(n_, block(0));
    for (std::vector<std::int64_t>& bytes : call_.bytes)
      bytes.at(0) = base::divide_up(bytes.at(0), n_);
    if (call_.is_gloo) {
      pass.segments += pass.segments / (n_ - 1) - 2;  // its loop also passes on the last chunk
      cost_ = gloo_ring(group_, pass);
      for (int i = 0; i < n_; ++i) send(i, i + n_ - 1, {pass.segments * pass.segment.count});
      if (group_.link.sharing == Sharing::kFlows) cost_.breakdown.traffic = round_;
      round_.clear();
    } else {
      ring(1);
    }
    star(true);
  }
  void all_to_all() {
    for (int k = 1; k < n_; ++k, end_round())
      for (int i = 0; i < n_; ++i) send(i, i + k, block(i, i + k));
  }
  void gloo_all_to_all() {
    send_to_all();
    await_receivers();
    // In step k, it sends to node k − 1 and then announces its receive from node n − 1 − k.
    const auto late = std::ranges::stable_partition(
        round_, [&](const Transfer& one) { return one.to != n_ - 1 || 2 * (one.from + 1) > n_; });
    const std::vector second(late.begin(), late.end());
    round_.erase(late.begin(), late.end());
    network_.stream(round_, cost_);
    network_.stream(second, cost_);
  }
  void nccl_all_to_all() {
    if (Nccl nccl(group_); nccl.servers() > 1) {
      send_to_all();
      cost_ = nccl.all_to_all(round_);
      return;
    }
    all_to_all();
    const CollectiveCost once = std::exchange(cost_, {});
    for (int k = 1; k < n_; ++k, end_round())
      for (int i = 0; i < n_; ++i) send(i, i + k, {});
    const base::Duration latency = std::exchange(cost_, once).duration, plain = once.duration;
    cost_.add(
        {Cause::kLatency, 0, 0, faster_protocol(latency, plain, 2 * plain - latency) - plain});
  }
  void barrier() {
    for (int span = 1; span < n_; span *= 2) {
      for (int i = 0; i < n_; ++i) send(i, i + span, {});
      await_receivers();
      end_round();
    }
  }

  GroupCost total() && {
    cost_.copies = mean_copies(group_.loss);
    for (base::Bytes& bytes : sent_) bytes = cost_.with_copies(bytes);
    for (Transfer& one : cost_.breakdown.traffic) one.size = cost_.with_copies(one.size);
    return {cost_.duration, std::move(sent_), std::move(received_), std::move(cost_.breakdown)};
  }

 private:
  std::size_t index(int node) const { return static_cast<std::size_t>(node % n_); }
  base::Bytes block(int of, int to = 0) const { return {call_.bytes.at(index(of)).at(index(to))}; }

  void lasting(base::Duration duration) {
    cost_.duration = std::min(duration, base::kMaxModeledDuration);
  }
  void place_on_ring() {
    cost_.breakdown.traffic.clear();
    for (int i = 0; group_.link.sharing == Sharing::kFlows && i < n_; ++i)
      cost_.breakdown.traffic.push_back({i, (i + 1) % n_, sent_[index(i)]});
  }
  void send(int from, int to, base::Bytes size, bool is_reversed = false) {
    if (is_reversed) std::swap(from, to);
    sent_[index(from)].count += size.count;
    received_[index(to)].count += size.count;
    round_.push_back({from % n_, to % n_, size});
  }
  void send_to_all() {
    for (int i = 0; i < n_; ++i)
      for (int k = 1; k < n_; ++k) send(i, i + k, block(i, i + k));
  }
  // With gloo, the receivers of a round first tell the senders that they are ready.
  void await_receivers() {
    if (!call_.is_gloo) return;
    Delay longest{Cause::kLatency};
    for (const Transfer& one : round_)
      if (const Route* back = network_.route({one.to, one.from}); !back)
        longest.duration = group_.link.latency;
      else if (back->latency > longest.duration)
        longest = {Cause::kLatency, one.to, one.from, back->latency};
    cost_.add(longest);
  }
  void end_round(int count = 1) {
    lasting(cost_.duration + network_.run(round_, count, cost_.breakdown));
    round_.clear();
  }

  const Cluster& group_;
  GroupCall call_;
  int n_ = group_.nodes;
  IdleNetwork network_{group_};
  std::vector<Transfer> round_;
  std::vector<base::Bytes> sent_ = std::vector<base::Bytes>(call_.bytes.size()), received_ = sent_;
  CollectiveCost cost_{};
};

void add_rounds(Rounds& rounds, const GroupCall& call) {
  using enum GroupOperation;
  switch (call.operation) {
    case kAllGather:
    case kReduceScatter:
      return rounds.ring(call.operation == kAllGather ? 0 : 1);
    case kBroadcast:
      return call.is_nccl ? rounds.chain(false) : rounds.tree();
    case kReduce:
      return call.is_nccl ? rounds.chain(true) : rounds.reduce_on_ring();
    case kScatter:
    case kGather:
      return rounds.star(call.operation == kGather);
    case kAllToAll:
      if (call.is_gloo) return rounds.gloo_all_to_all();
      return call.is_nccl ? rounds.nccl_all_to_all() : rounds.all_to_all();
    default:
      return rounds.barrier();
  }
}

GroupCost cost_in_rounds(const Cluster& cluster, const GroupCall& call) {
  const Cluster group = call.is_nccl ? as_nccl(cluster) : cluster;
  Rounds rounds(group, call);
  if (group.nodes > 1) add_rounds(rounds, call);
  return std::move(rounds).total();
}

GroupCost cost_of_all_reduce(const Cluster& group, AllReduce kind, base::Bytes size) {
  const CollectiveCost cost = all_reduce_cost(group, kind, size);
  GroupCost all{.duration = cost.duration,
                .breakdown = cost.breakdown,
                .kind = cost.kind,
                .stream = cost.stream};
  for (base::NodeId i = 0; i < group.nodes; ++i)
    all.sent.push_back(cost.with_copies(all.received.emplace_back(cost.bytes_of(i))));
  return all;
}

GroupCost cost_of_call(const Cluster& cluster, const GroupCall& call) {
  using enum AllReduce;
  const AllReduce own = call.is_nccl ? kNccl : call.is_gloo ? kGloo : kRing;
  if (call.operation == GroupOperation::kAllReduce)
    return cost_of_all_reduce(cluster, cluster.all_reduce == kBackend ? own : cluster.all_reduce,
                              {call.bytes.at(0).at(0)});
  if (call.operation == GroupOperation::kReduceScatter && call.is_gloo) {
    base::Bytes whole;
    for (const std::vector<std::int64_t>& block : call.bytes) whole.count += block.at(0);
    return cost_of_all_reduce(cluster, kGloo, whole);
  }
  GroupCost cost = cost_in_rounds(cluster, call);
  cost.kind = own;
  if (cluster.nodes > 1)
    cost.stream = ring_stream(cluster, own, cluster.nodes - 1, std::ranges::max(cost.sent));
  return cost;
}

}  // namespace

GroupCost group_cost(const Cluster& cluster, const GroupCall& call) {
  GroupCost cost = cost_of_call(cluster, call);
  cost.breakdown.compact();
  cost.breakdown.traffic.shrink_to_fit();
  return cost;
}

}  // namespace consim::sim
