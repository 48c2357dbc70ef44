#include "sim/kernel/critical_path.h"

#include <bit>
#include <cmath>

#include "sim/cluster/client_speeds.h"

namespace consim::sim {
namespace {

constexpr std::size_t kTimelinePerNode = 24, kLongestTimeline = 2048;
// The tree grows by at least this much between collections, and by this factor.
constexpr std::size_t kLeastGrowth = 8192, kGrowthFactor = 4;
// A use count that means a branch, a pending event or the timeline, so that the activity must stay.
constexpr std::uint8_t kNeeded = 2;

}  // namespace

CriticalPath::CriticalPath(const Cluster& cluster)
    : cluster_(cluster),
      links_(cluster),
      is_plain_(!links_.any() && cluster.loss.probability == 0 && !cluster.speeds),
      timeline_(
          std::min(kLongestTimeline, kTimelinePerNode * static_cast<std::size_t>(cluster.nodes))),
      slots_(static_cast<std::size_t>(cluster.nodes), std::vector<Slot>(4)),
      collectives_(slots_.size()),
      kept_(slots_.size()) {}

CriticalPath::Id CriticalPath::extend(Id parent, const Delay& delay, Role role) {
  const base::Time end =
      at(parent).end + std::min(delay.duration, base::kEndOfTime - at(parent).end);
  return append({end, {}, parent, delay.from, delay.to, delay.cause, role});
}

void CriticalPath::make_room(const Event& event) {
  std::vector<Slot>& ring = slots_[static_cast<std::size_t>(event.source)];
  while (slot(event).parent != kFree && slot(event).sequence != event.sequence) {
    std::vector<Slot> larger(2 * ring.size());
    for (const Slot& one : ring)
      if (one.parent != kFree) larger[one.sequence & (larger.size() - 1)] = one;
    ring = std::move(larger);
  }
}

void CriticalPath::schedules(const Event& event, std::span<const Delay> delays, Role role) {
  Id parent = here();
  for (const Delay& delay : delays)
    parent = extend(parent, delay, delay.cause == Cause::kOutage ? Role::kDelay : role);
  put(event, parent);
}

void CriticalPath::sends_with_care(const Event& message, const Sending& before) {
  const Loss& loss = cluster_.loss;
  const std::int64_t sent = copies(loss, cluster_.seed, place_of(message));
  Id parent = after_outage(message.source, before.offline);
  parent = extend(parent, {Cause::kTransfer, 0, 0, before.download}, Role::kCollective);
  parent = extend(parent, {Cause::kTransfer, message.source, message.source, before.on_host});
  parent = extend(parent, {Cause::kLatency, 0, 0, before.start});
  parent = extend(parent, on_route(message, Cause::kLatency, before.overhead));
  parent = extend(parent, on_route(message, Cause::kSlowStart, before.stall));
  const base::Duration between_clients = has_client_links(cluster_)
                                             ? base::transfer_time(message.size(), before.rate)
                                             : base::Duration{};
  const std::int64_t failed =
      loss.probability > 0 ? failures(loss, cluster_.seed, place_of(message)) : 0;
  if (failed > 0) {
    const auto [latency, transfer, rest] =
        links_.split({message.source, message.target, message.size()}, base::kMaxModeledDuration);
    const base::Duration copy = has_client_links(cluster_)
                                    ? before.latency + between_clients
                                    : latency.duration + transfer.duration - cluster_.link.overhead;
    const base::Duration lost =
        times(failed, loss.timeout) + (sent > 1 ? times(sent - 1, copy) : base::Duration{});
    parent = extend(parent, {Cause::kLoss, message.source, message.target, lost});
  }
  if (has_client_links(cluster_)) {
    const NodeId from = message.source;
    parent = extend(parent, {Cause::kLatency, from, from, before.latency});
    parent = extend(parent, {Cause::kTransfer, from, from, between_clients});
  }
  put(message, parent);
}

// The collective may take less than its delays, if a part of it is hidden behind computation, or
// more, if it shares links with other collectives.
void CriticalPath::begins(std::span<const NodeId> nodes, base::Interval time,
                          const Breakdown& breakdown, NodeId offline) {
  const auto node = [&](NodeId place) { return nodes[static_cast<std::size_t>(place)]; };
  const auto last_of = [&](NodeId one) -> Id& {
    return collectives_[static_cast<std::size_t>(one)];
  };
  const auto blocked =
      std::ranges::find_if(nodes, [&](NodeId one) { return at(last_of(one)).end == time.begin; });
  Id last = blocked != nodes.end() ? last_of(*blocked) : here();
  // A script's node may be in collectives of several groups, whose ends are still pending events.
  for (auto one = nodes.begin(); one != nodes.end() && at(last).end < time.begin; ++one)
    for (const Slot& pending : slots_[static_cast<std::size_t>(*one)])
      if (pending.parent != kFree && at(pending.parent).end == time.begin) last = pending.parent;
  const NodeId late = std::max(offline, 0);
  last = extend(last, {offline >= 0 ? Cause::kOutage : Cause::kWaiting, late, late,
                       time.begin - at(last).end});
  long double sum = 0, done = 0;
  for (const Delay& delay : breakdown.delays) sum += delay.duration.count();
  const long double scale = std::min(1.0L, (time.end - time.begin).count() / std::max(sum, 1.0L));
  const auto reach = [&](base::Time end, Cause cause, const Delay& hop) {
    last = append({end, {}, last, node(hop.from), node(hop.to), cause, Role::kCollective});
  };
  Delay longest;
  for (const Delay& delay : breakdown.delays) {
    done += delay.duration.count();
    reach(std::min(time.end, time.begin + base::Duration{std::llround(done * scale)}), delay.cause,
          delay);
    if (delay.duration > longest.duration) longest = delay;
  }
  reach(time.end, Cause::kQueueing, longest);
  for (const NodeId one : nodes) last_of(one) = last;
  for (const auto& [from, to, size] : breakdown.traffic) links_.add({node(from), node(to), size});
}

void CriticalPath::act_for(NodeId node, base::Time now) {
  const Id kept = kept_[static_cast<std::size_t>(node)];
  const Id last = at(kept).end == now ? kept : here();
  current_ = extend(last, {Cause::kWaiting, node, node, now - at(last).end});
}

template <class Visit>
void CriticalPath::for_each_head(const Visit& visit) {
  for (std::vector<Slot>& ring : slots_)
    for (Slot& one : ring)
      if (one.parent != kFree) visit(one.parent);
  for (Id& id : collectives_) visit(id);
  for (Id& id : kept_) visit(id);
  visit(current_ == kPending ? pending_.parent : current_);
}

// Returns for each activity 0 if nothing continues it, 1 if only one child does, or kNeeded.
std::vector<std::uint8_t> CriticalPath::count_uses() {
  std::vector<std::uint8_t> uses(tree_.size());
  std::fill_n(uses.begin(), std::min(timeline_, uses.size()), kNeeded);
  for_each_head([&](Id id) { uses[static_cast<std::size_t>(id)] = kNeeded; });
  for (std::size_t id = tree_.size(); id-- > 1;)
    if (uses[id] > 0) {
      std::uint8_t& parent = uses[static_cast<std::size_t>(tree_[id].parent)];
      parent = parent == 0 ? 1 : kNeeded;
    }
  return uses;
}

// Most branches die soon, so the costlier folding waits until the surviving tree has doubled.
void CriticalPath::collect(bool always_folds) {
  const std::vector<std::uint8_t> uses = count_uses();
  std::vector<Id> moved(tree_.size());
  std::size_t size = 0;
  for (std::size_t id = 0; id < tree_.size(); ++id)
    if (uses[id] > 0) {
      tree_[size] = tree_[id];
      tree_[size].parent = moved[static_cast<std::size_t>(tree_[id].parent)];
      moved[id] = static_cast<Id>(size++);
    }
  tree_.resize(size);
  for_each_head([&](Id& id) { id = moved[static_cast<std::size_t>(id)]; });
  if (always_folds || size >= fold_at_) {
    fold();
    fold_at_ = 2 * tree_.size() + kLeastGrowth;
  }
  std::size_t slots = 0;
  for (const std::vector<Slot>& ring : slots_) slots += ring.size();
  collect_at_ = kGrowthFactor * tree_.size() + slots + kLeastGrowth;
  tree_.reserve(std::bit_ceil(collect_at_));
}

void CriticalPath::add_delays(Id id, Result& sums) {
  const Activity& one = at(id);
  const base::Duration duration = one.end - at(one.parent).end;
  if (one.role != Role::kMessage)
    return (one.role == Role::kCollective ? sums.collective_delays : sums.delays)
        .push_back({one.cause, one.from, one.to, duration});
  if (has_client_links(cluster_))  // see sends_with_care
    return sums.delays.push_back({Cause::kQueueing, 0, 0, duration});
  const base::Duration overhead = cluster_.link.overhead;  // it precedes the activity
  auto parts = links_.split({one.from, one.to, one.size}, overhead + duration);
  parts.front().duration -= overhead;
  sums.delays.insert(sums.delays.end(), parts.begin(), parts.end());
}

void CriticalPath::fold() {
  const std::vector<std::uint8_t> uses = count_uses();
  const std::size_t fixed = std::min(timeline_, tree_.size());
  std::vector<Activity> folded(tree_.begin(), tree_.begin() + static_cast<std::ptrdiff_t>(fixed));
  std::vector<Id> moved(tree_.size());
  const auto new_id = [&](Id& id) {
    if (static_cast<std::size_t>(id) >= fixed) id = moved[static_cast<std::size_t>(id)];
  };
  Result sums;
  for (std::size_t end = fixed; end < tree_.size(); ++end) {
    if (uses[end] != kNeeded) continue;
    auto id = static_cast<Id>(end);
    do add_delays(std::exchange(id, at(id).parent), sums);
    while (uses[static_cast<std::size_t>(id)] != kNeeded);
    new_id(id);
    for (const Role role : {Role::kDelay, Role::kCollective}) {
      std::vector<Delay>& delays = role == Role::kDelay ? sums.delays : sums.collective_delays;
      merge_delays(delays);
      for (const auto& [cause, from, to, duration] : delays) {
        const base::Time time = folded[static_cast<std::size_t>(id)].end + duration;
        folded.push_back({time, {}, id, from, to, cause, role});
        id = static_cast<Id>(folded.size() - 1);
      }
      delays.clear();
    }
    moved[end] = id;
  }
  for_each_head(new_id);
  tree_.assign(folded.begin(), folded.end());
}

// A run that was interrupted may have advanced to the first byte of a message.
CriticalPath::Result CriticalPath::finish(base::Time now) {
  const Id last = here();
  current_ = extend(last, {Cause::kWaiting, 0, 0, now - at(last).end});
  Result result;
  for (std::size_t id = 1; id < std::min(timeline_, tree_.size()); ++id) {
    const Activity& one = tree_[id];
    const base::Time begin = at(one.parent).end;
    result.timeline.push_back({one.role, {one.cause, one.from, one.to, one.end - begin}, begin});
  }
  for (Id id = current_; id > 0; id = at(id).parent) {
    add_delays(id, result);
    if (id <= std::ssize(result.timeline))
      result.timeline[static_cast<std::size_t>(id - 1)].is_critical = true;
  }
  merge_delays(result.delays);
  merge_delays(result.collective_delays);
  return result;
}

void CriticalPath::check_loaded() const {
  const auto require = [](bool holds) { base::require_loaded(holds, "invalid critical path"); };
  const auto is_id = [&](Id id) { return id >= 0 && id < std::ssize(tree_); };
  const auto is_node = [&](NodeId node) { return node >= 0 && node < cluster_.nodes; };
  const auto is_valid = [&](const Activity& one) {
    return is_node(one.from) && is_node(one.to) && one.cause <= Cause::kLast &&
           one.role <= Role::kCollective && one.end >= base::kStart &&
           one.end <= base::kEndOfTime && one.size.count >> kSizeBits == 0;
  };
  require(slots_.size() == kept_.size() && collectives_.size() == kept_.size());
  require(!tree_.empty() && tree_[0].end == base::kStart && tree_[0].parent == 0);
  for (Id id = 1; id < std::ssize(tree_); ++id)
    require(is_valid(at(id)) && at(id).parent >= 0 && at(id).parent < id &&
            at(at(id).parent).end < at(id).end);
  require(current_ == kPending ? is_valid(pending_) && is_id(pending_.parent) : is_id(current_));
  require(std::ranges::all_of(collectives_, is_id));
  for (const std::vector<Slot>& ring : slots_) {
    require(std::has_single_bit(ring.size()));
    for (const Slot& one : ring) require(one.parent == kFree || is_id(one.parent));
  }
}

}  // namespace consim::sim
