// The Swarm holds the variables of all nodes, and implements the tensor operations that algorithms
// are built from.
//
//   compute(i, k)            start the gradient of node i's mini-batch k at the current x_i
//   apply(i, v)              x_i <- x_i − η·u, where u is the optimizer's update for gradient v
//   combine(i, y, terms)     y_i (or a slice of it) <- a linear combination of local and received
//                            variables
//   aggregate(i, terms)      x_i <- a robust aggregate of x_i and the received parameters
//   compress(i, y, p)        y_i <- Q(y_i) with y's compressor; p stores low-rank factors
//   map(i, y, f)             y_i <- a nonlinear function of local variables
//   share(i, variables)      an immutable snapshot (a version) of the variables, for a message
//   average(versions)        the mean of one version per node
//   measure_all(t, versions) statistics of all nodes' x, for an algorithm's decision
//
// Calls issue work in simulation order. The work runs asynchronously, but in order for each
// variable. Each value is stored in a row, a flat vector of d elements. A shared version never
// changes, because rows are copy-on-write. Calls that return or save values block until those are
// ready, as does `compress` if the value determines what is sent. Other calls block only to wait
// for free memory.
//
// This is the only interface to tensors for the engine and the algorithms. Sums over nodes are
// accumulated in call order regardless of scheduling, so results are bitwise identical for any
// number of threads.
//
//   Swarm swarm(learner, config);
//   swarm.compute(0, 0);  swarm.apply(0, kGradient);  swarm.enter_mixing(0, 0);
//   VersionId x1 = swarm.share(1, kModel);
//   swarm.combine(0, kModel, std::array{own(kModel, 0.5), Term{x1, 0.5}});  swarm.end_step(0, 0);
//   StepMeasurement m = swarm.measure(0);     // once all nodes have ended step 0, steps in order
//
// Gradients are lazy: `compute` only holds on to the parameters at which the gradient is to be
// computed. If its next use is an optimizer step, both are fused into one task and the gradient
// needs no row. For any other use, it is materialized as a row like any other variable. Gradients
// are also materialized early when issuing has to wait for a value-dependent compressor
// (`threshold`).
//
// Memory: issuing blocks when `max_rows` rows are in use. Per node, that is three for each variable
// of the algorithm and one for each optimizer state. Undirected graphs need no more, because
// neighbors wait for each other. On directed or time-varying graphs, a sender can run ahead of a
// receiver by as many exchanges as the path back to it has edges. The queued messages also occupy
// rows, so the pool grows accordingly, like a real receive buffer.
//
// Requires that a single thread issues all work, and that every variable of a shared version is
// released exactly once: by a combine or aggregate term without Term::kept, or by drop, average or
// measure_all.
#pragma once

#include <algorithm>
#include <functional>
#include <optional>
#include <span>
#include <vector>

#include "base/archive.h"
#include "base/hash.h"
#include "base/node.h"
#include "sim/learning/aggregation.h"
#include "sim/learning/attacks.h"
#include "sim/learning/measures.h"
#include "sim/learning/optimizer.h"
#include "sim/learning/plan.h"
#include "sim/learning/variable.h"
#include "sim/learning/versions.h"

namespace consim::sim {

using base::NodeId;

class Swarm {
 public:
  struct Config {
    Threads threads = {};
    Optimizer optimizer = {};
    LearningRate learning_rate = {};
    std::vector<OptimizerChange> changes = {};  ///< later values of the two above, sorted by start
    Plan plan = {};
    std::vector<WatchedGradients> gradients = {};  ///< sorted by start; the default is kRecorded
    Variables variables = {};                      ///< declared by the algorithms
    double clip_norm = 0;                          ///< if > 0, gradients are clipped to this norm
    bool decay_norms_and_biases = true;      ///< whether weight decay applies to 1-D parameters
    std::uint64_t seed = 0;                  ///< for random compression and attacks
    std::vector<MembershipSpan> stays = {};  ///< nodes that join late or leave
    Attack attack = {};
    std::vector<NodeId> attackers = {};  ///< Byzantine nodes, ascending; excluded from metrics
    /// With client sampling, returns the client that a node runs in a step. `attackers` then lists
    /// clients, and all nodes are measured.
    std::function<NodeId(NodeId, std::int64_t)> client = {};
  };

