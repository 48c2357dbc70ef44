// The update rule of an algorithm: what a node does with its variables in one step.
//
// A step consists of one gradient and any number of exchanges. In an exchange, every node sends
// variables to its neighbors and mixes them, v_i <- Σ_j w_ij v_j, or an all-reduce gives all nodes
// the mean. Gossip (sim/algorithms/gossip.h) handles the graph, the number of rounds, exact
// averages and consensus control. A rule defines only what is exchanged, and what happens before
// and after. All of its state is in its variables, so a rule needs no checkpoint code. Variables
// start at zero; a later phase inherits those that it also declares. The hooks run in one of three
// orders:
//
//   adapt then combine      gradient;  adapt;  exchange, mixed(0), exchange, mixed(1), …
//   combine then adapt      gradient and exchanges at the same time, each mixed(k);  adapt
//   combine then compute    exchanges, each mixed(k);  gradient at the new x;  adapt
//
// prepare runs before each gradient. It may move x, at which the gradient is evaluated. A round is
// period() steps (sim/algorithms/round.h): on_round_start precedes its first prepare, and
// on_round_end follows its last adapt. The last step of a phase ends its round, however short.
//
// Example, D²:  X <- W(X̃ + C),  C <- X − X̃  with the local step X̃:
//
//   void D2::adapt(const RuleStep&, Outbox& outbox) const {
//     outbox.apply();                                             // x̃
//     outbox.combine(kModel, {own(kModel), own(correction_)});    // x̃ + c
//     outbox.combine(correction_, {own(correction_), own(kModel, -1)});    // −x̃
//   }
//   void D2::mixed(const RuleStep&, std::size_t, Outbox& outbox) const {
//     outbox.combine(correction_, {own(correction_), own(kModel)});
//   }
//
// To add an algorithm, write a class with these hooks and a Config that describes its keys, and add
// it to sim/algorithms/list.h. Algorithms that gossip also get the keys gossip_rounds, control and
// mixing_scale, unless Config declares `kFixedExchanges`. Algorithms that can run with exact
// averages only get the keys quorum and grace if Config declares `kHasQuorum`. Synchronous
// algorithms get the keys of a round if Config declares `kHasRounds`, and those that compress or
// aggregate exact averages if it declares `kHasAverages`.
#pragma once

#include <compare>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <variant>
#include <vector>

#include "base/description/forward.h"
#include "sim/kernel/outbox.h"
#include "sim/learning/learner/rounds.h"
#include "sim/learning/operations/roles.h"
#include "sim/learning/optimizers/optimizer.h"

namespace consim::topologies {
class MixingMatrix;
class MixingSequence;
struct Topology;
}  // namespace consim::topologies

namespace consim::sim {

enum class Order : std::uint8_t { kCombineThenCompute, kCombineThenAdapt, kAdaptThenCombine };
/// Returns the format of the key `order`, for algorithms that offer the choice.
description::Format<Order> order_format();

/// One communication of a step: which variables every node sends, and when.
struct Exchange {
  VariableSet variables = kModel;
  Order order = Order::kAdaptThenCombine;
  bool exact = false;  ///< average with an all-reduce instead of gossiping
  /// The subset of `variables` that is mixed with the previous step's matrices, as x was in that
  /// step. The first step of a phase uses its own matrices.
  VariableSet late = {};
  /// The fragment that each message carries. For an exact average, the rule chooses which one.
  Slice slice = {};
  /// Delay of an exact average in steps: nodes keep training, and apply the result at the end of
  /// the step that many steps later, or at the end of the phase.
  std::uint32_t delay = 0;
  bool is_setup = false;  ///< whether a first step that is left out still takes this average
  /// An average of x before a run's first gradient is free, like DDP's broadcast of the initial
  /// model, unless it stands for the download of a federated round.
  bool is_download = false;
  bool operator==(const Exchange&) const = default;
};

/// The position of a step in its phase. Consecutive phases that change neither the algorithm nor
/// the topology count as one phase here.
struct StepKind {
  bool first = false;
  /// Whether it is the last of Rule::period() steps, of the client's local epochs, or of the phase.
  bool periodic = false;
  /// With a Schedule, identifies the step's list of exchanges, from 1. For 0, Rule::exchanges
  /// returns every exchange that occurs in a step with these `first` and `periodic`.
  std::uint32_t pattern = 0;
  auto operator<=>(const StepKind&) const = default;
};

/// The kind of each step of a phase, for a rule whose exchanges differ from step to step.
struct Schedule {
  std::uint32_t begin = 0;  ///< index of the first step in the run
  std::vector<StepKind> kinds = {};
  std::map<StepKind, std::int64_t> counts = {};  ///< number of steps of each kind
  const StepKind& at(std::int64_t step) const {
    return kinds[static_cast<std::size_t>(step - begin)];
  }
};

/// Read-only information about a node's current step.
struct RuleStep {
  StepKind kind = {};
  double learning_rate = 0;
  double progress = 0;                ///< completed fraction of the phase, with this step
  double weight = 1;                  ///< push-sum weight of the node's x
  double last_rate = 0;               ///< previous learning rate η′; η in a phase's first step
  std::uint32_t done = 1, steps = 1;  ///< steps of the phase: so far (with this one), and total
  NodeId node = 0;
  std::uint32_t number = 0;                   ///< index of the step in the run, from 0
  std::uint64_t seed = 0;                     ///< the run's seed
  std::shared_ptr<const Rounds> rounds = {};  ///< null outside of a run, and if it is asynchronous

