// The rendezvous of synchronous messages (Send::is_synchronous), as in MPI, gloo and NCCL.
//
// A message starts only when its receiver has posted the receives of its round. And a node's round
// is over only when its own messages have arrived too, so the messages that it receives are handed
// to the algorithm no earlier than that. A node that is ahead thus takes no bandwidth from a round
// that others still need. If node i enters a round at R_i, and a message takes τ, it leaves at
//
//   max over the nodes j that it sends to or receives from of  max(R_i, R_j) + τ.
//
// A node that receives nothing in a round continues at once.
//
//   if (rendezvous.has_posted(to, turn)) start(message); else rendezvous.hold(message, turn);
//   rendezvous.post(to, turn, start);         // starts the messages that have waited for it
//
// Complexity: O(1) per message, and O(waiting messages of the node) per round.
#pragma once

#include <compare>
#include <cstdint>
#include <limits>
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

  explicit Rendezvous(int nodes) : nodes_(static_cast<std::size_t>(nodes)) {}

  bool has_posted(NodeId node, Turn turn) { return turn <= at(node).posted; }
  /// Keeps a message until its receiver posts this bucket of its round.
  void hold(const Event& message, std::uint32_t bucket) {
    at(message.target).waiting.push_back({message, bucket, 0});
  }
  /// Calls start(message) for the node's held messages up to this turn, in the order of sending.
  void post(NodeId node, Turn turn, const auto& start) {
    if (has_posted(node, turn)) return;
    at(node).posted = turn;
    const auto is_due = [&](const Waiting& one) {
      return one.has_arrived == 0 && Turn{one.message.tag, one.bucket} <= turn;
    };
    take(node, is_due, start);
  }

  /// Adds a message that the node's round has to wait for.
  void await(NodeId node) { ++at(node).awaited; }
  /// Reports the arrival of such a message, and returns whether it was the last one.
  bool complete(NodeId node) { return --at(node).awaited == 0; }
  bool awaits(NodeId node) { return at(node).awaited > 0; }
  /// Keeps a message that has arrived while its receiver awaits others.
  void defer(const Event& message) { at(message.target).waiting.push_back({message, 0, 1}); }
  /// Calls deliver(message) for the node's deferred messages, in the order of arrival.
  void take_deferred(NodeId node, const auto& deliver) {
    take(node, [](const Waiting& one) { return one.has_arrived != 0; }, deliver);
  }

  void prefetch(NodeId node) const { __builtin_prefetch(nodes_.data() + node); }

  template <class Archive>
  void persist(Archive& archive) {
    archive.in_place(nodes_);
  }
  void check_loaded() const {
    const auto is_node = [&](NodeId node) { return node >= 0 && node < std::ssize(nodes_); };
    for (const Node& node : nodes_)
      for (const Waiting& one : node.waiting) {
        one.message.check_loaded();
        base::require_loaded(is_node(one.message.source) && is_node(one.message.target),
                             "a waiting message refers to an unknown node");
      }
  }

 private:
  struct Waiting {  // no padding, since it is saved as bytes
    Event message;
    std::uint32_t bucket = 0, has_arrived = 0;
  };
  struct Node {
    Turn posted = {{}, 0};
    std::uint32_t awaited = 0;
    std::vector<Waiting> waiting;  ///< messages to this node
    template <class Archive>
    void persist(Archive& archive) {
      archive(posted, awaited, waiting);
    }
  };

  Node& at(NodeId node) { return nodes_[static_cast<std::size_t>(node)]; }
  /// Removes the chosen messages and passes them to `use`, which must not add any for this node.
  void take(NodeId node, const auto& is_chosen, const auto& use) {
    std::vector<Waiting>& waiting = at(node).waiting;
    auto kept = waiting.begin();
    for (const Waiting& one : waiting)
      if (is_chosen(one))
        use(one.message);
      else
        *kept++ = one;
    waiting.erase(kept, waiting.end());
  }

  std::vector<Node> nodes_;
};

}  // namespace consim::sim
