#include "sim/algorithms/model_transfers.h"

#include "sim/algorithms/exact_averages.h"

namespace consim::sim {

void Welcomes::send(NodeId node, std::uint32_t step, Outbox& outbox) const {
  if (step != first_step) return;
  for (const Newcomer& one : newcomers)
    if (one.sponsor == node)
      outbox.send(
          {.to = one.node, .tag = {step, 0}, .variables = sent, .kind = EventKind::kWelcome});
}

void Welcomes::receive(const MessageReceived& message, Outbox& outbox) const {
  adopt(message.version, sent, outbox);
}

bool ClientRounds::send(NodeId node, std::uint32_t step, Outbox& outbox) {
  if (awaited_[static_cast<std::size_t>(node)] == kNoMessages) return true;
  const NodeId next = (node + 1) % static_cast<NodeId>(std::ssize(awaited_));
  outbox.send({.to = next, .tag = {step, 0}, .kind = EventKind::kClientModel});
  return ++awaited_[static_cast<std::size_t>(node)] <= 0;
}

bool ClientRounds::receive(NodeId node, const MessageReceived& message, Outbox& outbox) {
  base::require_loaded(!awaited_.empty(), "a model for a client in a run without clients");
  if (message.version != kNoVersion) outbox.drop(message.version);
  return --awaited_[static_cast<std::size_t>(node)] == 0;
}

}  // namespace consim::sim
