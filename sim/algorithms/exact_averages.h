// Exact averages from an algorithm's point of view: when a node joins one, and when it applies the
// result. Their timing is in sim/kernel/collectives.h.
#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "sim/algorithms/exchange_plan.h"

namespace consim::sim {

/// The share of the nodes that an exact average waits for.
struct Quorum {
  double fraction = 1;
  base::Duration grace = {};  ///< extra wait for the others once the quorum is met
};

/// Returns the weight of a node in the averages of a step. If it is null, weights are equal.
using AverageWeight = std::function<double(NodeId, std::int64_t)>;

/// Replaces the node's variables with those of a received version, and releases it.
inline void adopt(VersionId version, VariableSet variables, Outbox& outbox) {
  variables.for_each([&](Variable one) { outbox.combine(one, {{version, 1.0, one}}); });
}

/// A sequence of averages with a quorum, numbered by Tag::step. Once one has started, nodes can
/// join only later ones.
struct QuorumSequence {
  std::uint32_t nodes = 0;  ///< size of the quorum; 0: wait for all nodes
  base::Duration grace = {};
  std::uint32_t next = 0;  ///< the first average that can still be joined

  void join(Join intent, Outbox& outbox) const {
    intent.quorum = nodes;
    intent.grace = grace;
    outbox.join(intent);
  }
  void has_begun(Tag tag) { next = tag.step + 1; }
};

// The exact averages of a synchronous phase.
//
//   plain     The node waits for the mean.
//   delayed   The node keeps training, and applies the mean at the end of the step that is
//             Exchange::delay steps later, or of the phase. Only then does it wait. If the phase
//             ends within a round, earlier averages are applied before its last step, whose average
//             would otherwise include their updates again.
//   quorum    An average after the gradient starts once a quorum has joined. Stragglers receive its
//             result too, whichever step they are in.
//
// All functions take the same plan. Complexity: O(pending averages of the node) per call.

class ExactAverages {
 public:
  struct Config {
    StepRange steps;
    std::uint32_t period = 1;
    std::size_t nodes = 1, members = 1;
    Quorum quorum = {};  ///< a fraction below 1 requires a plan without gossip
    AverageWeight weight = {};
  };

  ExactAverages(const ExchangePlan& plan, const Config& config);

  /// Contributes to the average with this tag, unless it has started without the node.
  void join(NodeId node, Tag tag, const ExchangePlan& plan, Outbox& outbox);
  void has_begun(Tag tag) { quorum_.has_begun(tag); }
  void end_at(std::uint32_t steps) { steps_.end = steps; }
  /// Stores the result of a delayed average. Returns whether the node was waiting in apply_due.
  bool store(NodeId node, const CollectiveDone& done);
  /// Applies the delayed averages that are due at the end of `step`, and calls `applied` after
  /// each. Returns false if the node must wait for one.
  bool apply_due(NodeId node, std::uint32_t step, const ExchangePlan& plan, Outbox& outbox,
                 const std::function<void(Tag)>& applied);

  template <class Archive>
  void persist(Archive& archive) {
    if (!delayed_.empty()) archive.in_place(delayed_);
    if (quorum_.nodes > 0) archive(quorum_.next);
  }

 private:
  struct Pending {
    Tag tag;
    VersionId version = kNoVersion;
    std::int32_t has_arrived = 0;
  };
  struct Delayed {
    std::vector<Pending> pending;  ///< in step order
    bool is_waiting = false;       ///< whether the first one blocks the end of the node's step
    template <class Archive>
    void persist(Archive& archive) {
      archive(pending, is_waiting);
    }
  };

  StepRange steps_;
  std::uint32_t period_, first_quorum_step_;
  QuorumSequence quorum_;
  AverageWeight weight_;
  std::vector<Delayed> delayed_;  ///< per node, if any exchange has a delay
};

}  // namespace consim::sim
