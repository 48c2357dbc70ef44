// The mixing matrices W_0, W_1, … of a phase as neighbor lists, round by round.
//
// A fixed or periodic sequence is converted once. A round of a non-repeating sequence (DrawnRounds)
// or of push-sum (PushSumRounds) is converted when the first node reaches it, and freed when the
// last node has left it.
//
//   MixingRounds rounds(sequence);
//   rounds.at(7).senders(node);
//   rounds.leave(7);              // once per node, when it is done with the round
//
// Requires that every node goes through all rounds in order. Complexity: O(1) per call. Memory: one
// neighbor list per round of the period and per open round.
#pragma once

#include <compare>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <span>
#include <vector>

#include "base/archive.h"
#include "base/node.h"
#include "sim/kernel/outbox.h"
#include "topologies/mixing_matrix.h"

namespace consim::sim {

// The senders and receivers of each node under a mixing matrix W: j sends to i if w_ij is stored
// and j != i.
//
// Receivers are sorted by distance, (receiver − node) mod n, so that on circulant graphs no two
// nodes send to the same receiver at the same time.
//
//   Neighbours neighbours(w);
//   neighbours.senders(i);      // columns ascending, with weights
//   neighbours.receivers(i);    // node i + 1 first, if i sends to it
//
// Complexity: built in O(nonzeros · log(degree)); 24 bytes per node, 20 per stored weight.

class Neighbours {
 public:
  explicit Neighbours(const topologies::MixingMatrix& w);

  int nodes() const { return static_cast<int>(self_weight_.size()); }

  std::span<const topologies::MixingWeight> senders(base::NodeId node) const {
    const First& first = first_[static_cast<std::size_t>(node)];
    const First& end = first_[static_cast<std::size_t>(node) + 1];
    return std::span(senders_).subspan(first.sender, end.sender - first.sender);
  }
  std::span<const base::NodeId> receivers(base::NodeId node) const {
    const First& first = first_[static_cast<std::size_t>(node)];
    const First& end = first_[static_cast<std::size_t>(node) + 1];
    return std::span(receivers_).subspan(first.receiver, end.receiver - first.receiver);
  }
  double self_weight(base::NodeId node) const {
    return self_weight_[static_cast<std::size_t>(node)];
  }

  /// Assumes equal degrees, since reading the node's offset would wait for the memory. Unless it is
  /// inlined early, g++ can drop the call as one without effect.
  [[gnu::always_inline]] void prefetch(base::NodeId node) const {
    __builtin_prefetch(first_.data() + node);
    __builtin_prefetch(first_.data() + node + 1);
    __builtin_prefetch(receivers_.data() + static_cast<std::size_t>(node) * mean_degree_);
  }

 private:
  struct First {
    std::size_t sender = 0;
    std::size_t receiver = 0;
  };
  void sort_receivers(base::NodeId node);

  std::vector<First> first_;                       ///< n + 1 offsets
  std::vector<topologies::MixingWeight> senders_;  ///< rows of W without the diagonal
  std::vector<base::NodeId> receivers_;
  std::vector<double> self_weight_;
  std::size_t mean_degree_ = 0;  ///< rounded down
};

// Caches the rounds of a non-repeating sequence of mixing matrices while nodes use them.
//
// Every node goes through rounds 0, 1, 2, … and leaves each once. A round is built when the first
// node requests it and freed when the last has left it, so the cache spans the rounds between the
// slowest node and the fastest.
//
//   DrawnRounds rounds(sequence);           // sequence.period() == 0
//   rounds.at(7).senders(node);             // the first request builds the round
//   rounds.leave(7);                        // once for each node
//
// A round is determined by its index, so checkpoints don't store the cache: a resumed run rebuilds
// rounds on demand. Those that some nodes had left before the checkpoint are freed with the next
// round that all nodes leave. Complexity: O(log(open rounds)), plus building a round.

class DrawnRounds {
 public:
  /// `members` is the number of participating nodes; 0 means all.
  explicit DrawnRounds(topologies::MixingSequence sequence, int members = 0);

  /// Returns a round's neighbor lists. Requires round >= 0, and that not all nodes have left it.
  const Neighbours& at(std::int64_t round);
  /// Records that one more node has left the round. Does nothing if the round isn't cached.
  void leave(std::int64_t round);
  /// Returns the number of cached rounds.
  std::size_t open() const { return open_.size(); }

 private:
  struct Round {
    Neighbours neighbours;
    int left = 0;  ///< nodes that have left it
  };

  topologies::MixingSequence sequence_;
  int members_;
  std::map<std::int64_t, Round> open_;
};

// The rounds of push-sum, expressed as gossip on the nodes' estimates of the mean.
//
// Push-sum averages over directed and irregular graphs, with matrices P_r whose columns sum to 1.
// Each node keeps a numerator x and a weight w, initially 1, and estimates the mean by
// z = x/w:
//
//   x <- P_r x,   w <- P_r w        equivalent to   z <- A_r z,   a_ij = p_ij w_j / w_i⁺
//
// The rows of A_r sum to 1. The weights depend only on the graphs, so they are computed here, once
// for all nodes.
//
//   PushSumRounds rounds(sequence);
//   rounds.at(7).senders(node);      // A_7
//   rounds.weight(7, node);          // w before round 7
//   rounds.leave(7);                 // once per node, when it is done with the round
//
// Requires column-stochastic matrices, and that every node goes through all rounds in order. If P_r
// is doubly stochastic, the weights stay exactly 1 and A_r = P_r. Complexity: O(nonzeros ·
// log(degree)) per round; the rounds between the slowest node and the fastest are cached.
// Source: kempe2003gossip.

class PushSumRounds {
 public:
  explicit PushSumRounds(topologies::MixingSequence sequence, int members = 0)
      : sequence_(std::move(sequence)),
        members_(members > 0 ? members : sequence_.nodes()),
        weights_(static_cast<std::size_t>(sequence_.nodes()), 1.0) {}

