// Holds back a node's step until the node has received the model.
//
// Churn (sim/learning/learner/members.h): when nodes join or leave, a new phase begins, with a
// graph on the current members. Each new node first receives x and the rule's common variables from
// its sponsor.
//
// Client sampling (models/clients.h): a sampled client starts when it has received the model, and
// takes all steps up to the next periodic one. To charge for the transfer, node i sends a message
// of the model's size to node i + 1; the variables themselves don't move.
// There is no such message if the rule's average delivers the model. If clients have variables of
// their own, a round starts only when all nodes have ended the previous one, since a client may
// take part in both. That barrier has no cost.
//
//   welcomes.send(node, step, outbox);                        // when a node reaches a step
//   if (clients.hand_over(node, step, outbox)) start(node);
#pragma once

#include <limits>
#include <vector>

#include "sim/kernel/algorithm.h"

namespace consim::sim {

/// A node that joins at the first step of a phase, and the node that sends it the parameters.
struct Newcomer {
  NodeId node = 0, sponsor = 0;
};

struct Welcomes {
  std::vector<Newcomer> newcomers;
  std::uint32_t first_step = 0;
  VariableSet sent = kModel;

  /// Sends the variables to the nodes that this one sponsors, if they join at this step.
  void send(NodeId node, std::uint32_t step, Outbox& outbox) const;
  /// Adopts the variables of a message of kind kWelcome.
  void receive(const MessageReceived& message, Outbox& outbox) const;
};

class ClientRounds {
 public:
  struct Options {
    bool sends_model;  ///< false if the rule's average delivers the model
    bool has_barrier;
  };

  /// `nodes` is 0 if clients aren't sampled.
  ClientRounds(std::size_t nodes, std::uint32_t first_step, std::uint32_t period,
               Options options = {true, false})
      : first_step_(first_step),
        period_(period),
        has_barrier_(options.has_barrier),
        awaited_(nodes, options.sends_model ? 0 : kNoMessages) {}

  /// Passes the model on if a round begins at this step. Returns whether the node may start.
  bool hand_over(NodeId node, std::uint32_t step, Outbox& outbox) {
    return awaited_.empty() || step == 0 || (step - first_step_) % period_ != 0 ||
           (has_barrier_ ? wait_for_all(step, outbox) : send(node, step, outbox));
  }
  /// Whether this collective is the barrier, after which the node must call `send`.
  bool is_barrier(Tag tag) const { return has_barrier_ && tag.round == kBarrierRound; }
  /// Passes the model on. Returns whether the node may start.
  bool send(NodeId node, std::uint32_t step, Outbox& outbox);
  /// Handles a message of kind kClientModel. Returns whether the node has been waiting for it.
  bool receive(NodeId node, const MessageReceived& message, Outbox& outbox);

  template <class Archive>
  void persist(Archive& archive) {
    if (!awaited_.empty()) archive.in_place(awaited_);
  }

 private:
  /// The barrier's round differs from those of the step's exchanges.
  static constexpr auto kBarrierRound = std::numeric_limits<decltype(Tag::round)>::max();
  /// Marks `awaited_` if no models are sent. A run that sent them before a checkpoint continues to.
  static constexpr std::int32_t kNoMessages = std::numeric_limits<std::int32_t>::min();

  static bool wait_for_all(std::uint32_t step, Outbox& outbox) {
    outbox.join({.tag = {step, kBarrierRound}, .operand = Operand::kScalars});
    return false;
  }

  std::uint32_t first_step_, period_;
  bool has_barrier_;
  /// Per node: the number of models that it has yet to receive; negative if some arrived early.
  std::vector<std::int32_t> awaited_;
};

}  // namespace consim::sim
