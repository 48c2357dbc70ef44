// Side effects of a node's training steps that the optimizer must account for.
//
// torch.optim skips a parameter whose `.grad` is None, such as an expert that no token was routed
// to: it is not decayed, its momentum stays as it is, and its step counter, on which Adam's bias
// correction depends, does not advance. And where the forward pass changes a parameter in place,
// the update starts from the changed value. With Δ that change and u the optimizer's update,
//
//   x ← x + Δ − η·u(g, x + Δ)     for blocks with a gradient
//   x ← x + Δ                     for idle blocks
//
// An algorithm may apply a direction other than the node's own gradient, such as the average of all
// gradients. An idle block (one without a gradient) is then skipped only if that direction is 0 in
// it. Weight decay that is part of the gradient comes only from the nodes that used the block.
#pragma once

#include <algorithm>
#include <cstdint>
#include <vector>

#include "base/archive.h"
#include "sim/learning/learner/learner.h"

namespace consim::sim {

struct NodeEffects {
  StepEffects last = {};                   ///< from the last gradient; an update consumes `change`
  std::vector<std::int64_t> skipped = {};  ///< skipped updates by block; empty if none so far

  bool any() const { return !last.idle.empty() || !last.change.empty() || !skipped.empty(); }
  bool is_idle(std::size_t block) const {
    return std::ranges::binary_search(last.idle, static_cast<std::int32_t>(block));
  }

  template <class Archive>
  void persist(Archive& archive) {
    archive(last.idle, last.change, skipped);
  }
  /// Throws ArchiveError unless the sizes match the layout.
  void require_fit(const ParameterLayout& layout) const {
    base::require_loaded((last.change.empty() || std::ssize(last.change) == layout.dimension) &&
                             (skipped.empty() || skipped.size() == layout.blocks.size()),
                         "optimizer side effects do not match the model");
  }
};

}  // namespace consim::sim
