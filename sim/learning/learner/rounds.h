// The rounds of a run: which client trains on which node, in which steps, and with what weight.
//
// A round is the steps from one periodic exchange of the algorithm to the next, or a single step if
// the algorithm has no period. Rounds are numbered from 0 through the whole run. A new one also
// begins where the algorithm or the membership changes. Without client sampling, node i runs
// client i.
//
// With local epochs, an epoch has as many steps as the largest client needs, and a client with b
// mini-batches trains in the first b of them. It skips the others.
//
//   const Rounds rounds({.spans = {{.start = 0, .length = 20}}, .members = Members(4)});
//   rounds.at(45);               // {.number = 2, .begin = 40, .end = 60}
//   rounds.turn(3, 45);          // {.client = 3, .samples = 0, .steps = 20, .done = 5}
//
// Complexity: O(log spans) per call, and O(nodes) for `participants`.
#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "base/node.h"
#include "sim/learning/learner/members.h"

namespace consim::sim {

/// A client's part in a round, as of some step.
struct Turn {
  base::NodeId client = 0;
  std::int64_t samples = 0;  ///< size of the client's training set
  std::int64_t steps = 1;    ///< number of its local steps in the round
  std::int64_t done = 0;     ///< number of those that precede the step
};

/// A client of a round, and its share p_j of an exact average. The shares sum to 1.
struct Participant : Turn {
  double share = 1;
};

class Rounds {
 public:
  /// Equally long rounds, from step `start` until the next span.
  struct Span {
    std::int64_t start = 0, length = 1;
    bool weights_by_samples = false;
  };
  struct Config {
    std::vector<Span> spans = {{}};  ///< ascending from step 0
    Members members = Members(0);
    /// Returns the client that a node runs in a step. Null without client sampling.
    std::function<base::NodeId(base::NodeId, std::int64_t)> client = {};
    std::vector<std::int64_t> samples = {};  ///< by client; empty if the run has no learner
    /// Mini-batches per epoch, by client; empty if every client trains in every step.
    std::vector<std::int64_t> batches = {};
    std::int64_t steps_per_epoch = 1;  ///< with `batches`, all rounds begin with an epoch
    std::int64_t steps = 0;            ///< length of the run
    int clients = 0;
  };
  /// The steps begin, …, end − 1. The next span or the end of the run ends a round early.
  struct Round {
    std::int64_t number = 0, begin = 0, end = 1;
  };

  explicit Rounds(Config config);

  const Config& config() const { return config_; }
  Round at(std::int64_t step) const;
  /// Returns the number of rounds that begin in the run.
  std::int64_t count() const { return config_.steps == 0 ? 0 : at(config_.steps - 1).number + 1; }
  /// Returns the number of rounds in the first `steps` steps, with the fraction of the last one.
  double completed(std::int64_t steps) const;

  base::NodeId client(base::NodeId node, std::int64_t step) const {
    return config_.client ? config_.client(node, step) : node;
  }
  Turn turn(base::NodeId client, std::int64_t step) const;
  /// Returns whether the node's client has no mini-batch in this step.
  bool skips(base::NodeId node, std::int64_t step) const;
  /// Returns the unnormalized weight of the node in the averages of this step.
  double weight(base::NodeId node, std::int64_t step) const;
  /// Returns the clients that train in this step's round, in the order of their nodes.
  std::vector<Participant> participants(std::int64_t step) const;

  /// Calls visit(step, client) for each node of each round that begins in the first `steps` steps.
  void for_each_turn(std::int64_t steps,
                     const std::function<void(std::int64_t, base::NodeId)>& visit) const;

 private:
  std::size_t span_of(std::int64_t step) const;

  Config config_;
  std::vector<std::int64_t> first_;  ///< by span: the number of its first round
};

}  // namespace consim::sim
