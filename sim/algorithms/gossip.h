// Executes a synchronous rule (sim/algorithms/rule.h) on fixed or time-varying mixing matrices.
// There is no global barrier: a node waits only for its neighbors.
//
// Each exchange of step t has K gossip rounds. With V the matrix of one variable on all nodes, and
// s the first step of the phase,
//
//   V <- W_{r+K−1} ⋯ W_{r+1} W_r V,   r = (gossiping steps before t, from s on)·K
//
// and all exchanges of a step use the same matrices. Variables that a rule marks as late use the
// last K matrices of the previous step. The round policy (sim/algorithms/exchange_plan.h) decides
// K, and whether an exact average J V replaces the rounds. A consensus step size can weaken each
// round to V <- V + γ_t (W − I) V (sim/algorithms/control.h).
//
// A node sends a round's messages in the order of distance, (receiver − sender) mod n. They are
// synchronous: each starts when its receiver has entered the round (sim/kernel/rendezvous.h).
// Received variables are summed in the order of W's columns, not of arrival, so the trajectory
// doesn't depend on timing.
//
// Exact averages may be delayed or have a quorum (sim/algorithms/exact_averages.h). A straggler
// that receives an average abandons its current step and all steps up to that average.
//
// Message loss (sim/cluster/nodes/disturbances.h): a node substitutes its own variables for a lost
// message. For churn and client sampling, see sim/algorithms/model_transfers.h.
//
// On any graph, every node goes through every round, and there is no deadlock: round r waits for
// messages that were sent on entering round r, and thus only for earlier rounds. A node without
// senders continues immediately. If a node has no senders in any round, it can run
// ahead of its receivers.
//
//   auto dsgd = std::make_unique<Dsgd>();
//   Gossip run(std::move(dsgd), w, {.steps = {0, 1000}});
//   const Agreement near{.by = ConsensusControl{TargetDistance{2.5}}};
//   Gossip tight(std::make_unique<Dsgd>(), w, {.steps = {0, 1000}, .agreement = near});
//
// Complexity: O(degree) per round and node, or O(degree · log degree) with training. Memory: about
// 100 bytes per node, 16 bytes per buffered message, and the cached rounds.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "sim/algorithms/exact_averages.h"
#include "sim/algorithms/exchange_plan.h"
#include "sim/algorithms/mixing_rounds.h"
#include "sim/algorithms/model_transfers.h"
#include "sim/algorithms/round_ends.h"
#include "sim/algorithms/rule.h"
#include "sim/kernel/algorithm.h"
#include "sim/learning/optimizers/optimizer.h"

namespace consim::sim {

/// Returns whether gossip can send the exchange in buckets, if it is the first after the gradient.
inline bool overlaps(const Exchange& what, VariableSet early) {
  return !what.exact && what.order == Order::kAdaptThenCombine && what.slice.is_whole() &&
         (what.variables & early) == what.variables;
}

class Gossip final : public Algorithm {
 public:
  struct Config {
    StepRange steps;
    Agreement agreement = {};
    OptimizerChange optimizer = {};             ///< in effect at the first step; rules see its rate
    std::vector<OptimizerChange> changes = {};  ///< later changes within these steps
    std::uint64_t seed = 0;                     ///< seed of the rule's random numbers
    bool clients_take_turns = false;            ///< whether clients are sampled for each round
    std::vector<NodeId> members = {};           ///< participating nodes; empty: all
    std::vector<Newcomer> newcomers = {};
    bool begins_with_others = false;  ///< whether the members differ from the last phase's
    /// The steps that the rule's schedules span; by default `steps`.
    std::optional<StepRange> schedule = {};
    Quorum quorum = {};         ///< a fraction below 1 requires a rule that never gossips
    AverageWeight weight = {};  ///< also scales the W of a rule that mixes ByWeights (round.h)
    bool has_client_variables = false;  ///< whether any state follows the clients
    /// Returns whether a node has no mini-batch in a step. It then only takes part in the step's
    /// exchanges, none of which may overlap with a gradient. Null if no step is skipped.
    std::function<bool(NodeId, std::int64_t)> skips = {};
    std::shared_ptr<const Rounds> rounds = {};  ///< what the rule sees; required with `skips`
    bool calls_round_hooks = false;             ///< whether the nodes' models have any
    /// The variables that are ready bucket by bucket during the backward pass.
    VariableSet early = {};
  };

