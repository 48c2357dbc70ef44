// The time that a collective loses to retransmissions, if each message is lost with probability p.
//
// A collective sends k chains of r messages at once, and each message waits for the one before it.
// On a ring, each chunk is such a chain. A loss holds up its chain for the timeout τ and for the
// time t of another copy, as it holds up a gossip message (disturbances.h). The collective waits
// for the chain with the most losses, or for the busiest link to carry the additional copies:
//
//   max( E[max of k negative binomial NB(r, p)] · (τ + t),   busy · p / (1 − p) )
//
// Every collective is charged this expected value, whereas gossip messages draw their losses.
//
//   resend_time(loss, {.count = 8, .length = 14}, 70ms, 700ms);     // a ring on 8 nodes
//
// Complexity: O(r / (1 − p)).
#pragma once

#include <cstdint>

#include "sim/cluster/nodes/disturbances.h"

namespace consim::sim {

struct MessageChains {
  std::int64_t count = 1, length = 1;  ///< k and r
};

/// Returns the time above, for t = `copy`, capped at base::kMaxModeledDuration.
base::Duration resend_time(const Loss& loss, MessageChains chains, base::Duration copy,
                           base::Duration busy);

/// Returns how often a message is sent on average, until it arrives.
inline double mean_copies(const Loss& loss) { return 1 / (1 - loss.probability); }

/// Returns factor · duration, rounded and capped at base::kMaxModeledDuration.
base::Duration scaled(base::Duration duration, double factor);

}  // namespace consim::sim
