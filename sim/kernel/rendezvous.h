// The rendezvous of synchronous messages (Send::is_synchronous), as in MPI, gloo and NCCL.
//
// A message starts only when its receiver has posted the receives of its round. And a node's round
// is over only when its own messages have arrived too, so the last message that it receives is
// deferred until then. A node that is ahead thus takes no bandwidth from a round
// that others still need. If node i enters a round at R_i, and a message takes τ, it leaves at
//
//   max over the nodes j that it sends to or receives from of  max(R_i, R_j) + τ.
//
// A node that receives nothing in a round continues at once, and none waits for the downloads of
// what it has put into a store.
//
//   if (rendezvous.has_posted(to, turn)) start(message); else rendezvous.hold(message, bucket);
//   rendezvous.post(to, turn, start);         // starts the messages that have waited for it
//
// Complexity: O(1) per message, and O(waiting messages of the node) per round.
#pragma once

#include <algorithm>
#include <array>
#include <compare>
#include <cstdint>
#include <limits>
#include <utility>
#include <vector>

#include "base/archive.h"
#include "sim/kernel/event.h"

namespace consim::sim {

class Rendezvous {
 public:
  /// A round, or one bucket of it. A node posts them in ascending order.
  struct Turn {
    static constexpr std::uint32_t kLast = std::numeric_limits<std::uint32_t>::max();
    Tag tag = {};
    std::uint32_t bucket = kLast;  ///< from 1
    auto operator<=>(const Turn&) const = default;
  };

  explicit Rendezvous(int nodes)
      : states_(static_cast<std::size_t>(nodes)), inboxes_(states_.size()) {}

  bool has_posted(NodeId node, Turn turn) { return turn <= state(node).posted; }
  /// Keeps a message until its receiver posts this bucket of its round.
  void hold(const Event& message, std::uint32_t bucket) {
    Inbox& box = inbox(message.target);
    const std::uint32_t place = state(message.target).held++;
    if (place >= kInline) box.more.resize(place + 1 - kInline);
    (box[place] = message).sequence = bucket;  // it gets its own number when it starts
  }
  /// Calls start(message) for the node's held messages up to this turn, in the order of sending.
  void post(NodeId node, Turn turn, const auto& start) {
    State& own = state(node);
    if (turn <= own.posted) return;
    own.posted = turn;
    Inbox& box = inbox(node);
    const std::uint32_t held = std::exchange(own.held, 0);
    for (std::uint32_t i = 0; i < held; ++i)
      if (Turn{box[i].tag, box[i].sequence} <= turn)
        start(box[i]);
      else
        box[own.held++] = box[i];
  }

  /// Adds a message that the node's round has to wait for.
  void await(NodeId node) { ++state(node).awaited; }
  /// Reports the arrival of such a message, and returns whether a deferred one is now due.
  bool complete(NodeId node) { return --state(node).awaited == 0 && state(node).has_deferred != 0; }
  bool awaits(NodeId node) { return state(node).awaited > 0; }
  /// Keeps a message that has arrived while its receiver awaits others. Requires that there is no
  /// deferred one.
  void defer(const Event& message) {
    inbox(message.target).deferred = message;
    state(message.target).has_deferred = 1;
  }
  /// Returns the node's deferred message, which is valid until the next one, or null.
  const Event* take_deferred(NodeId node) {
    return std::exchange(state(node).has_deferred, 0) != 0 ? &inbox(node).deferred : nullptr;
  }

  /// Prefetches what a node needs when a message arrives, or when it enters a round.
  /// Unless it is inlined early, g++ can drop the call as one without effect.
  [[gnu::always_inline]] void prefetch(NodeId node, bool enters) const {
    __builtin_prefetch(states_.data() + node);
    const Inbox* box = inboxes_.data() + node;
    __builtin_prefetch(enters ? box->first.data() : &box->deferred);
    __builtin_prefetch(enters ? &box->first.back().tag : &box->deferred.tag);
  }

  template <class Archive>
  void persist(Archive& archive) {
    std::vector<Event> messages;
    if constexpr (!Archive::kLoading) for_each([&](Event& one) { messages.push_back(one); });
    archive.in_place(states_);
    archive(messages);
    if constexpr (Archive::kLoading) restore(messages);
  }

 private:
  /// Large runs can't afford a cache miss for each message, so the first ones aren't on the heap.
  static constexpr std::uint32_t kInline = 2;

  struct State {  // no padding, since it is saved as bytes
    Turn posted = {{}, 0};
    std::uint32_t awaited = 0, held = 0, has_deferred = 0;
  };
  /// The messages that wait for a node.
  struct Inbox {
    Event deferred;
    std::array<Event, kInline> first;
    std::vector<Event> more;
    Event& operator[](std::uint32_t i) { return i < kInline ? first[i] : more[i - kInline]; }
  };

  State& state(NodeId node) { return states_[static_cast<std::size_t>(node)]; }
  Inbox& inbox(NodeId node) { return inboxes_[static_cast<std::size_t>(node)]; }

  void for_each(const auto& visit) {
    for (NodeId node = 0; node < std::ssize(states_); ++node) {
      const auto [posted, awaited, held, has_deferred] = state(node);
      inbox(node).more.resize(std::max(held, kInline) - kInline);
      for (std::uint32_t i = 0; i < held; ++i) visit(inbox(node)[i]);
      if (has_deferred != 0) visit(inbox(node).deferred);
    }
  }
  void restore(const std::vector<Event>& messages) {
    std::size_t count = 0;
    for (const State& one : states_)
      count += std::size_t{one.held} + (one.has_deferred != 0 ? 1 : 0);
    const auto is_node = [&](NodeId node) { return node >= 0 && node < std::ssize(states_); };
    const auto is_valid = [&](const Event& one) {
      return is_node(one.source) && is_node(one.target);
    };
    base::require_loaded(count == messages.size() && std::ranges::all_of(messages, is_valid),
                         "invalid waiting messages");
    auto next = messages.begin();
    for_each([&](Event& one) { one = *next++; });
  }

  std::vector<State> states_;
  std::vector<Inbox> inboxes_;
};

}  // namespace consim::sim
