// The Byzantine nodes of a run, and the rows that they send instead of their own (attacks.h).
//
//   const Adversary adversary({.attack = ALittle{}, .attackers = {2, 5}}, members);
//   if (adversary.forges(node, step)) row = adversary.forge(work, versions, node, step, kModel);
#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "sim/learning/learner/members.h"
#include "sim/learning/operations/attacks.h"
#include "sim/learning/tasks/tensor_work.h"
#include "sim/learning/tasks/versions.h"

namespace consim::sim {

class Adversary {
 public:
  struct Config {
    Attack attack = {};
    std::vector<NodeId> attackers = {};  ///< ascending
    /// With client sampling, returns the client that a node runs in a step. `attackers` then lists
    /// clients.
    std::function<NodeId(NodeId, std::int64_t)> client = {};
    std::uint64_t seed = 0;
  };

  Adversary(Config config, Members members)
      : config_(std::move(config)), members_(std::move(members)) {}

  /// Returns the nodes that metrics cover: the honest ones, or all if clients take turns on them.
  MeasuredNodes measured() const {
    return config_.client ? MeasuredNodes(members_) : MeasuredNodes(members_, config_.attackers);
  }
  /// Whether the node sends forged values in this step.
  bool forges(NodeId node, std::int64_t step) const {
    return sim::forges(config_.attack) && is_byzantine(node, step);
  }
  /// Whether these values depend on the current variables of the other nodes.
  bool is_omniscient() const { return needs_others(config_.attack); }
  /// Returns the row that the node sends for a variable, or kNoRow if the variable is 0. The caller
  /// owns the reference. Requires the lock.
  RowId forge(TensorWork& work, Versions& versions, NodeId node, std::int64_t step,
              Variable variable) const;

 private:
  bool is_byzantine(NodeId node, std::int64_t step) const;

  Config config_;
  Members members_;
};

}  // namespace consim::sim
