// The interface to an optimizer that the caller supplies, such as any of torch.optim.
//
// Its state can have any form, so it isn't stored in variables. A Learner provides the
// CustomOptimizer, and each Swarm starts its own NodeOptimizers, which hold the state of all nodes.
// The scenario selects it with GivenOptimizer (optimizers/given.h).
//
//   const auto optimizers = learner.custom_optimizer()->start();
//   optimizers->update({.node = 3, .step = 0, .count = 1, .learning_rate = 0.1}, x, gradient);
//
// The updates of one node run in order, and those of different nodes concurrently, on any thread.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "sim/learning/learner/learner.h"

namespace consim::sim {

class NodeOptimizers {
 public:
  struct Update {
    NodeId node = 0;         ///< for a client's own optimizer, the number of nodes plus the client
    std::int64_t step = 0;   ///< the node's logical step, which indexes schedules
    std::int64_t count = 1;  ///< the number of the node's updates, including this one
    double learning_rate = 0;
    std::vector<std::int32_t> idle = {};  ///< blocks without a gradient, which it skips
    NodeId host = node;                   ///< the node whose model it updates
    Row buffers = {};                     ///< that node's, which it may change
  };

  virtual ~NodeOptimizers() = default;
  /// Updates `x` in place. It may overwrite `gradient`.
  virtual void update(const Update& update, Row x, Row gradient) = 0;
  /// Returns a node's state for a checkpoint.
  virtual std::string save(NodeId node) = 0;
  /// Restores a saved state. An empty one discards the optimizer.
  virtual void load(NodeId node, const std::string& state) = 0;
};

class CustomOptimizer {
 public:
  virtual ~CustomOptimizer() = default;
  /// Returns the work of one update. For `foreach`, see optimizer_work().
  virtual std::vector<OperatorWork> work(bool foreach) const = 0;
  /// Returns the size of one node's state, in bytes.
  virtual std::int64_t state_bytes() const = 0;
  /// Returns the learning rate of each step, or an empty list if the scenario's schedule applies.
  virtual std::vector<double> learning_rates(std::int64_t steps) const = 0;
  virtual std::unique_ptr<NodeOptimizers> start() const = 0;
};

}  // namespace consim::sim