  Swarm(const Learner& learner, const Config& config);
  ~Swarm() { work_.stop(); }  // tasks write into measures_, which is destroyed first

  // Operations, issued in simulation order. For the formulas, see the intents of the same names
  // (sim/kernel/outbox.h).
  /// Starts a gradient. It counts toward the logical step that the node is in when it is applied.
  void compute(NodeId node, std::uint32_t batch);
  void apply(NodeId node, Variable direction);
  struct Out {
    Variable variable = kModel;
    Slice slice = {};  ///< elements outside the slice are unchanged
  };
  void combine(NodeId node, Out out, std::span<const Term> terms);
  void combine(NodeId node, Variable out, std::span<const Term> terms) {
    combine(node, Out{out}, terms);
  }
  /// Replaces x with a robust aggregate. The first term must be the node's own x.
  void aggregate(NodeId node, std::span<const Term> terms, const Aggregation& by);
  /// Releases a version that was only read by terms with Term::kept.
  void drop(VersionId version);
  /// Compresses a variable in place; it must have been declared with a compressor. Blocks if the
  /// value determines whether it is sent.
  void compress(NodeId node, Variable variable, Variable factors);
  /// Applies a nonlinear function. `out` must not be kGradient.
  void map(NodeId node, Variable out, const Mapped& from);
  /// Sets a variable to 0.
  void forget(NodeId node, Variable variable);
  /// Whether the variable has not been written since it was last reset to 0. Does not block.
  bool is_zero(NodeId node, Variable variable) { return row_of(node, variable) == kNoRow; }
  /// Returns a snapshot of the variables for a message. For a Byzantine node, it holds the forged
  /// values.
  VersionId share(NodeId node, VariableSet variables);
  /// Returns a snapshot of the node's true x, for measure_all.
  VersionId snapshot(NodeId node);
  /// Returns the values of a version's variables, in declaration order; unwritten ones are all
  /// zeros. Blocks.
  std::vector<std::vector<double>> received(VersionId version);
  struct Mean {
    std::span<const double> weights = {};  ///< one per version; empty for equal weights
    std::int64_t receivers = 0;            ///< 0: the number of versions
  };
  /// Returns the mean of the versions, given as one per participating node in node order. Each
  /// receiver must release the result once.
  VersionId average(std::span<const VersionId> versions, const Mean& mean);
  VersionId average(std::span<const VersionId> versions) { return average(versions, Mean()); }
  /// Measures the honest nodes' x in this logical step. Takes one version per node and releases
  /// them. Blocks.
  Measurement measure_all(std::uint32_t step, std::span<const VersionId> versions);
  /// Computes the pending gradient if the rule has not used it, so that its loss is still recorded.
  void leave_gradient(NodeId node);
  /// Discards the pending gradient of a node that did not finish computing it.
  void drop_gradient(NodeId node);
  void enter_mixing(NodeId node, std::uint32_t step);
  void end_step(NodeId node, std::uint32_t step);

  /// Returns the metrics of a logical step that all nodes have ended. Blocks. Call it for every
  /// step, in order.
  StepMeasurement measure(std::uint32_t step);
  /// Evaluates the averaged model of the last measured step, which must be an evaluation step of
  /// the plan. Before the first step, it evaluates the average of the initial models. Blocks.
  /// Returns nullopt if a stop is requested first (Threads::is_stopped); the evaluation can then be
  /// repeated after resuming.
  std::optional<Evaluation> evaluate();
  /// Returns the per-node and per-layer metrics of the last measured step, if it is an evaluation
  /// step.
  const Spread& spread() const { return measures_.spread(); }
  /// Returns the averaged model of the last measured step, or initially the average of the initial
  /// models.
  const std::vector<double>& averaged_model() const { return measures_.mean(); }
  /// Returns the averaged model's buffers, as used by the last evaluation.
  const std::vector<double>& averaged_buffers() { return measures_.mean_buffers(); }
  /// Waits for all work.
  void drain();
  /// Waits for all issued work and returns a node's variable. Not for kGradient, which may not have
  /// been computed yet.
  std::vector<double> values(NodeId node, Variable variable);
  std::vector<double> parameters(NodeId node) { return values(node, kModel); }
  std::vector<double> buffers(NodeId node);
  /// Waits for all issued work and returns a hash of the buffers and of all variables except
  /// kGradient.
  base::Hash64 hash();

