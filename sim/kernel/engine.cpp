#include "sim/kernel/engine.h"

#include <algorithm>
#include <bit>
#include <cstring>
#include <utility>

#include "base/check.h"
#include "sim/kernel/critical_path.h"
#include "sim/learning/swarm.h"

namespace consim::sim {
namespace {

constexpr std::size_t kNodesInCache = 4096;

std::uint64_t digest(const Event& event) {
  const auto time = static_cast<std::uint64_t>(event.time.time_since_epoch().count());
  const auto nodes = (static_cast<std::uint64_t>(event.target) << 32) |
                     static_cast<std::uint64_t>(static_cast<std::uint32_t>(event.source));
  const std::uint64_t order = static_cast<std::uint64_t>(event.sequence) * 8 +
                              static_cast<std::uint64_t>(event.event_class);
  return time * 0x9e3779b97f4a7c15u ^ nodes * 0xc2b2ae3d27d4eb4fu ^ order * 0x165667b19e3779f9u;
}

// Sets the bit-fields, which fill the last word. The compiler would write them one by one, and the
// next copy of the event would then wait for those stores.
void set_fields(Event& event, std::uint64_t size, EventClass event_class, EventKind kind) {
  static_assert(std::endian::native == std::endian::little && sizeof(Event) == 40);
  const std::uint64_t word =
      size | std::uint64_t{event_class} << kSizeBits | std::uint64_t{kind} << (kSizeBits + 4);
  std::memcpy(reinterpret_cast<std::byte*>(&event) + sizeof(Event) - sizeof word, &word,
              sizeof word);
}

bool is_modelled(base::Duration duration) {
  return duration.count() >= 0 && duration <= base::kMaxModeledDuration;
}

}  // namespace

Engine::Engine(const Cluster& cluster, Parts parts)
    : cluster_(cluster),
      members_(cluster.nodes, cluster.stays),
      algorithm_(parts.algorithm),
      swarm_(parts.swarm),
      observer_(parts.observer),
      stop_(parts.stop),
      activities_(parts.activities),
      path_(parts.path),
      sizes_(std::move(parts.sizes)),
      steps_(parts.algorithm.steps().end),
      asynchronous_(parts.algorithm.asynchronous()),
      network_(cluster.link, cluster.nodes),
      outages_(cluster.outages, cluster.nodes, cluster.seed),
      nodes_(static_cast<std::size_t>(cluster.nodes)),
      collectives_(cluster, sizes_),
      outbox_(parts.swarm ? Outbox::For::kLearning : Outbox::For::kTimingOnly) {
  CONSIM_ASSERT(cluster.nodes >= 1 && !cluster.step_time.empty(), cluster.nodes);
  sizes_.plain = cluster.message_size;
  CONSIM_ASSERT(is_modelled(cluster.link.latency), cluster.link.latency.count());
  CONSIM_ASSERT(is_modelled(cluster.link.overhead), cluster.link.overhead.count());
  if (cluster.link.sharing == Sharing::kFlows) flows_.emplace(cluster);
  if (Dispatch::is_needed(cluster)) dispatch_ = std::make_unique<Dispatch>(cluster);
}

void Engine::start() {
  for (NodeId node = 0; node < cluster_.nodes && !time_exhausted_; ++node) begin_step(node, 0);
}

void Engine::begin_step(NodeId node, std::uint32_t step) {
  if (asynchronous_ ? is_over() : step >= steps_ || !members_.has(node, step)) return;
  algorithm_.begin_step(node, step, outbox_);
  execute_intents(node);
}

Engine::Outcome Engine::run() {
  pause_ = time_exhausted_ || unreachable() || is_over();
  if (!pause_) report_ended();
  while (!queue_.empty() || (flows_ && flows_->any())) {
    if (pause_) return stopped();
    if (std::exchange(pause_requested_, false)) return Outcome::kPaused;
    if (stop_ != nullptr && stop_->load(std::memory_order_relaxed)) return Outcome::kPaused;
    if (flows_ && flows_->any() && !reaches(flows_->next(queue_, now_))) return stopped();
    const Event event = queue_.pop();
    if (nodes_.size() > kNodesInCache)
      for (const Event& next : queue_.coming()) prefetch(next);
    handle(event);
  }
  const Outcome outcome = stopped();
  return outcome == Outcome::kPaused ? Outcome::kFinished : outcome;
}

Engine::Outcome Engine::run_one() {
  if (flows_ && flows_->any()) reaches(flows_->next(queue_, now_));
  if (time_exhausted_) return Outcome::kTimeExhausted;
  if (queue_.empty()) return Outcome::kFinished;
  handle(queue_.pop());
  return stopped();
}

Engine::Outcome Engine::stopped() const {
  if (unreachable()) return Outcome::kTargetUnreachable;
  if (time_exhausted_) return Outcome::kTimeExhausted;
  return is_over() ? Outcome::kFinished : Outcome::kPaused;
}

void Engine::prefetch(const Event& event) const {
  if (event.event_class != EventClass::kMessageReceived) network_.prefetch(event.target);
  if (event.event_class == EventClass::kPacketArrived) return;
  __builtin_prefetch(&nodes_[static_cast<std::size_t>(event.target)]);
  __builtin_prefetch(&nodes_[static_cast<std::size_t>(event.source)]);
  algorithm_.prefetch(event.target);
}

// Packets still reach an offline node's port, but the node handles no events until it is back. The
// result of a quorum average is delivered at once, since the node would get the same mean later. So
// are the other collectives of its phase, which keeps their results in order.
bool Engine::reaches_offline_node(const Event& event) const {
  if (event.event_class != EventClass::kCollectiveDone)
    return event.event_class == EventClass::kPacketArrived;
  return event.kind == EventKind::kQuorum || algorithm_.has_quorum(event.tag.step);
}

void Engine::handle(const Event& event) {
  if (event.event_class == EventClass::kComputeDone && is_discarded(event)) {
    if (path_ != nullptr) path_->drops(event);
    return;
  }
  if (event.event_class == EventClass::kGraceOver) return end_grace(event);
  now_ = event.time;
  if (path_ != nullptr && event.event_class != EventClass::kPacketArrived) path_->handles(event);
  if (outages_.any() && !reaches_offline_node(event))
    if (const base::Time back = outages_.back(event.target, now_); back > now_)
      return postpone(event, back);
  ++events_;
  event_hash_.add(digest(event));
  switch (event.event_class) {
    case EventClass::kPacketArrived:
      packet_arrived(event);
      return;
    case EventClass::kMessageReceived:
      message_received(event);
      break;
    case EventClass::kCollectiveDone:
      at(event.target).end_traffic(now_);
      break;
    case EventClass::kComputeDone:
      at(event.target).end_compute(now_);
      break;
    case EventClass::kWakeUp:
      break;
    case EventClass::kGraceOver:
      return;
  }
  const bool is_message = event.event_class == EventClass::kMessageReceived;
  if (asynchronous_ && is_message && is_lost(event)) return;  // no node waits for it
  algorithm_.on(event.target, payload(event), outbox_);
  execute_intents(event.target);
}

// Whether `time` is within the clock's range. If not, the run ends.
inline bool Engine::reaches(base::Time time) {
  if (EventQueue::reaches(time)) [[likely]]
    return true;
  time_exhausted_ = pause_ = true;
  return false;
}

void Engine::postpone(const Event& event, base::Time time) {
  if (!reaches(time)) return;
  if (event.event_class == EventClass::kComputeDone) at(event.target).interrupted += time - now_;
  Event later = event;
  later.time = time;
  if (path_ != nullptr) path_->postpones(later, time - now_);
  queue_.push(later);
}

// Schedules an event that a node causes for itself.
inline void Engine::schedule(const Event& event, base::Duration offline) {
  if (path_ != nullptr) path_->schedules(event, offline);
  queue_.push(event);
}

// Whether the gradient was discarded, because the node has already ended its step.
inline bool Engine::is_discarded(const Event& event) const {
  return event.tag.step < steps_behind(event.target);
}

inline bool Engine::is_lost(const Event& message) const {
  return sim::is_lost(cluster_.loss, cluster_.seed, place_of(message));
}

inline void Engine::packet_arrived(const Event& event) {
  if (flows_) return flows_->begin(event);
  const base::Time time = network_.arrive(event.target, now_, event.size());
  if (!reaches(time)) return;
  Event received{time, event.target, event.source, event.sequence, event.version, event.tag};
  set_fields(received, event.size_bytes, EventClass::kMessageReceived, event.kind);
  queue_.push(received);
}

inline void Engine::message_received(const Event& event) {
  if (activities_ != nullptr) activities_->receives(event);
  NodeAccount& receiver = at(event.target);
  receiver.end_traffic(now_);
  if (!is_lost(event)) receiver.bytes_received += event.size().count;
  at(event.source).end_traffic(now_);
}

// In a timing-only run, the outbox has already discarded the intents that need a Swarm.
struct Engine::IntentVisitor {
  Engine& engine;
  NodeId node;