  /// Requires a round that not all nodes have left.
  const Neighbours& at(std::int64_t round) { return made(round).neighbours; }
  double weight(std::int64_t round, base::NodeId node) {
    return made(round).weights[static_cast<std::size_t>(node)];
  }
  void leave(std::int64_t round);

  /// Saves or loads the weights before the oldest open round, which determine all later rounds.
  template <class Archive>
  void persist(Archive& archive) {
    std::vector<double> weights = open_.empty() ? weights_ : open_.front().weights;
    archive(first_, weights);
    if constexpr (Archive::kLoading) {
      weights_ = std::move(weights);
      open_.clear();
    }
  }
  /// Call after loading, with the round that each node is in or enters next. Throws ArchiveError if
  /// the loaded state is inconsistent with them.
  void resume_at(std::span<const std::int64_t> rounds);

 private:
  struct Round {
    Neighbours neighbours;
    std::vector<double> weights;  ///< push-sum weights before the round
    int left = 0;                 ///< nodes that have left it
  };
  const Round& made(std::int64_t round);

  topologies::MixingSequence sequence_;
  int members_;
  std::int64_t first_ = 0;  ///< index of the first round in open_
  std::deque<Round> open_;
  std::vector<double> weights_;  ///< weights before the first round not yet built
};

class MixingRounds {
 public:
  /// The sequence needn't outlive this object.
  explicit MixingRounds(const topologies::MixingSequence& mixing, bool push_sum = false,
                        int members = 0) {
    if (push_sum) {
      pushed_.emplace(mixing, members);
      return;
    }
    if (mixing.period() == 0) drawn_.emplace(mixing, members);
    for (const topologies::MixingMatrix& w : mixing.rounds()) period_.emplace_back(w);
  }

  /// Returns the neighbor lists if they are the same in all rounds, or else null.
  const Neighbours* fixed() const { return period_.size() == 1 ? period_.data() : nullptr; }

  /// Returns whether the rounds are periodic.
  bool repeat() const { return !drawn_ && !pushed_; }

  const Neighbours& at(std::int64_t round) {
    if (pushed_) return pushed_->at(round);
    return drawn_ ? drawn_->at(round) : period_[static_cast<std::size_t>(round) % period_.size()];
  }
  /// Returns a node's push-sum weight before a round; 1 without push-sum.
  double weight(std::int64_t round, base::NodeId node) {
    return pushed_ ? pushed_->weight(round, node) : 1;
  }
  void leave(std::int64_t round) {
    if (drawn_) drawn_->leave(round);
    if (pushed_) pushed_->leave(round);
  }
  template <class Archive>
  void persist(Archive& archive) {
    if (pushed_) archive(*pushed_);
  }
  /// Call after loading, with the round that each node is in or enters next.
  void resume_at(std::span<const std::int64_t> rounds) {
    if (pushed_) pushed_->resume_at(rounds);
  }

 private:
  std::vector<Neighbours> period_;
  std::optional<DrawnRounds> drawn_;     ///< set if the sequence doesn't repeat
  std::optional<PushSumRounds> pushed_;  ///< set for push-sum, instead of the two above
};

// The messages of RelaySGD on a tree: each carries the sum over the subtree of its sender.
//
//   m_ij = x_i + Σ_{k≠j} m′_ki        to neighbor j; m′ is from the previous round
//   x_i⁺ = (x_i + Σ_j m_ji) / N_i     N_i: number of nodes in the sum, which are those within
//                                     distance r + 1 in round r = 0, 1, …, and eventually all
//
// With a substitute s_i for the missing models, x_i⁺ = (x_i + Σ_j m_ji + (n − N_i) s_i) / n.
//
// A node keeps the last message from each neighbor. The counts N_i depend only on the tree, so they
// are computed here. Each message is still charged 8 bytes for its count.
//
//   RelaySum relay(neighbours, variables.declare("outgoing"));    // carried by the messages
//   relay.send(node, tag, outbox);
//   relay.mix(node, {.round = r, .received = messages}, outbox);
//
// Complexity: O(degree²) per node and round; memory O(diameter) per node.

class RelaySum {
 public:
  struct Received {
    Tag tag;
    NodeId from = 0;
    VersionId version = kNoVersion;
    auto operator<=>(const Received&) const = default;
  };
  struct Round {
    std::int64_t round = 0;  ///< counted from the start of the phase
    bool is_last = false;    ///< if true, no messages are kept for a next round
    std::span<const Received> received;
  };

  /// Requires a tree, which must outlive this object.
  RelaySum(const Neighbours& tree, Variable outgoing, std::optional<Variable> substitute = {});

  void send(NodeId node, Tag tag, Outbox& outbox);
  void mix(NodeId node, const Round& round, Outbox& outbox);

  template <class Archive>
  void persist(Archive& archive) {
    archive(last_);
    if constexpr (Archive::kLoading)
      base::require_loaded(last_.size() == reached_.size(), "the relayed messages");
  }

 private:
  const Neighbours& tree_;
  Variable outgoing_;
  std::optional<Variable> substitute_;
  std::vector<std::vector<double>> reached_;  ///< per node: N_i of each round, until it is n
  std::vector<std::vector<Received>> last_;   ///< per node: the last messages received
};

}  // namespace consim::sim
