// Executes an asynchronous rule (sim/algorithms/rule.h). Nodes never wait for each other: each
// takes steps as fast as it can, and mixes with whatever has arrived.
//
// In a step, a node sends its x, computes a gradient, and takes the rule's local step. There are
// five mixing schemes.
//
//   PairAverages   Node i sends x_i to a random neighbor j, unless its previous exchange is still
//                  in progress. j applies half the difference at once, and i when the reply
//                  arrives:  d = (x_i − x_j)/2,  x_j <- x_j + d,  x_i <- x_i − d.  If two nodes
//                  send to each other simultaneously, each treats the other's x as the reply. This
//                  conserves Σx without locks, however x_i and x_j change in the meantime.
//   LatestModels   Node i sends x_i to all neighbors. When its gradient is ready, it computes
//                  x_i <- Σ_j w_ij x_j  with the latest x_j received, or x_i if there is none yet.
//   AgedModels     Node i sends x_i and its age a_i to a random neighbor j, which mixes at once:
//                  x_j <- (a_j x_j + a_i x_i) / (a_j + a_i),  a_j <- max(a_j, a_i).  A local step
//                  adds 1 to the age. Σx isn't conserved.
//   RandomPieces   Node i sends each fragment k of x_i to random neighbors. At the start of its
//                  next step, x_i[k] becomes the mean of x_i[k] and the received fragments k.
//   QuorumMeans    Every `period` steps, a node contributes the pseudo-gradient of one fragment
//                  to the next average, which starts once a quorum has joined. Each node is
//                  weighted by its steps since its last contribution, and all nodes apply the
//                  result when it arrives. The first step begins with an exact average of x.
//
// If the network is slower than the computation, messages queue up and nodes mix with stale models,
// though RandomPieces::drops_stale bounds each sender's own queue.
//
//   AsyncGossip run(std::make_unique<AdPsgd>(variables), w, {.steps = 1000, .seed = 7});
//
// Requires a fixed W. Random neighbors are drawn uniformly from its graph, ignoring the weights.
// Complexity: O(degree) per step; 16 bytes per edge and node.
#pragma once

#include <bit>
#include <cstdint>
#include <memory>
#include <variant>
#include <vector>

#include "sim/algorithms/exact_averages.h"
#include "sim/algorithms/mixing_rounds.h"
#include "sim/algorithms/rule.h"
#include "sim/kernel/algorithm.h"
#include "sim/learning/optimizers/optimizer.h"
#include "topologies/mixing_matrix.h"

namespace consim::sim {

/// Implements PairAverages: each node averages with one random neighbor at a time.
class PairExchanges {
 public:
  PairExchanges(const Neighbours& graph, const PairAverages& variables, std::uint64_t seed)
      : graph_(graph),
        variables_(variables),
        seed_(seed),
        partners_(static_cast<std::size_t>(graph.nodes()), kNobody) {}

  void offer(NodeId node, std::uint32_t step, Outbox& outbox);
  void receive(NodeId node, const MessageReceived& message, Outbox& outbox);
  void end_step(NodeId, const StepKind&, Outbox&) {}

  template <class Archive>
  void persist(Archive& archive) {
    archive.in_place(partners_);
  }

 private:
  static constexpr NodeId kNobody = -1;

  NodeId& partner(NodeId node) { return partners_[static_cast<std::size_t>(node)]; }

  const Neighbours& graph_;
  PairAverages variables_;
  std::uint64_t seed_;
  std::vector<NodeId> partners_;  ///< per node: the neighbor whose reply it awaits
};

/// Implements LatestModels: each node keeps the latest model received from each neighbor.
class LatestExchanges {
 public:
  explicit LatestExchanges(const Neighbours& graph);

  void offer(NodeId node, std::uint32_t step, Outbox& outbox);
  void receive(NodeId node, const MessageReceived& message, Outbox& outbox);
  void end_step(NodeId node, const StepKind& kind, Outbox& outbox);

  template <class Archive>
  void persist(Archive& archive) {
    archive.in_place(latest_);
    for (NodeId node = 0; node < graph_.nodes(); ++node)
      base::require_loaded(
          latest_[static_cast<std::size_t>(node)].size() == graph_.senders(node).size(),
          "the models that a node has received");
  }

 private:
  struct Latest {  // no padding, since it is saved as bytes
    std::int64_t step = -1;
    std::int64_t version = kNoVersion;
  };

  const Neighbours& graph_;
  std::vector<std::vector<Latest>> latest_;  ///< indexed by node and sender
  std::vector<Term> terms_;                  ///< scratch
};

/// Implements AgedModels: received models are weighted by their ages.
class AgedExchanges {
 public:
  AgedExchanges(const Neighbours& graph, std::uint64_t seed)
      : graph_(graph), seed_(seed), ages_(static_cast<std::size_t>(graph.nodes())) {}