  void operator()(const Compute& intent) const { engine.compute(node, intent); }
  void operator()(const Send& intent) const { engine.send(node, intent); }
  void operator()(const Join& intent) const { engine.join(node, intent); }
  void operator()(const EndStep& intent) const { engine.end_step(node, intent); }
  void operator()(Apply intent) const { engine.swarm_->apply(node, intent.direction); }
  void operator()(const Combine& intent) const {
    engine.swarm_->combine(node, {intent.out, intent.slice}, engine.outbox_.terms(intent));
  }
  void operator()(const Aggregate& intent) const {
    engine.swarm_->aggregate(node, engine.outbox_.terms(intent.terms), *intent.by);
  }
  void operator()(Drop intent) const { engine.swarm_->drop(node, intent.version); }
  void operator()(Compress intent) const {
    engine.swarm_->compress(node, intent.variable, intent.factors);
  }
  void operator()(const Map& intent) const { engine.swarm_->map(node, intent.out, intent.from); }
  void operator()(const CallTensorFunction& intent) const {
    engine.swarm_->call(node, engine.outbox_.function(intent), engine.outbox_.terms(intent.reads));
  }
  void operator()(Forget intent) const { engine.swarm_->forget(node, intent.variable); }
  void operator()(CallRoundHook intent) const { engine.swarm_->call_round_hook(node, intent.edge); }
  void operator()(const EnterMixing& intent) const {
    engine.swarm_->enter_mixing(node, intent.step);
  }
};

void Engine::execute_intents(NodeId node) {
  ended_step_ = -1;
  for (const Intent& intent : outbox_.intents()) {
    if (const auto* message = std::get_if<Send>(&intent))  // common case; faster than std::visit
      send(node, *message);
    else
      std::visit(IntentVisitor{*this, node}, intent);
    if (time_exhausted_) break;  // further sends could overflow the time at which a port is free
  }
  outbox_.clear();
  if (ended_step_ >= 0 && !time_exhausted_)
    begin_step(node, static_cast<std::uint32_t>(ended_step_ + 1));
}

// Checkpoints before format 10 mark a quorum by its size, and store a message's number_in_step
// as its round.
void Engine::restore_kinds() {
  const auto restore = [&](Event& event) {
    if (event.event_class == EventClass::kCollectiveDone && event.size_bytes == kWithQuorum) {
      event.kind = EventKind::kQuorum;
      event.size_bytes = 0;
    }
    if (event.event_class > EventClass::kMessageReceived) return;
    for (const EventKind kind : {EventKind::kWelcome, EventKind::kClientModel, EventKind::kReply})
      if (event.tag.round == number_in_step(kind, 0) &&
          (kind != EventKind::kReply || algorithm_.sends_replies())) {
        event.kind = kind;
        event.tag.round = 0;
      }
  };
  for (Event event : std::exchange(queue_, {}).sorted()) {
    restore(event);
    queue_.push(event);
  }
  if (flows_) flows_->change_all(restore);
}

void Engine::check_loaded() const {
  const auto is_node = [&](NodeId id) { return id >= 0 && id < cluster_.nodes; };
  const bool has_packets = cluster_.link.sharing != Sharing::kNone;
  for (const Event& event : queue_.sorted()) {
    base::require_loaded(is_node(event.target) && is_node(event.source),
                         "an event refers to an unknown node");
    base::require_loaded(has_packets || event.event_class != EventClass::kPacketArrived,
                         "invalid event class");
  }
}

NodeTotals Engine::totals(NodeId node) const {
  return nodes_[static_cast<std::size_t>(node)].totals(now_);
}

std::int64_t Engine::steps_behind(NodeId node) const {
  const std::uint32_t steps = nodes_[static_cast<std::size_t>(node)].steps;
  return steps == 0 ? 0 : members_.first_step(node) + steps;
}

void Engine::compute(NodeId id, Compute intent) {
  if (intent.is_skipped) return wake(id, {}, intent.step);
  occupy(id, intent.step, compute_time(cluster_, id, intent.step));
  if (swarm_ && at(id).computing) swarm_->compute(id, intent.step);
}

void Engine::occupy(NodeId id, std::uint32_t step, base::Duration work) {
  NodeAccount& node = at(id);
  CONSIM_ASSERT(!node.computing, id, step);
  const base::Time time = outages_.any() ? outages_.end_of(id, now_, work) : now_ + work;
  if (!reaches(time)) return;
  node.begin_compute(now_, time - now_ - work);
  if (activities_ != nullptr) activities_->computes(id, step, {now_, time});
  schedule(Event{.time = time,
                 .target = id,
                 .source = id,
                 .sequence = node.sequence++,
                 .tag = {step, 0},
                 .event_class = EventClass::kComputeDone},
           node.interrupted);
}

void Engine::wake(NodeId id, base::Duration delay, std::uint32_t step) {
  if (!reaches(now_ + delay)) return;
  schedule(Event{.time = now_ + delay,
                 .target = id,
                 .source = id,
                 .sequence = at(id).sequence++,
                 .tag = {step, 0},
                 .event_class = EventClass::kWakeUp});
}

base::Bytes Engine::size_of(NodeId id, const Send& intent) const {
  std::int64_t size =
      sizes_.of(intent.variables, intent.parts).count + kBytesOfNumber * intent.numbers;
  if (swarm_ != nullptr)
    (intent.variables & sizes_.conditional).for_each([&](Variable variable) {
      if (swarm_->is_zero(id, variable)) size -= sizes_.of(variable).count;
    });
  return {size};
}

// Returns when an expiring message leaves its sender's queue, or nothing if it is dropped.
std::optional<base::Time> Engine::turn_of(Event message, base::Time begin, std::int64_t copies) {
  const base::Duration work = compute_time(cluster_, message.source, message.tag.step);
  const base::Time end = outages_.any() ? outages_.end_of(message.source, now_, work) : now_ + work;
  const base::Bandwidth rate = flows_ ? flows_->bandwidth(message) : cluster_.link.bandwidth;
  base::Duration busy =
      cluster_.link.overhead + times(copies, base::transfer_time(message.size(), rate));
  if (dispatch_)
    busy = std::max(busy, dispatch_->work({message.source, message.target, message.size()}));
  return send_queues_.admit(message.source, {begin, std::min(end, base::kEndOfTime)}, busy);
}

// Counts the upload of a message to the store, and returns its bytes. The store sends the rest.
std::int64_t Engine::upload(const Event& message, bool repeats) {
  if (repeats) return 0;
  if (path_ != nullptr) path_->links().add({message.source, message.source, message.size()});
  bytes_sent_ += message.size().count;
  return message.size().count;
}

// Returns the arrival time of the last byte with Sharing::kNone, and otherwise of the first byte.
// Lost copies are sent first.
inline base::Time Engine::arrival(const Event& message, base::Time begin, std::int64_t copies) {
  if (flows_) return begin + cluster_.link.overhead + times(copies, flows_->latency(message));
  return message.event_class == EventClass::kMessageReceived
             ? network_.deliver_directly(begin, message.size(), copies)
             : network_.depart(message.source, begin, message.size(), copies);
}

void Engine::transfer(NodeId from, NodeId to, Tag tag, base::Bytes size) {
  Send intent;
  intent.to = to;
  intent.tag = tag;
  if (!time_exhausted_) send(from, intent, size);
}

void Engine::send(NodeId id, const Send& intent, base::Bytes size) {
  const auto size_bytes = static_cast<std::uint64_t>(size.count);
  CONSIM_ASSERT(size_bytes >> kSizeBits == 0, id, intent.to, size.count);
  NodeAccount& node = at(id);
  const bool is_direct = cluster_.link.sharing == Sharing::kNone;
  Event message{.target = intent.to, .source = id, .sequence = node.sequence, .tag = intent.tag};
  set_fields(message, size_bytes,
             is_direct ? EventClass::kMessageReceived : EventClass::kPacketArrived, intent.kind);
  const Loss& loss = cluster_.loss;
  const std::int64_t copies = sim::copies(loss, cluster_.seed, place_of(message));
  // The sender can be offline at the start of the run, or in a call of transfer().
  base::Time begin = outages_.any() ? outages_.back(id, now_) : now_;
  const base::Duration offline = begin - now_;
  if (intent.expires) [[unlikely]] {
    const std::optional<base::Time> turn = turn_of(message, begin, copies);
    if (!turn) return;
    begin = *turn;
  }
  const base::Time ready =
      dispatch_ ? dispatch_->ready({id, intent.to, size}, begin, intent.repeats) : begin;
  message.time = arrival(message, ready, copies);
  if (loss.probability > 0)
    message.time += failures(loss, cluster_.seed, place_of(message)) * loss.timeout;
  const std::int64_t bytes = copies * size.count;
  if (!reaches(message.time)) return;
  ++node.sequence;
  node.begin_traffic(now_);
  at(intent.to).begin_traffic(now_);
  node.bytes_sent += cluster_.fabric.is_store ? upload(message, intent.repeats) : bytes;
  bytes_sent_ += bytes;
  ++messages_;
  if (swarm_ && !is_lost(message)) message.version = swarm_->share(id, intent.variables);
  if (activities_ != nullptr) activities_->sends(message, now_);
  if (path_ != nullptr) path_->sends(message, offline, ready - begin);
  queue_.push(message);
}

void Engine::join(NodeId id, const Join& intent) {
  VersionId version = kNoVersion;
  if (swarm_ && intent.operand == Operand::kAverage) version = swarm_->share(id, intent.variables);
  if (swarm_ && intent.operand == Operand::kMeasure) version = swarm_->snapshot(id);
  const auto [started, grace_end] =
      collectives_.join({id, version, outbox_.group(intent)}, intent, now_, outages_);
  if (started) begin(*started);
  if (grace_end && reaches(*grace_end))
    schedule(Event{.time = *grace_end,
                   .target = id,
                   .source = id,
                   .sequence = at(id).sequence++,
                   .tag = intent.tag,
                   .event_class = EventClass::kGraceOver});
}

void Engine::end_grace(const Event& event) {
  const auto started = collectives_.end_grace(event.tag, event.time, outages_);
  if (path_ != nullptr) started ? path_->handles(event) : path_->drops(event);
  if (!started) return;
  now_ = event.time;
  begin(*started);
}

// Issues the collective's tensor work, and charges it to its nodes from now on.
void Engine::begin(const Collectives::Started& collective) {
  const auto& [what, nodes, versions, weights, cost, end] = collective;
  if (what.quorum > 0) algorithm_.has_begun(what.tag);
  if (!reaches(end) || (what.operand == Operand::kMeasure && !decide(collective))) return;
  const VersionId mean = swarm_ && what.operand == Operand::kAverage
                             ? swarm_->average(versions, {weights, std::ssize(nodes)})
                             : kNoVersion;
  report_collective(nodes, {end - cost.duration, end}, cost.breakdown);
  for (std::size_t place = 0; place < nodes.size(); ++place) {
    const base::Bytes bytes = cost.bytes_of(static_cast<NodeId>(place));
    const base::Bytes received{cost.readers * bytes.count};
    const bool is_stored = cluster_.fabric.is_store;
    if (is_stored || (cluster_.server_bandwidth && what.operand == Operand::kAverage))
      bytes_sent_ += cost.with_copies(received).count;  // by the store or the server
    take_part({.time = end,
               .target = nodes[place],
               .version = mean,
               .tag = what.tag,
               .kind = what.quorum > 0 ? EventKind::kQuorum : EventKind::kPlain},
              is_stored ? bytes : cost.with_copies(bytes), received);
  }
}

base::Time Engine::run_collective(std::span<const NodeId> nodes, std::span<const Tag> tags,
                                  const GroupCost& cost, base::Time earliest) {
  if (time_exhausted_) return base::kEndOfTime;
  for (const NodeId node : nodes)
    earliest = std::max(earliest, outages_.any() ? outages_.back(node, now_) : now_);
  const base::Time end = earliest + cost.duration;
  if (reaches(end)) report_collective(nodes, {earliest, end}, cost.breakdown);
  for (std::size_t i = 0; i < nodes.size() && reaches(end); ++i)
    take_part({.time = end, .target = nodes[i], .tag = tags[i]}, cost.sent[i], cost.received[i]);
  return end;
}

void Engine::report_collective(std::span<const NodeId> nodes, base::Interval time,
                               const Breakdown& breakdown) {
  if (path_ == nullptr) return;
  NodeId offline = -1;
  if (outages_.any() && time.begin > now_)
    for (const NodeId node : nodes)
      if (outages_.back(node, now_) == time.begin) offline = node;
  path_->begins(nodes, time, breakdown, offline);
}

// Charges a collective to the target of `done`, and schedules that event.
void Engine::take_part(Event done, base::Bytes sent, base::Bytes received) {
  NodeAccount& node = at(done.target);
  node.begin_traffic(now_);
  node.bytes_sent += sent.count;
  node.bytes_received += received.count;
  bytes_sent_ += sent.count;
  done.source = done.target;
  done.sequence = node.sequence++;
  done.event_class = EventClass::kCollectiveDone;
  if (activities_ != nullptr) activities_->joins(done, {now_, done.time}, sent);
  if (path_ != nullptr) path_->joins(done);
  queue_.push(done);
}

// Asks the algorithm for a decision. Returns false, and ends the run, if the target is unreachable.
bool Engine::decide(const Collectives::Started& collective) {
  const Tag tag = collective.what.tag;
  const Measurement measured =
      swarm_ ? swarm_->measure_all(tag.step, collective.versions) : Measurement{};
  decided_ = {true, tag.step, algorithm_.decide(tag, measured)};
  pause_ |= !decided_.decision.reached;
  return decided_.decision.reached;
}

// Whether all participating nodes have ended the first open step.
bool Engine::first_has_ended() const {
  if (open_steps_.empty()) return false;
  return open_steps_.front() == (asynchronous_ ? cluster_.nodes : members_.count(first_open_step_));
}

// Reports finished steps in order. When nodes leave, a later step may finish before their last step
// does. If the observer pauses the run, the remaining steps are reported when it resumes.
void Engine::report_ended() {
  for (bool pauses = false; !pauses && first_has_ended(); pause_ |= pauses) {
    const std::uint32_t step = first_open_step_++;
    open_steps_.erase(open_steps_.begin());
    if (swarm_ && asynchronous_)
      for (NodeId each = 0; each < cluster_.nodes; ++each) swarm_->end_step(each, step);
    StepEnd end{step, last_end_.rounds, last_end_.tests, now_, bytes_sent_};
    if (decided_.any && decided_.step == step) end.target = decided_.decision.target;
    pauses = observer_.on_step_end(end) || is_over();
  }
}

void Engine::discard_gradient(NodeId id, std::uint32_t step) {
  NodeAccount& node = at(id);
  if (outages_.any()) {  // subtract the outages of this step that still lie ahead
    const base::Time end = node.step_began + compute_time(cluster_, id, step) + node.interrupted;
    for (const base::Interval& away : outages_.in(id, {now_, end}))
      node.interrupted -= away.end - std::max(away.begin, now_);
  }
  node.end_compute(now_);
  if (swarm_) swarm_->drop_gradient(id);
}

void Engine::end_step(NodeId id, EndStep intent) {
  NodeAccount& node = at(id);
  CONSIM_ASSERT(intent.step == node.steps + members_.first_step(id), id, intent.step, node.steps);
  if (node.computing != 0) discard_gradient(id, intent.step);
  ++node.steps;
  ended_step_ = intent.step;
  last_end_ = intent;
  const std::uint32_t step = asynchronous_ ? first_open_step_ : intent.step;
  if (swarm_) swarm_->leave_gradient(id);
  if (swarm_ && !asynchronous_) swarm_->end_step(id, step);
  CONSIM_ASSERT(step >= first_open_step_, step, first_open_step_);
  const std::size_t place = step - first_open_step_;
  if (place >= open_steps_.size()) open_steps_.resize(place + 1);
  ++open_steps_[place];
  report_ended();
}

}  // namespace consim::sim
