#include "sim/algorithms/model_transfers.h"

namespace consim::sim {

void MembershipChange::begin_step(NodeId node, std::uint32_t step, Outbox& outbox) {
  if (step == steps().begin) {
    const VariableSet sent = VariableSet(kModel) | taken_over();
    for (const Newcomer& one : newcomers_)
      if (one.sponsor == node)
        outbox.send(
            {.to = one.node, .tag = {step, 0}, .variables = sent, .kind = EventKind::kWelcome});
  }
  gossip().begin_step(node, step, outbox);
}

void MembershipChange::on(NodeId node, const Payload& event, Outbox& outbox) {
  const auto* message = std::get_if<MessageReceived>(&event);
  if (message == nullptr || message->kind != EventKind::kWelcome)
    return gossip().on(node, event, outbox);
  adopt(message->version, VariableSet(kModel) | taken_over(), outbox);
  gossip().begin_step(node, steps().begin, outbox);
}

void ClientRounds::begin_step(NodeId node, std::uint32_t step, Outbox& outbox) {
  if (step > 0 && (step - steps().begin) % gossip().rule().period() == 0) {
    const NodeId next = (node + 1) % static_cast<NodeId>(std::ssize(awaited_));
    outbox.send({.to = next, .tag = {step, 0}, .kind = EventKind::kClientModel});
    if (++awaited_[static_cast<std::size_t>(node)] > 0) return;
  }
  gossip().begin_step(node, step, outbox);
}

// With a quorum, the node may have been advanced to a later step while it waited.
void ClientRounds::on(NodeId node, const Payload& event, Outbox& outbox) {
  const auto* message = std::get_if<MessageReceived>(&event);
  if (message == nullptr || message->kind != EventKind::kClientModel)
    return gossip().on(node, event, outbox);
  if (message->version != kNoVersion) outbox.drop(message->version);
  const std::uint32_t step = gossip().current_step(node);
  if (--awaited_[static_cast<std::size_t>(node)] == 0 && steps().contains(step))
    gossip().begin_step(node, step, outbox);
}

}  // namespace consim::sim
