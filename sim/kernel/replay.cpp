#include "sim/kernel/replay.h"

#include <algorithm>

#include "sim/cluster/network_cost.h"
#include "sim/kernel/critical_path.h"

namespace consim::sim {
namespace {

constexpr std::size_t kCachedCosts = 1024;
// The step of a timer for a receive from any source is this number plus the channel.
constexpr std::uint32_t kFirstTimer = 1u << 31;
// That of a send which ends in its buffer is this number plus the request.
constexpr std::uint32_t kFirstSendTimer = 3u << 30;

}  // namespace

Replay::Replay(const Cluster& cluster, ActivityObserver* activities, CriticalPath* path)
    : cluster_(cluster),
      path_(path),
      engine_(cluster, {.algorithm = *this,
                        .observer = *this,
                        .activities = activities,
                        .path = path,
                        .for_programs = true}),
      looks_ahead_(std::holds_alternative<NoOutages>(cluster.outages)),
      programs_(static_cast<std::size_t>(cluster.nodes)),
      links_(cluster) {
  CONSIM_ASSERT(!cluster.loss.is_final());
  for (NodeId node = 0; node < cluster.nodes; ++node) engine_.wake(node, {});
}

int Replay::add_group(std::vector<NodeId> members) {
  groups_.push_back({std::move(members)});
  return static_cast<int>(groups_.size()) - 1;
}

void Replay::submit(NodeId node, Call call) {
  if (std::exchange(at(node).is_parked, false)) {
    ready_.push_back(node);
    at(node).foreseen_end = engine_.now();
  }
  at(node).calls.push_back(std::move(call));
  look_ahead(node);
}

bool Replay::park_other_than(NodeId needed) {
  if (ready_.empty() || ready_.front() == needed) return false;
  CONSIM_ASSERT(at(ready_.front()).calls.empty(), ready_.front());
  at(ready_.front()).is_parked = true;
  ready_.pop_front();
  return true;
}

// At each time, all events come first, then the nodes' calls, and then the messages that these have
// matched. So a poll sees everything that has completed by then.
Replay::State Replay::advance() {
  while (true) {
    if (!ready_.empty() && !engine_.has_event_now()) {
      const NodeId node = ready_.front();
      Program& program = at(node);
      if (program.calls.empty()) return State::kNeedsCalls;
      act_for(node);
      if (!std::visit([&](const auto& call) { return execute(node, call); }, program.calls.front()))
        ready_.pop_front();
      if (program.awaited) continue;  // the wait is executed again when the node wakes up
      program.calls.pop_front();
      if (looks_ahead_) --program.foreseen;
      continue;
    }
    if (!engine_.has_event_now()) {
      start_collectives();
      start_messages();
    }
    const Engine::Outcome outcome = engine_.run_one();
    if (outcome == Engine::Outcome::kTimeExhausted) return State::kTimeExhausted;
    if (outcome == Engine::Outcome::kFinished)
      return exited_ == cluster_.nodes ? State::kFinished : State::kDeadlocked;
  }
}

// Answers clock readings that depend only on ends that are already scheduled. Otherwise a program
// that reads the clock would wait for all others to reach that time, and they would run in turns.
void Replay::look_ahead(NodeId node) {
  Program& program = at(node);
  base::Time& time = program.foreseen_end;
  for (; looks_ahead_ && program.foreseen < program.calls.size(); ++program.foreseen) {
    const Call& call = program.calls[program.foreseen];
    if (const auto* work = std::get_if<Work>(&call)) time += work->duration;
    if (const auto* sleep = std::get_if<Sleep>(&call)) time += sleep->duration;
    if (const auto* wait = std::get_if<Wait>(&call)) {
      const auto known = program.completions.find(wait->request);
      if (known == program.completions.end()) return;
      time = std::max(time, known->second.time);
    }
    time = std::min(time, base::kEndOfTime);
    if (std::holds_alternative<ReadClock>(call))
      answers_.push_back({Answer::To::kClock, node, time});
  }
}

bool Replay::execute(NodeId node, const Work& call) {
  engine_.occupy(node, at(node).step, call.duration);
  return false;
}

bool Replay::execute(NodeId node, const Sleep& call) {
  engine_.wake(node, call.duration);
  return false;
}

// Without a fabric, all latencies are equal, so messages arrive in the order of their sends.
bool Replay::execute(NodeId node, const PostSend& call) {
  const base::Time now = engine_.now();
  const base::Time arrival =
      cluster_.link.sharing == Sharing::kFlows ? now + engine_.latency(node, call.to) : now;
  mailboxes_[{call.to, call.channel}].sends.push_back({node, at(node).step, call, now, arrival});
  match(node, call.to, call.channel);
  return true;
}

bool Replay::execute(NodeId node, const PostReceive& call) {
  const auto own = sending_.find({node, call.from});
  mailboxes_[{node, call.channel}].receives.push_back(
      {call, engine_.now(), own == sending_.end() ? std::nullopt : std::optional(own->second)});
  match(node, node, call.channel);
  return true;
}

void Replay::act_for(NodeId node) {
  if (path_ != nullptr) path_->act_for(node, engine_.now());
}

// Later receives wait behind one from any source, which may take their message.
void Replay::match(NodeId caller, NodeId receiver, int channel) {
  auto& [sends, receives] = mailboxes_[{receiver, channel}];
  for (auto receive = receives.begin(); receive != receives.end() && !sends.empty();) {
    const bool is_any = receive->from == kAnySource;
    const auto found = is_any ? std::ranges::min_element(sends, {}, &Message::arrival)
                              : std::ranges::find(sends, receive->from, &Message::from);
    if (found == sends.end()) {
      ++receive;
      continue;
    }
    if (const base::Duration left = found->arrival - engine_.now(); is_any && left.count() > 0)
      return engine_.wake(receiver, left, kFirstTimer + static_cast<std::uint32_t>(channel));
    if (is_any)
      answers_.push_back(
          {Answer::To::kAnySource, receiver, engine_.now(), found->from, receive->request});
    take(*found, *receive, caller);
    sends.erase(found);
    receive = receives.erase(receive);
  }
  if (sends.empty() && receives.empty()) mailboxes_.erase({receiver, channel});
}

void Replay::take(Message message, const Receive& receive, NodeId caller) {
  const NodeId from = message.from, to = message.send.to;
  receives_[{from, message.send.request}] = receive.request;
  message.last = caller;
  message.notice = receive.posted;
  message.posted = std::max(message.posted, receive.posted);
  if (engine_.sends_with_gloo(message.send.library)) {
    sending_[{from, to}] = message.send.request;
    if (receive.behind && receives_.contains({to, *receive.behind}))
      return void(unnoticed_.emplace(std::pair(to, *receive.behind), message));
  }
  message.posted < engine_.now() ? start(message) : matched_.push_back(message);
}

void Replay::start(const Message& message) {
  const auto& [from, step, send, posted, arrival, last, notice] = message;
  const base::Duration lead = std::min(engine_.now() - posted, engine_.latency(from, send.to));
  if (engine_.transfer(from, send.to, {step, send.request}, send.size,
                       {send.library, lead, notice, kFirstSendTimer + send.request}))
    buffered_[{from, send.request}] = false;
}

void Replay::has_arrived(NodeId receiver, NodeId sender, Request request) {
  complete(receiver, receives_.extract({sender, request}).mapped());
  // A timer is late if the message's share of the port has grown.
  const auto timer = buffered_.extract({sender, request});
  if (timer && !timer.mapped()) engine_.cancel(sender, kFirstSendTimer + request);
  if (!timer || !timer.mapped()) complete(sender, request);
  if (const auto own = sending_.find({sender, receiver});
      own != sending_.end() && own->second == request)
    sending_.erase(own);
  while (auto next = unnoticed_.extract({sender, request})) {
    next.mapped().posted = engine_.now();
    next.mapped().notice = base::kStart;  // it has arrived too
    start(next.mapped());
  }
}

// As in gossip algorithms, a node sends in order of the receivers' index offsets, so that
// simultaneous messages don't all queue at the same receiver.
void Replay::start_messages() {
  std::ranges::stable_sort(matched_, {}, [&](const Message& one) {
    return std::pair(one.from, (one.send.to - one.from + cluster_.nodes) % cluster_.nodes);
  });
  for (const Message& message : std::exchange(matched_, {})) {
    act_for(message.last);
    start(message);
  }
}

bool Replay::execute(NodeId node, const PostCollective& call) {
  Group& group = groups_.at(static_cast<std::size_t>(call.group));
  group.posted[node].push_back({at(node).step, engine_.now() - call.lead, call});
  at(node).unstarted.insert(call.request);
  group.last = node;
  if (group.posted.size() < group.members.size()) return true;
  full_groups_.insert(static_cast<std::size_t>(call.group));
  // Collectives that may share links start together with all others of this instant.
  const bool has_all_ports = cluster_.link.sharing == Sharing::kNic && groups_.size() == 1;
  if (has_all_ports || cluster_.link.sharing == Sharing::kNone) start_collectives();
  return true;
}

bool Replay::can_start(const Group& group) {
  for (const auto& [member, posted] : group.posted)
    for (const Request earlier : posted.front().call.after)
      if (at(member).unstarted.contains(earlier)) return false;
  return true;
}

// It takes several rounds if one collective is all that another is waiting for.
void Replay::start_collectives() {
  while (true) {
    std::vector<Starting> round;
    for (const std::size_t i : full_groups_)
      if (can_start(groups_[i])) round.push_back(take_next(groups_[i]));
    if (round.empty()) return;
    for (const Starting& one : round) links_.reserve(one.cost.loads, one.time);
    for (Starting& one : round) run(one);
    std::erase_if(full_groups_, [&](std::size_t i) {
      return groups_[i].posted.size() < groups_[i].members.size();
    });
  }
}

const Replay::Cost& Replay::cost_of(Group& group, const GroupCall& call) {
  if (group.costs.size() == kCachedCosts) group.costs.clear();
  const auto [found, is_new] = group.costs.try_emplace(call);
  Cost& cost = found->second;
  if (!is_new) return cost;
  const Cluster members = subcluster(cluster_, group.members);
  cost = {group_cost(members, call)};
  cost.loads = links_.loads(members, cost);
  return cost;
}

Replay::Starting Replay::take_next(Group& group) {
  GroupCall call;
  std::vector<Tag> tags;
  base::Time start = base::kStart;
  for (const NodeId member : group.members) {
    auto& posted = group.posted.at(member);
    auto& [step, ready, own] = posted.front();
    call.operation = own.operation;
    call.root = own.root;
    call.is_nccl = own.is_nccl;
    call.is_gloo = own.is_gloo;
    call.bytes.push_back(std::move(own.bytes));
    tags.push_back({step, own.request});
    start = std::max(start, ready);
    const Program& program = at(member);
    for (const Request earlier : own.after)
      if (const auto found = program.completions.find(earlier); found != program.completions.end())
        start = std::max(start, found->second.time);
    posted.pop_front();
    if (posted.empty()) group.posted.erase(member);
  }
  const Cost& cost = cost_of(group, call);
  CollectiveQueue& queue = cost.kind == AllReduce::kGloo ? group.gloo : group.serial;
  if (call.operation == GroupOperation::kBarrier) start = std::max(start, queue.end());
  start = std::max(start, (&queue == &group.gloo ? group.serial : group.gloo).end());
  return {&group, &queue, std::move(tags), queue.start(start), cost};
}

void Replay::run(Starting& collective) {
  auto& [owner, queue, tags, start, left] = collective;
  Group& group = *owner;
  if (const auto stall =
          engine_.tcp().send(left.stream, group.members, 0, {start, start + left.duration})) {
    left.duration += stall->duration;
    left.stream.busy += stall->duration;
    left.breakdown.delays.push_back(*stall);
  }
  left.duration = std::max(left.duration, links_.end_of(left.loads, start) - start);
  left.duration = queue->add(start, left.duration, left.stream.busy) - start;
  group.busy[left.kind] += left.duration;
  const base::Duration past =
      std::min(std::max(engine_.now() - start, base::Duration{}), left.duration);
  left.duration -= past;
  act_for(group.last);
  const base::Time end = engine_.run_collective(group.members, tags, left, start);
  if (left.duration.count() > 0 || past.count() == 0) queue->lasts_until(end);  // after an outage
  for (std::size_t i = 0; i < tags.size(); ++i) {
    at(group.members[i]).unstarted.erase(tags[i].round);
    at(group.members[i]).completions[tags[i].round] = {end};
    look_ahead(group.members[i]);
  }
}

Replay::GroupUse Replay::busiest_group() const {
  GroupUse most;
  for (const Group& group : groups_)
    for (const auto& [kind, time] : group.busy)
      if (time > most.time) most = {group.members, kind, time};
  return most;
}

bool Replay::is_complete(NodeId node, Request request) {
  const auto found = at(node).completions.find(request);
  return found != at(node).completions.end() && found->second.has_happened;
}

bool Replay::execute(NodeId node, const Wait& call) {
  if (is_complete(node, call.request))
    at(node).completions.erase(call.request);
  else
    at(node).awaited = call.request;
  return !at(node).awaited;
}

bool Replay::execute(NodeId node, const Poll& call) {
  answers_.push_back(
      {Answer::To::kPoll, node, engine_.now(), is_complete(node, call.request), call.request});
  return true;
}

bool Replay::execute(NodeId node, const ReadClock&) {
  if (!looks_ahead_) answers_.push_back({Answer::To::kClock, node, engine_.now()});
  return true;
}

bool Replay::execute(NodeId node, const Mark& call) {
  at(node).step = call.step;
  answers_.push_back({Answer::To::kMark, node, engine_.now(), engine_.bytes_sent()});
  return true;
}

bool Replay::execute(NodeId node, const Exit&) {
  CONSIM_ASSERT(!looks_ahead_ || at(node).foreseen_end == engine_.now(), node);
  ++exited_;
  return false;
}

void Replay::complete(NodeId node, Request request) {
  Program& program = at(node);
  program.completions[request] = {engine_.now(), true};
  look_ahead(node);
  if (program.awaited != request) return;
  program.awaited.reset();
  engine_.wake(node, {});
}

void Replay::on(NodeId node, const Payload& event, Outbox&) {
  if (const auto* message = std::get_if<MessageReceived>(&event)) {
    has_arrived(node, message->from, message->tag.round);
  } else if (const auto* collective = std::get_if<CollectiveDone>(&event)) {
    complete(node, collective->tag.round);
  } else if (const std::uint32_t step = std::get<ComputeDone>(event).step; step >= kFirstTimer) {
    if (path_ != nullptr) path_->skips_timer();
    if (step < kFirstSendTimer) return match(node, node, static_cast<int>(step - kFirstTimer));
    buffered_.at({node, step - kFirstSendTimer}) = true;
    complete(node, step - kFirstSendTimer);
  } else {
    if (path_ != nullptr) path_->keep_for(node);
    ready_.push_back(node);
  }
}

}  // namespace consim::sim
