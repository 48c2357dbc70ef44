// Places the model's hook on_round_end (sim/learning/learner/node_models.h) among the operations of
// any synchronous rule: after the last update of x in a round, and before x goes into a message.
//
//   what the rule does                       the hook runs
//   adapt updates x                          after adapt
//   adapt updates x, and then copies it      after its last apply; without one, before the copy
//   only mixed or on_round_end updates x     there, in the same way
//   none of them does                        at the end of the round's last step
//
// A copy is any operation that reads x and writes another variable, such as a pseudo-gradient.
// If the round's messages aren't formed from the x that the hook leaves, or the rule overwrites it,
// the model is told so, since only it knows whether its hook has changed anything. A rule's own
// on_round_end always follows adapt; it is rejected if mixed overwrites what it does to x.
//
//   const std::size_t first = outbox.intents().size();
//   rule.adapt(step, outbox);
//   ends.after_adapt(node, first, is_clients_last_step, outbox);
//   if (is_periodic) ends.end_round(node, exchanges, outbox);
//
// Complexity: O(terms of the intents) per call. Without hooks, the calls do nothing.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "sim/algorithms/rule.h"

namespace consim::sim {

class RoundEnds {
 public:
  RoundEnds(std::size_t nodes, bool models_have_hooks, const Rule& rule);
  /// Returns whether the models have hooks.
  bool any() const { return !states_.empty(); }

  // `first` is the number of intents that the outbox had before the rule's hook ran. `exchanges`
  // are those of the node's current step.

  /// Follows each prepare and adapt. `is_last` marks the client's last adapt of the round.
  void after_adapt(NodeId node, std::size_t first, bool is_last, Outbox& outbox);
  /// Follows the adapt of a round's last step, even if the client skips it.
  void end_round(NodeId node, std::span<const Exchange> exchanges, Outbox& outbox);
  /// Follows the rule's on_round_end.
  void after_round_end(NodeId node, std::size_t first, std::span<const Exchange> exchanges,
                       Outbox& outbox);
  /// Follows each mixed. Throws InputError if it discards the change of the rule's on_round_end.
  void after_mixed(NodeId node, std::size_t first, std::span<const Exchange> exchanges,
                   Outbox& outbox);
  /// Follows each event.
  void watch(NodeId node, Outbox& outbox);
  /// Precedes the EndStep of a round's last step.
  void close_round(NodeId node, std::span<const Exchange> exchanges, Outbox& outbox);

  template <class Archive>
  void persist(Archive& archive) {
    // Before format 16, the hook always followed adapt.
    if constexpr (Archive::kLoading) states_.assign(states_.size(), State::kUpdated);
    for (State& state : states_) archive.since(16, state);
  }

 private:
  enum class State : std::uint8_t {
    kBegun,    ///< the round hasn't updated x yet
    kUpdated,  ///< it has, before its exchanges
    kDue,      ///< the round is ending, and the hook waits for the update
    kUnsent,   ///< the hook has run, and nothing has read its x yet
    kDone
  };

  State& at(NodeId node) { return states_[static_cast<std::size_t>(node)]; }
  void call(NodeId node, std::span<const Exchange> exchanges, Outbox& outbox);
  bool call_before_copy(NodeId node, std::size_t first, Outbox& outbox);

  std::vector<State> states_;
  /// By node, for a rule with on_round_end: whether that has changed x, and nothing has read it.
  std::vector<bool> is_unread_;
  bool updates_in_mixed_;
};

}  // namespace consim::sim