  void offer(NodeId node, std::uint32_t step, Outbox& outbox);
  void receive(NodeId node, const MessageReceived& message, Outbox& outbox);
  void end_step(NodeId node, const StepKind&, Outbox&) { ++ages_[static_cast<std::size_t>(node)]; }

  template <class Archive>
  void persist(Archive& archive) {
    archive.in_place(ages_);
  }

 private:
  const Neighbours& graph_;
  std::uint64_t seed_;
  std::vector<std::uint32_t> ages_;  ///< per node; a message carries it as its tag's round
};

/// Implements RandomPieces: each node buffers received fragments until its next step.
class PieceExchanges {
 public:
  PieceExchanges(const Neighbours& graph, const RandomPieces& pieces, std::uint64_t seed)
      : graph_(graph),
        pieces_(pieces),
        seed_(seed),
        received_(static_cast<std::size_t>(graph.nodes())) {
    if (pieces_.copies == 0)
      pieces_.copies = static_cast<std::uint32_t>(std::bit_width(received_.size() - 1));
  }

  void offer(NodeId node, std::uint32_t step, Outbox& outbox);
  void receive(NodeId node, const MessageReceived& message, Outbox& outbox);
  void end_step(NodeId, const StepKind&, Outbox&) {}

  template <class Archive>
  void persist(Archive& archive) {
    archive.in_place(received_);
  }

 private:
  struct Piece {
    std::uint32_t number = 0;
    NodeId from = 0;
    std::uint32_t step = 0;
    VersionId version = kNoVersion;
  };
  void send(NodeId node, std::uint32_t step, Outbox& outbox);
  void mix(NodeId node, Outbox& outbox);

  const Neighbours& graph_;
  RandomPieces pieces_;
  std::uint64_t seed_;
  std::vector<std::vector<Piece>> received_;  ///< received fragments, per node
  std::vector<NodeId> receivers_;             ///< scratch
  std::vector<Send> sends_;
  std::vector<Term> terms_;
};

/// Implements QuorumMeans. The averaging rounds are numbered globally, not per node.
class MeanExchanges {
 public:
  MeanExchanges(int nodes, const QuorumMeans& means, std::uint32_t period)
      : means_(means),
        period_(period),
        rounds_{nodes_of(means.quorum, static_cast<std::size_t>(nodes)), means.grace},
        joined_(static_cast<std::size_t>(nodes)) {}

  void offer(NodeId node, std::uint32_t step, Outbox& outbox);
  void receive(NodeId, const MessageReceived&, Outbox&) {}
  void end_step(NodeId, const StepKind&, Outbox&) {}
  /// Applies a finished average, and returns the index of its fragment.
  std::size_t take(NodeId node, const CollectiveDone& done, Outbox& outbox);
  void has_begun(Tag tag) { rounds_.has_begun(tag); }

  template <class Archive>
  void persist(Archive& archive) {
    archive(rounds_.next);
    archive.in_place(joined_);
  }

 private:
  struct Joined {
    std::uint32_t step = 0;   ///< the node's step when it last joined
    std::uint32_t round = 0;  ///< the earliest round that it can join
    std::uint32_t taken = 0;  ///< number of averages that it has applied
  };

  QuorumMeans means_;
  std::uint32_t period_;
  QuorumSequence rounds_;
  std::vector<Joined> joined_;
};

class AsyncGossip final : public Algorithm {
 public:
  using Config = AsyncConfig;

  AsyncGossip(std::unique_ptr<const Rule> rule, const topologies::MixingSequence& mixing,
              const Config& config);

  StepRange steps() const override { return {0, config_.steps}; }
  bool asynchronous() const override { return true; }
  VariableSet variables() const override { return rule_->variables(); }
  void begin_step(NodeId node, std::uint32_t step, Outbox& outbox) override;
  void on(NodeId node, const Payload& event, Outbox& outbox) override;
  bool has_quorum(std::uint32_t) const override {
    return std::holds_alternative<MeanExchanges>(exchanges_);
  }
  void has_begun(Tag tag) override { std::get<MeanExchanges>(exchanges_).has_begun(tag); }
  bool sends_replies() const override { return std::holds_alternative<PairExchanges>(exchanges_); }
  void save(base::Saver& saver) override { persist(saver); }
  void load(base::Loader& loader) override { persist(loader); }

 private:
  using Exchanges =
      std::variant<PairExchanges, LatestExchanges, AgedExchanges, PieceExchanges, MeanExchanges>;

  template <class Archive>
  void persist(Archive& archive) {
    archive(ended_);
    std::visit([&](auto& exchanges) { exchanges.persist(archive); }, exchanges_);
  }
  RuleStep rule_step(NodeId node, std::uint32_t step) const;
  void compute(NodeId node, std::uint32_t step, Outbox& outbox);
  void take_mean(NodeId node, const CollectiveDone& done, Outbox& outbox);

  std::unique_ptr<const Rule> rule_;
  Config config_;
  Neighbours graph_;
  Exchanges exchanges_;
  std::int64_t ended_ = 0;  ///< finished steps, summed over all nodes
};

}  // namespace consim::sim
