// The key `average_over` of the algorithms that send sparse messages to all other nodes.
//
//   Mixing mixing() const override { return mixing_for(config_.average_over); }
//   mix_over_senders(step, messages, {std::make_shared<SenderMean>(), {sent_}}, outbox);
#pragma once

#include <cstdint>
#include <span>

#include "base/description/forward.h"
#include "sim/algorithms/rule.h"

namespace consim::sim {

/// The divisor of each entry: the number of all nodes, or of those that sent the entry.
enum class AverageOver : std::uint8_t { kNodes, kSenders };

description::Format<AverageOver> average_over_format();
inline constexpr const char* kAverageOverDoc =
    "`senders` divides each entry by the number of nodes that sent it, like the authors' code; "
    "`nodes` divides it by the number of all nodes";

inline Mixing mixing_for(AverageOver over) {
  return over == AverageOver::kSenders ? Mixing(ByEdge{}) : Mixing(ByWeights{});
}

/// Calls `mean` on the variable that it writes, of the node itself and of all messages. They are in
/// the order of the nodes, so that all nodes get bitwise identical results.
void mix_over_senders(const RuleStep& step, std::span<const Received> messages, FunctionCall mean,
                      Outbox& outbox);

}  // namespace consim::sim