  Gossip(std::unique_ptr<const Rule> rule, const topologies::MixingSequence& mixing,
         const Config& config);

  /// Returns the kind of a step, for a rule with this period.
  static StepKind kind_of(StepRange steps, std::uint32_t period, std::uint32_t step) {
    return {step == steps.begin, (step - steps.begin + 1) % period == 0 || step + 1 == steps.end};
  }
  /// Returns what the rule's hooks see of a step.
  static RuleStep step_of(const Config& config, const StepKind& kind, NodeId node,
                          std::uint32_t step);

  StepRange steps() const override { return config_.steps; }
  VariableSet variables() const override { return rule_->variables(); }
  VariableSet taken_over() const override {
    return config_.begins_with_others ? rule_->common_variables() : variables();
  }
  void begin_step(NodeId node, std::uint32_t step, Outbox& outbox) override;
  void on(NodeId node, const Payload& event, Outbox& outbox) override;
  Decision decide(Tag tag, const Measurement& measured) override;
  bool has_quorum(std::uint32_t) const override { return config_.quorum.fraction < 1; }
  void has_begun(Tag tag) override { averages_.has_begun(tag); }
  void end_at(std::uint32_t steps) override;
  void save(base::Saver& saver) override { persist(saver); }
  void load(base::Loader& loader) override {
    persist(loader);
    resume();
  }
  void prefetch(NodeId node) const override {
    const NodeState& state = nodes_[static_cast<std::size_t>(node)];
    __builtin_prefetch(&state);
    __builtin_prefetch(&state + 1);  // it may span two cache lines
    if (fixed_ != nullptr) fixed_->prefetch(node);
  }

 private:
  using Message = RelaySum::Received;
  /// What a node needs to continue its exchange; nothing if it isn't in one.
  enum class Waiting : std::uint8_t { kNothing, kNeighbors, kCollective };
  struct NodeState {
    Tag now;                     ///< the round that the node is in or enters next, or the end
    std::uint32_t received = 0;  ///< number of messages received in that round
    Waiting waits_for = Waiting::kNothing;
    bool computing = false;     ///< a gradient may overlap with an exchange
    std::vector<Message> kept;  ///< messages of later rounds, and of this one if they carry data
    template <class Archive>
    void persist(Archive& archive) {
      using enum Waiting;
      bool exchanging = waits_for != kNothing, joined = waits_for == kCollective;
      archive(now, received, exchanging, joined, computing, kept);
      waits_for = joined ? kCollective : exchanging ? kNeighbors : kNothing;
    }
  };
  /// The number of gossip rounds that precede a step with gossip.
  struct RoundCount {  // no padding, since it is saved as bytes
    std::int64_t step = 0;
    std::int64_t before = 0;  ///< total over all earlier steps
  };

  static std::vector<bool> left_out(const Rule& rule, const Config& config);
  ExchangePlan make_plan() const;

  template <class Archive>
  void persist(Archive& archive) {
    archive.in_place(nodes_);
    archive(policy_, counted_, rounds_);
    if (relay_) archive(*relay_);
    if constexpr (Archive::kLoading) knows_late_ = false;  // before format 6, none was late
    archive.since(6, knows_late_);
    archive(clients_, averages_, round_ends_);
    // Before format 17, a short round stayed open. It still does if a node has begun its last step.
    if constexpr (Archive::kLoading)
      ends_round_ = std::ranges::all_of(
          nodes_, [&](const NodeState& node) { return node.now.step + 1 < config_.steps.end; });
    archive.since(17, ends_round_);
  }

