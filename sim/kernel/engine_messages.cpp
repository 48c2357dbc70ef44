// The way of a message through the engine:
//
//   send -> prepare -> (waits for its receiver) -> depart -> message_received -> deliver
#include <algorithm>
#include <array>
#include <bit>
#include <cstring>
#include <functional>
#include <utility>

#include "base/check.h"
#include "sim/kernel/critical_path.h"
#include "sim/kernel/engine.h"
#include "sim/learning/swarm.h"

namespace consim::sim {
namespace {

struct MessageFields {
  std::uint64_t size = 0;
  EventClass event_class = EventClass::kPacketArrived;
  bool is_matched = false;
  EventKind kind = EventKind::kPlain;
  bool is_awaited = false;
};

// Sets the bit-fields, which fill the last word. The compiler would write them one by one, and the
// next copy of the event would then wait for those stores.
void set_fields(Event& event, const MessageFields& fields) {
  static_assert(std::endian::native == std::endian::little && sizeof(Event) == 40);
  const std::uint64_t flags =
      std::uint64_t{fields.event_class} | std::uint64_t{fields.is_matched} << 3 |
      std::uint64_t{fields.kind} << 4 | std::uint64_t{fields.is_awaited} << 7;
  const std::uint64_t word = fields.size | flags << kSizeBits;
  std::memcpy(reinterpret_cast<std::byte*>(&event) + sizeof(Event) - sizeof word, &word,
              sizeof word);
}

void set_class(Event& event, EventClass event_class) {
  set_fields(event,
             {event.size_bytes, event_class, event.is_matched, event.kind, event.is_awaited});
}

std::uint64_t checked(base::Bytes size) {
  CONSIM_ASSERT(static_cast<std::uint64_t>(size.count) >> kSizeBits == 0, size.count);
  return static_cast<std::uint64_t>(size.count);
}

}  // namespace

inline bool Engine::is_lost(const Event& message) const {
  return sim::is_lost(cluster_.loss, cluster_.seed, place_of(message));
}

inline std::int64_t Engine::copies_of(const Event& message) const {
  return copies(cluster_.loss, cluster_.seed, place_of(message));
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
std::optional<base::Time> Engine::turn_of(const Event& message) {
  const NodeId sender = message.source;
  const base::Duration work = compute_time(cluster_, sender, message.tag.step);
  const base::Time end = outages_.any() ? outages_.end_of(sender, now_, work) : now_ + work;
  const base::Bandwidth rate = library_.cost(message, network_->path(message), library_.own()).rate;
  base::Duration busy = times(copies_of(message), base::transfer_time(message.size(), rate));
  if (Dispatch* dispatch = network_->dispatch())
    busy = std::max(busy, dispatch->work({sender, message.target, message.size()}));
  return send_queues_.admit(sender, {online(sender), std::min(end, base::kEndOfTime)}, busy);
}

// Returns how long the message's sender still downloads a server's average after `time`.
inline base::Duration Engine::download_left(const Event& message, base::Time time) {
  const ServerTransfer* model = network_->download(message.source, step_of_sender(message));
  return model ? std::clamp(model->end(), time, base::kEndOfTime) - time : base::Duration{};
}

// Sets message.time to when its sender has prepared it, which doesn't wait for the receiver. A
// store sends the downloads, so a node pays only for the upload.
inline void Engine::prepare(Event& message, bool repeats) {
  Dispatch* dispatch = network_->dispatch();
  if (dispatch == nullptr) [[likely]]
    return;
  const NodeId from = message.source;
  base::Time begin = std::max(message.time, online(from));
  begin += download_left(message, begin);
  message.time = dispatch->ready({from, message.target, message.size()}, begin, repeats);
  if (network_->stores_messages() && !repeats)
    book({.end = message.time, .shares = {{from, message.size().count}}, .is_upload = true});
}

void Engine::book(Booking booking) {
  bookings_.push_back(std::move(booking));
  std::ranges::push_heap(bookings_, std::greater(), &Booking::end);
}

void Engine::count_bookings() {
  for (; !bookings_.empty() && bookings_.front().end <= now_; bookings_.pop_back()) {
    std::ranges::pop_heap(bookings_, std::greater(), &Booking::end);
    const Booking& booking = bookings_.back();
    bytes_sent_ += booking.replies;
    for (const Booking::Share& share : booking.shares) {
      const auto id = static_cast<NodeId>(share.node);
      count_sent(id, {share.sent});
      at(id).bytes_received += share.received;
      if (booking.is_upload && path_ != nullptr) path_->links().add({id, id, {share.sent}});
    }
  }
}

inline base::Bytes Engine::uncounted_size(const Event& message) const {
  if (!counted_before_.empty() &&
      message.sequence < counted_before_[static_cast<std::size_t>(message.source)]) [[unlikely]]
    return {};
  return {copies_of(message) * message.size().count};
}

inline void Engine::count_sent(NodeId node, base::Bytes size) {
  at(node).bytes_sent += size.count;
  bytes_sent_ += size.count;
}

void Engine::count_departures() {
  for (std::size_t node = 0; node < leaving_.size(); ++node)
    if (leaving_[node].size.count > 0 && leaving_[node].end <= now_)
      count_sent(static_cast<NodeId>(node), std::exchange(leaving_[node].size, {}));
}

inline void Engine::count_arrival(const Event& message) {
  const base::Bytes size = uncounted_size(message);
  if (network_->stores_messages()) [[unlikely]] {
    count_bookings();
    bytes_sent_ += size.count;
  } else {
    count_sent(message.source, size);
  }
  if (path_ != nullptr && path_->links().any())
    path_->links().add({message.source, message.target, size});
}

base::Duration Engine::latency(NodeId from, NodeId to) {
  return network_->path({.time = now_, .target = to, .source = from}).latency;
}

bool Engine::transfer(NodeId from, NodeId to, Tag tag, base::Bytes size, const Matched& how) {
  if (time_exhausted_) return false;
  Event message{.time = now_, .target = to, .source = from, .tag = tag};
  set_fields(message, {.size = checked(size), .is_matched = true});
  prepare(message, false);
  library_.posts_receive(to, how.notice);
  const SendLibrary library = library_.instead_of(how.library);
  const auto [start, stall] = depart(message, library, how.lead);
  const auto unbuffered = library_.time_to_buffer(message, network_->path(message), library);
  if (!unbuffered || time_exhausted_) return false;
  const bool names_hop = network_->path(message).route != nullptr;
  const NodeId one = names_hop ? from : 0, other = names_hop ? to : 0;
  const std::array<Delay, 3> delays = {
      {{Cause::kLatency, one, other, std::max(message.time - how.lead + start, now_) - now_},
       {Cause::kSlowStart, one, other, unbuffered->count() > 0 ? stall : base::Duration{}},
       {Cause::kTransfer, one, other, *unbuffered}}};
  base::Time done = now_;
  for (const Delay& delay : delays) done += delay.duration;
  if (!reaches(done)) return false;
  const Event timer = own_event(from, done, {how.timer, 0}, EventClass::kWakeUp);
  if (path_ != nullptr) path_->schedules(timer, delays, CriticalPath::Role::kDelay);
  queue_.push(timer);
  return true;
}

void Engine::send_locally(NodeId id, const Send& intent) {
  Event message = own_event(id, now_, intent.tag, EventClass::kMessageReceived);
  message.kind = EventKind::kLocal;
  if (swarm_ && intent.variables != VariableSet{})
    message.version = swarm_->share(id, intent.variables);
  if (path_ != nullptr) path_->schedules(message);
  queue_.push(message);
}

void Engine::deliver_locally(const Event& message) {
  algorithm_.on(message.target, payload(message), outbox_);
  execute_intents(message.target);
}

void Engine::send(NodeId id, const Send& intent) {
  if (intent.kind == EventKind::kLocal) [[unlikely]]
    return send_locally(id, intent);
  base::Bytes size = size_of(id, intent);
  if (!buckets_.empty() && intent.is_synchronous) [[unlikely]]
    size.count -= finish_buckets(id, intent.tag).count;
  const bool waits = intent.is_synchronous;
  Event message{.time = now_, .target = intent.to, .source = id, .tag = intent.tag};
  set_fields(message, {checked(size), EventClass::kPacketArrived, waits, intent.kind, waits});
  if (intent.expires) [[unlikely]] {
    const std::optional<base::Time> turn = turn_of(message);
    if (!turn) return;
    message.time = *turn;
  }
  prepare(message, intent.repeats);
  if (swarm_ && !is_lost(message) && intent.variables != VariableSet{})
    message.version = swarm_->share(id, intent.variables);
  if (waits)
    offer(message, Rendezvous::Turn::kLast);
  else
    depart(message, library_.own());
}

inline void Engine::offer(const Event& message, std::uint32_t bucket) {
  if (!network_->stores_messages()) rendezvous_.await(message.source);  // it is done with an upload
  if (rendezvous_.has_posted(message.target, {message.tag, bucket}))
    depart(message, library_.own());
  else
    rendezvous_.hold(message, bucket);
}

void Engine::post(NodeId node, Rendezvous::Turn turn) {
  if (!rendezvous_.has_posted(node, turn)) library_.posts_receive(node, now_);
  rendezvous_.post(node, turn, [&](const Event& message) {
    if (!time_exhausted_) depart(message, library_.own());
  });
}

void Engine::begin_buckets(NodeId node, const Overlap& what) {
  const base::Bytes size = sizes_.of(what.variables);
  if (buckets_.empty() || size <= cluster_.gossip_bucket() ||
      (what.variables & sizes_.conditional).size() > 0)
    return;
  buckets_of(node) = {cluster_, what.tag, size, compute_time(cluster_, node, what.tag.step),
                      outbox_.receivers(what)};
  schedule_bucket(node);
}

void Engine::schedule_bucket(NodeId node) {
  const Buckets& buckets = buckets_of(node);
  const base::Duration work = buckets.work_until_next();
  const base::Time time = outages_.any() ? outages_.end_of(node, now_, work) : now_ + work;
  if (reaches(time))
    schedule_own(node, time, buckets.tag, EventClass::kBucketReady, time - now_ - work);
}

void Engine::send_bucket(NodeId node) {
  Buckets& buckets = buckets_of(node);
  post(node, {buckets.tag, ++buckets.sent});
  for (const NodeId to : buckets.receivers) {
    Event message{.time = now_, .target = to, .source = node, .tag = buckets.tag};
    set_fields(message,
               {checked(buckets.each), EventClass::kPacketArrived, true, EventKind::kBucket, true});
    prepare(message, to != buckets.receivers.front());
    if (!time_exhausted_) offer(message, buckets.sent);
  }
}

void Engine::bucket_ready(const Event& event) {
  const Buckets& buckets = buckets_of(event.target);
  if (!buckets.belong_to(event.tag) || buckets.are_sent()) return;
  send_bucket(event.target);
  if (!buckets.are_sent()) schedule_bucket(event.target);
}

// Sends the buckets that are ready together with the gradient, in a very short step. Returns the
// bytes of a message of this round that buckets have carried.
base::Bytes Engine::finish_buckets(NodeId node, Tag tag) {
  const Buckets& buckets = buckets_of(node);
  if (!buckets.belong_to(tag)) return {};
  while (!buckets.are_sent()) send_bucket(node);
  return {buckets.sent * buckets.each.count};
}

// Sets the time and the class of the message's next event. That is the arrival of its last byte if
// it is known already, and otherwise of its first byte. Lost copies are sent first.
inline void Engine::enter_network(Event& message, const NetworkModel::Entry& entry) {
  const auto [time, is_last_byte] = network_->enter(message, entry);
  message.time = time;
  if (const Loss& loss = cluster_.loss; loss.probability > 0)
    message.time += failures(loss, cluster_.seed, place_of(message)) * loss.timeout;
  set_class(message, is_last_byte ? EventClass::kMessageReceived : EventClass::kPacketArrived);
}

// Starts the message, at message.time at the earliest.
LibraryCosts::Start Engine::depart(Event message, SendLibrary library, base::Duration lead) {
  const NodeId from = message.source, to = message.target;
  NodeAccount& sender = at(from);
  message.sequence = sender.sequence;
  // The sender can be offline at the start of the run, or when its receiver arrives.
  const base::Time back = online(from);
  const base::Duration download = download_left(message, back);
  const base::Time ready = std::max(back + download, message.time);
  const bool is_bucket =
      message.is_awaited && !buckets_.empty() && buckets_of(from).belong_to(message.tag);
  const NetworkModel::Path way = network_->path(message);
  const auto [start, stall] = library_.send(message, way, {ready - lead, library, is_bucket});
  // NCCL's start time is the same for all messages of an algorithm, so it keeps their order.
  const bool starts_alike = start.count() == 0 || (message.is_awaited && library.nccl_ranks > 0);
  enter_network(message, {ready - lead + start + stall, copies_of(message),
                          starts_alike && ready - lead + stall == now_ && !may_be_delayed_});
  if (!reaches(message.time)) return {};
  ++sender.sequence;
  sender.begin_traffic(now_);
  at(to).begin_traffic(now_);
  if (message.kind == EventKind::kBucket) rendezvous_.await(to);
  ++messages_;
  if (activities_ != nullptr) activities_->sends(message, now_ - lead);
  queue_.push(message);
  if (path_ == nullptr) return {start, stall};
  CriticalPath::Sending before{.offline = back - now_,
                               .start = start,
                               .download = download,
                               .stall = stall,
                               .latency = way.latency,
                               .rate = way.rate};
  if (Dispatch* dispatch = network_->dispatch()) [[unlikely]] {
    const base::Duration wait = ready - back - download;
    before.on_host = dispatch->per_byte({from, to, message.size()}, wait);
    before.overhead = std::min(wait - before.on_host, cluster_.link.overhead);
    before.start += wait - before.on_host - before.overhead;
  }
  path_->sends(message, before);
  return {start, stall};
}

void Engine::packet_arrived(Event message) {
  if (network_->leaves_alone(message)) {  // so the sender's previous message has left
    if (leaving_.empty()) leaving_.resize(nodes_.size());
    Leaving& slot = leaving_[static_cast<std::size_t>(message.source)];
    count_sent(message.source, slot.size);
    slot = {network_->departure_of(message), uncounted_size(message)};
  }
  const std::optional<base::Time> end = network_->carry(message);
  if (!end || !reaches(*end)) return;
  message.time = *end;
  set_class(message, EventClass::kMessageReceived);
  queue_.push(message);
}

void Engine::message_received(const Event& message) {
  if (activities_ != nullptr) activities_->receives(message);
  library_.has_arrived(message);
  NodeAccount& receiver = at(message.target);
  receiver.end_traffic(now_);
  if (!is_lost(message)) receiver.bytes_received += message.size().count;
  at(message.source).end_traffic(now_);
  if (!network_->leaves_alone(message)) count_arrival(message);
  if (!message.is_awaited) return deliver(message);
  if (message.kind == EventKind::kBucket) {
    complete(message.target);
  } else {
    deliver_deferred(message.target);  // it isn't the last one after all
    rendezvous_.awaits(message.target) ? rendezvous_.defer(message) : deliver(message);
  }
  if (!network_->stores_messages()) complete(message.source);
}

inline void Engine::deliver(const Event& message) {
  if (time_exhausted_ || (asynchronous_ && is_lost(message))) return;  // no node waits for it
  algorithm_.on(
      message.target,
      MessageReceived{message.tag, message.size(), message.version, message.source, message.kind},
      outbox_);
  execute_intents(message.target);
}

inline void Engine::complete(NodeId node) {
  if (!rendezvous_.complete(node)) return;
  if (online(node) > now_)
    schedule_own(node, now_, {}, EventClass::kSendsDone);
  else
    deliver_deferred(node);
}

void Engine::deliver_deferred(NodeId node) {
  if (const Event* message = rendezvous_.take_deferred(node)) deliver(*message);
}

}  // namespace consim::sim