  void save(base::Saver& saver);
  void load(base::Loader& loader);

  double learning_rate(std::int64_t step) const {
    const OptimizerChange* change = in_force(config_.changes, step);
    return change != nullptr ? change->rate(step) : config_.learning_rate.at(step);
  }
  const Optimizer& optimizer(std::int64_t step) const {
    const OptimizerChange* change = in_force(config_.changes, step);
    return change != nullptr ? change->optimizer : config_.optimizer;
  }
  bool decays_parameters(std::int64_t step) const {
    const OptimizerChange* change = in_force(config_.changes, step);
    return change != nullptr && change->decays_parameters;
  }

  /// Returns the number of allocated rows, which is the peak number in use.
  std::size_t pool_rows() const { return work_.store.pool.rows(); }
  /// Returns the number of logical steps that some node has started and that are not yet measured.
  std::size_t open_steps() const { return measures_.open_steps(); }

 private:
  struct Node {                      // no padding, because it is saved as raw bytes
    std::int64_t step = 0;           ///< current logical step
    std::int64_t batch = -1;         ///< mini-batch of the most recent gradient
    std::int64_t pending = 0;        ///< 1: gradient is still lazy; kGradient's row holds its x
    std::int64_t mixing_step = -1;   ///< step whose Θ the next combine into x measures, or −1
    std::int64_t entered_step = -1;  ///< last step whose mixing x has entered, or −1
    std::int64_t updates = 0;        ///< number of optimizer updates
  };

  Swarm(const Learner& learner, const Config& config, Variables all);

  using Lock = TensorWork::Lock;
  Node& at(NodeId node) {
    CONSIM_ASSERT(node >= 0 && node < work_.store.nodes, node, work_.store.nodes);
    return nodes_[static_cast<std::size_t>(node)];
  }
  RowId& row_of(NodeId node, Variable variable) { return versions_.row(node, variable); }
  std::size_t max_rows() const;
  RowId take(Lock& lock);
  RowId zeros(Lock& lock);
  void retire(Lock& lock, RowId row);
  bool can_release(RowId row);

  NodeGradient pending_gradient(Lock& lock, NodeId node);
  TaskRef submit_gradient(const NodeGradient& gradient, TensorTask&& task);
  void take_gradient(Lock& lock, NodeId node);
  bool is_above(Lock& lock, NodeId node, Variable variable, double norm);
  OptimizerStep optimizer_step(Lock& lock, NodeId node, bool in_place);
  bool is_attacker(NodeId node, std::int64_t step) const {
    return !config_.attackers.empty() &&
           std::ranges::binary_search(config_.attackers,
                                      config_.client ? config_.client(node, step) : node);
  }
  TaskRef submit_mean(std::vector<RowId> rows, std::span<const double> weights, RowId out);
  RowId forged(Lock& lock, NodeId node, Variable variable);
  std::vector<double> values_of(RowId row);
  TaskRef fold_mixed(NodeId node);
  void combine(NodeId node, Out out, std::span<const Term> terms, const Aggregation* by);
  std::vector<WeightedVersion> sources(Lock& lock, NodeId node, std::span<const Term> terms);
  template <class Archive>
  void persist(Archive& archive);

  const Config config_;
  const Members measured_;  ///< honest participating nodes
  TensorWork work_;
  std::vector<Variable> states_;  ///< optimizer state
  Versions versions_;
  Measures measures_;
  std::vector<Node> nodes_;
  std::vector<TaskRef> after_;  ///< dependencies of the next task
};

}  // namespace consim::sim