  /// Returns the index of the round in the run, from 0. Without `rounds`, each step is one.
  std::int64_t round() const { return rounds ? rounds->at(number).number : number; }
  /// Returns the node's client, with its samples and its steps in this round.
  Turn turn() const {
    return rounds ? rounds->turn(rounds->client(node, number), number) : Turn{node};
  }
  /// Returns the clients of this round, with their shares of an exact average.
  std::vector<Participant> participants() const {
    return rounds ? rounds->participants(number) : std::vector<Participant>();
  }

  /// Returns part / η, which turns a parameter difference into a gradient. Returns 0 if η = 0,
  /// since x then doesn't depend on the gradient.
  double div_lr(double part) const { return learning_rate == 0 ? 0 : part / learning_rate; }
  /// Like div_lr, with the previous step's learning rate η′.
  double div_last_lr(double part) const { return last_rate == 0 ? 0 : part / last_rate; }
  /// Returns η/η′, which rescales a momentum that is stored as the previous step's displacement.
  double lr_ratio() const { return div_last_lr(learning_rate); }

  /// Returns the k-th random number of this node and step, uniform on [0, 1). Repeated calls agree.
  double random(std::uint32_t k = 0) const;
  /// Like random, but identical on all nodes.
  double shared_random(std::uint32_t k = 0) const;
};

// Synchronous mixing schemes, which define how a node combines its variables with those it
// receives. Aggregation, a robust mean of x, is one too. With PushSum and RelaySums, a step has a
// single exchange; with RelaySums, it comes after the gradient.

/// Weighted average: v <- W v.
struct ByWeights {};
/// Weighted average of `count` equal fragments, concurrently and each with its own W.
struct ByPieces {
  std::uint16_t count = 1;
  bool is_random = false;      ///< see Slice
  bool virtual_nodes = false;  ///< see matrices_of
};
/// The rule combines each message itself, in Rule::mix_with.
struct ByEdge {};
/// Push-sum for directed graphs (sim/algorithms/mixing_rounds.h).
struct PushSum {};
/// Sums relayed over a tree (sim/algorithms/mixing_rounds.h).
struct RelaySums {
  Variable carried;  ///< the variable that messages carry
  /// The variable that stands in for the models that haven't arrived yet. Without one, a node
  /// divides by the number of models that have.
  std::optional<Variable> substitute = {};
};
/// Weighted average, for a W that averages within groups, sent as an all-reduce in each group. A
/// step has two exchanges, the reduce-scatter and the all-gather. In a group of M nodes, each of
/// their messages has 1/M of the size. Both apply W, which is idempotent.
struct InGroups {};

// Asynchronous mixing schemes, in which nodes never wait for each other and exchange only x
// (sim/algorithms/async_gossip.h).

/// Pairwise averaging with one random neighbor.
struct PairAverages {
  Variable offered;     ///< the x that a node has sent, kept until the reply arrives
  Variable difference;  ///< the variable that replies carry
};
/// Weighted average of the latest models that have arrived, in periodic steps.
struct LatestModels {};
/// Average with the model that a random neighbor sends, weighted by age.
struct AgedModels {};
/// Average with the model fragments that random neighbors send.
struct RandomPieces {
  std::uint32_t count = 1;   ///< number of fragments
  std::uint32_t copies = 1;  ///< number of neighbors that receive each fragment; 0: ⌈log₂ n⌉
  bool is_random = false;    ///< see Slice
  bool drops_stale = false;  ///< see Send::expires
};
/// Average of the pseudo-gradients (displacements of x from `anchor`) over the nodes that are
/// ready, one fragment at a time. Rule::mixed gets the index of the fragment, and the mean is in
/// `moved`.
struct QuorumMeans {
  Variable anchor, moved;
  std::uint32_t parts = 1;
  double quorum = 1;  ///< fraction of the nodes that an average waits for
  base::Duration grace = {};
};

class Algorithm;
/// What an asynchronous algorithm knows of its run.
struct AsyncConfig {
  std::uint32_t steps = 1;  ///< number of logical steps
  OptimizerChange optimizer = {};
  std::uint64_t seed = 0;
  Loss loss = {};
  std::vector<std::int64_t> samples = {};  ///< of each worker; empty if unknown
};
/// The rule is a state machine of its own (sim/kernel/algorithm.h), and has no use for its hooks.
struct ByEvents {
  std::function<std::unique_ptr<Algorithm>(const topologies::MixingMatrix&, const AsyncConfig&)>
      make = {};
  std::function<Roles(int nodes)> roles = {};
  bool averages = false;  ///< whether its nodes may join exact averages
};

/// Returns `fraction` of `nodes`, rounded up and at least 1.
std::uint32_t nodes_of(double fraction, std::size_t nodes);

using Mixing =
    std::variant<ByWeights, ByPieces, ByEdge, Aggregation, PushSum, RelaySums, PairAverages,
                 LatestModels, AgedModels, RandomPieces, QuorumMeans, InGroups, ByEvents>;

inline bool is_asynchronous(const Mixing& mixing) {
  return std::holds_alternative<PairAverages>(mixing) ||
         std::holds_alternative<LatestModels>(mixing) ||
         std::holds_alternative<AgedModels>(mixing) ||
         std::holds_alternative<RandomPieces>(mixing) ||
         std::holds_alternative<QuorumMeans>(mixing) || std::holds_alternative<ByEvents>(mixing);
}

/// Returns the number of scalars in a message besides its variables: a weight, a count or an age.
inline std::uint32_t extra_numbers(const Mixing& mixing) {
  const bool any = std::holds_alternative<PushSum>(mixing) ||
                   std::holds_alternative<RelaySums>(mixing) ||
                   std::holds_alternative<AgedModels>(mixing);
  return any ? 1 : 0;
}

/// A neighbor's message in one round, for rules that mix ByEdge.
struct Received {
  NodeId node = 0, from = 0;
  std::size_t place = 0;  ///< position among the node's senders, in ascending order
  double weight = 0;      ///< w_ij
  VersionId version = kNoVersion;
  std::uint32_t round = 0;         ///< index of the round within its step
  VariableSet variables = kModel;  ///< the contents of the message
};

class Rule;
/// Returns the kinds of steps that a phase has after its first step, or all those of a Schedule.
std::vector<StepKind> step_kinds(const Rule& rule);
/// Returns the matrices that the rule mixes with: the topology's, or with ByPieces::virtual_nodes
/// on an epidemic graph those of topologies/virtual_nodes.h. Requires that the rule accepts the
/// topology.
topologies::MixingSequence matrices_of(const Rule& rule, const topologies::Topology& topology);

/// The reason why an algorithm rejects a topology or an optimizer.
struct Refusal {
  std::string what;      ///< what was found: "a W that …"
  std::string expected;  ///< what is required: "a strongly connected graph"
};

// Common requirements of rules. Each returns a Refusal if it isn't met.

/// Requires a stateless optimizer, for algorithms that have their own momentum.
std::optional<Refusal> check_no_momentum(const Optimizer& optimizer);
std::optional<Refusal> check_fixed_w(const topologies::Topology& topology);
std::optional<Refusal> check_doubly_stochastic(const topologies::Topology& topology);
std::optional<Refusal> check_connected(const topologies::Topology& topology);
/// Requires W = J, the uniform average of all nodes.
std::optional<Refusal> check_uniform_w(const topologies::Topology& topology);

/// Base class of update rules. The defaults gossip x once per step, after adapt.
class Rule {
 public:
  virtual ~Rule() = default;
  /// Returns all variables that the rule declares. A later phase inherits those that it also
  /// declares; the others are released.
  virtual VariableSet variables() const { return {}; }
  /// Returns the variables that are equal on all nodes. A node that joins the run receives them; a
  /// membership change resets all others.
  virtual VariableSet common_variables() const { return {}; }
  /// Returns the exchanges of a step, sorted by Order. Consensus control acts on the last gossip
  /// exchange of a step, which must then include x.
  virtual std::vector<Exchange> exchanges(const StepKind&) const { return {{}}; }
  /// Returns the kinds of the steps (AnyRule::scheduled), or null if they follow from the period.
  virtual const Schedule* schedule() const { return nullptr; }
  /// Returns the number of steps from one periodic step to the next.
  virtual std::uint32_t period() const { return 1; }
  /// Returns a predicate that selects the steps whose exchanges are skipped, at no cost, or null.
  /// It is called once per step for all nodes. Asynchronous rules don't support it.
  virtual std::function<bool(const RuleStep&)> leaves_out() const { return {}; }
  virtual Mixing mixing() const { return ByWeights{}; }
  /// Returns why the rule can't run on this topology, or nothing if it can.
  virtual std::optional<Refusal> refused_topology(const topologies::Topology&) const { return {}; }
  /// Returns why the rule can't run with this optimizer, or nothing if it can.
  virtual std::optional<Refusal> refused_optimizer(const Optimizer&) const { return {}; }
  /// Runs before the node computes its gradient at x.
  virtual void prepare(const RuleStep&, Outbox&) const {}
  /// Runs when the gradient is ready and no exchange is in progress.
  virtual void adapt(const RuleStep& step, Outbox& outbox) const = 0;
  /// With ByEdge, runs for each neighbor in ascending order. It must use the received version
  /// exactly once, without keeping it. Requires a Config with kFixedExchanges, since mixing_scale
  /// can't apply.
  virtual void mix_with(const RuleStep&, const Received&, Outbox&) const {}
  /// With ByEdge, gets all messages of a round at once. By default it calls mix_with for each.
  virtual void mix_with_all(const RuleStep& step, std::span<const Received> messages,
                            Outbox& outbox) const {
    for (const Received& one : messages) mix_with(step, one, outbox);
  }
  /// Runs after the variables of an exchange have been mixed. The step is the one in which it
  /// began.
  virtual void mixed(const RuleStep&, std::size_t /*exchange*/, Outbox&) const {}
  /// Returns whether weight decay is decoupled: it isn't added to the gradient, and the single
  /// apply() of a step also performs x <- (1 − ηλ) x.
  virtual bool decays_parameters() const { return false; }
  /// Returns whether evaluations must recompute batch-norm statistics, because x at the end of a
  /// step is far from the points at which gradients, and thus the running statistics, were
  /// computed.
  virtual bool needs_new_statistics() const { return false; }
  /// Returns whether, with client sampling, the average that precedes a round delivers the model to
  /// that round's clients, which then need no further message.
  virtual bool averages_for_next_clients() const { return false; }
  /// Returns whether adapt needs only a layer's own gradient to update that layer. The gossip that
  /// follows can then start during the backward pass (sim/kernel/buckets.h).
  virtual bool adapts_by_layer() const { return false; }
  /// Runs before the first prepare of a round, when the node has the client's variables. Only
  /// synchronous rules have rounds.
  virtual void on_round_start(const RuleStep&, Outbox&) const {}
  /// Runs after the client's last adapt of a round, before the exchanges that follow it.
  virtual void on_round_end(const RuleStep&, Outbox&) const {}
  /// Returns whether on_round_end is overridden.
  virtual bool has_round_end() const { return false; }
  /// Returns whether prepare and adapt only borrow x for another iterate, so that the model's hook
  /// must wait for the update in mixed (sim/algorithms/round_ends.h).
  virtual bool updates_in_mixed() const { return false; }
};

}  // namespace consim::sim
