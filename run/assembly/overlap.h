// Decides which communication `cluster.network.bucket` overlaps with the backward pass.
//
// An all-reduce overlaps if it averages gradients. The first gossip round after the gradient
// overlaps if each layer's message needs only that layer's gradient. That is not so with
// `optimizer.clip_norm`, since the update then waits for the norm of the whole gradient.
//
//   config.early = early_for_gossip(parts, rule, variables);
#pragma once

#include <algorithm>

#include "run/assembly/assembly.h"
#include "sim/algorithms/rule.h"

namespace consim::run {

/// Returns the variables of the rule that gossip can send during the backward pass.
sim::VariableSet early_for_gossip(const Assembly& parts, const sim::Rule& rule,
                                  const sim::Variables& variables);

/// The largest messages of a run that can be divided into buckets; 0 if there are none.
struct Overlapped {
  base::Bytes all_reduce = {}, gossip = {};
  base::Bytes largest() const { return std::max(all_reduce, gossip); }
};
Overlapped overlapped(const Assembly& parts);

}  // namespace consim::run