  NodeState& at(NodeId node) { return nodes_[static_cast<std::size_t>(node)]; }
  bool is_controlled(Tag tag) const {
    return plan_.place(tag).exchange == plan_.of(tag.step).controlled;
  }
  RuleStep rule_step(NodeId node, std::uint32_t step) const {
    return step_of(config_, plan_.kind(step), node, step);
  }

  /// Like rule_step, for a step with a mini-batch: the client's last one of a round is periodic.
  RuleStep local_step(NodeId node, std::uint32_t step) const;
  bool skips(NodeId node, std::uint32_t step) const {
    return config_.skips && config_.skips(node, step);
  }
  double push_weight(NodeId node, std::uint32_t step);

  /// Returns how far a step advances in the sequence of matrices. Each fragment consumes its own
  /// matrices, unless the sequence is periodic, in which case every fragment cycles through all.
  std::int64_t matrices_a_step() const {
    return rounds_.repeat() ? policy_.least() : std::int64_t{policy_.least()} * plan_.pieces();
  }
  std::int64_t rounds_before(std::uint32_t step) const;
  std::int64_t place_in_sequence(Tag tag) const;
  const Neighbours& neighbours(Tag tag) {
    if (fixed_ != nullptr) [[likely]]
      return *fixed_;
    return rounds_.at(place_in_sequence(tag));
  }

  void enter_step(NodeId node, Outbox& outbox);
  void receive_model(NodeId node, const MessageReceived& message, Outbox& outbox);
  void compute(NodeId node, Outbox& outbox);
  void overlap(NodeId node, const Exchange& what, Outbox& outbox);
  void adapt(NodeId node, Outbox& outbox);
  void begin_exchange(NodeId node, Outbox& outbox);
  void count_rounds_before(std::uint32_t step);
  void send_to_all(NodeId node, Tag round, Outbox& outbox);
  bool sends_next(const ExchangePlan::Step& plan, std::size_t place) const;
  void receive(NodeId node, const Message& message);
  void next_round(NodeId node, Tag tag);
  void mix_while_complete(NodeId node, Outbox& outbox);
  void mix(NodeId node, Outbox& outbox);
  void mix_by_edge(NodeId node, std::span<const Message> received, Outbox& outbox);
  void mix_by_weights(NodeId node, std::span<const Message> received, Outbox& outbox);
  void weight_terms(NodeId node, bool has_self, std::span<const topologies::MixingWeight> row);
  void test(NodeId node, Outbox& outbox);
  void collective_done(NodeId node, const CollectiveDone& done, Outbox& outbox);
  void mixed(NodeId node, Tag exchange, Outbox& outbox);
  void leave_round(NodeId node, Outbox& outbox);
  void end_exchange(NodeId node, Outbox& outbox);
  void end_step(NodeId node, Outbox& outbox);

  void resume();
  std::int64_t rounds_behind(const NodeState& node) const;

  std::unique_ptr<const Rule> rule_;
  Config config_;
  RoundPolicy policy_;
  Mixing mixing_;
  MixingRounds rounds_;
  const Neighbours* fixed_;  ///< null if the graph varies between rounds
  ExchangePlan plan_;
  // These two determine the rounds to which stored tags refer, so a checkpoint decides them.
  bool knows_late_ = true;         ///< whether late variables use the previous step's matrices
  bool ends_round_ = true;         ///< whether the last step ends a short round
  std::optional<RelaySum> relay_;  ///< set if the rule mixes by RelaySums

  std::vector<NodeState> nodes_;
  ExactAverages averages_;
  Welcomes welcomes_;
  ClientRounds clients_;
  RoundEnds round_ends_;
  /// The last two steps in which any node has gossiped, the later one first. Under consensus
  /// control, no node is farther behind.
  std::array<RoundCount, 2> counted_;
  std::vector<Term> terms_;  ///< scratch
};

}  // namespace consim::sim
