// Tensor tasks: the units of work that the Swarm issues and that threads execute later.
//
// A row is a flat vector of d values, such as one node's parameters, and a column is one
// coordinate. A row task processes whole rows and can use its thread's Workspace. A column task is
// elementwise, so many of them can be fused and run together on one block of columns at a time.
// Each task is a pure function of the rows that it reads, except that low-rank compression updates
// its factors in place.
//
//   run(store, workspace)    executes a row task
//   run(store, columns)      executes a column task on a range of columns
//   finish(pool)             releases the rows that the task has read; called once, under the lock
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <variant>
#include <vector>

#include "sim/learning/learner/learner.h"
#include "sim/learning/learner/node_effects.h"
#include "sim/learning/operations/aggregation.h"
#include "sim/learning/operations/attacks.h"
#include "sim/learning/operations/column_kernels.h"
#include "sim/learning/operations/compression.h"
#include "sim/learning/operations/variable.h"
#include "sim/learning/optimizers/optimizer.h"
#include "sim/learning/tasks/versions.h"

namespace consim::sim {

class LayerSegments;
class Store;
struct EvaluationState;
struct GramState;
struct StageMoments;
struct StepMoments;

/// Handle of a submitted task. It stays valid after the task has finished.
struct TaskRef {
  std::uint32_t index = 0;
  std::uint64_t sequence = 0;  ///< 0: no task
};

/// A thread's worker.
struct Workspace {
  std::shared_ptr<LearnerWorker> worker;
  double half_batch_share = 0;           ///< cached Learner::half_batch_share()
  IsStopped is_stopped = never_stopped;  ///< ends evaluations early
  /// Scratch memory for buffers. Tasks take model-sized memory from RowPool::temporary.
  std::vector<std::byte> other_buffers = {};
  std::function<void()> end_turn = {};  ///< null unless tasks take turns (task_executor.h)

  /// Declares that the worker's next call is the task's last, so later tasks may read after it has.
  /// The calls for all parts of one local model count as one.
  void before_last_call() const {
    if (end_turn) worker->after_next_read(end_turn);
  }
};

/// Describes the gradient of one node's mini-batch at `point`, and what to measure about it.
struct NodeGradient {
  NodeId node = 0;
  std::uint32_t batch = 0;
  RowId point = kNoRow;
  RowId copy = kNoRow;             ///< receives a copy of the gradient, if it is measured
  bool probes = false;             ///< computes the extra gradients of a Probe (measurement.h)
  StepMoments* moments = nullptr;  ///< receives the loss and the norm
  double clip_norm = 0;            ///< if > 0, the gradient is clipped to this norm before use
};

/// Optimizer step out <- x − η·u, where u is the optimizer's update. `out` may be `x`, and the
/// optimizer state may be updated in place.
struct OptimizerStep {
  const Optimizer* optimizer = nullptr;
  StepSize size = {};
  RowId x = kNoRow, out = kNoRow;
  bool is_decayed = false;  ///< the direction already includes weight decay
  bool holds_out = false;   ///< holds a reference to `out` until the task has finished
  std::array<RowId, kMaxStates> state = {kNoRow, kNoRow};       ///< kNoRow: the state is still 0
  std::array<RowId, kMaxStates> next_state = {kNoRow, kNoRow};  ///< kNoRow: unused by the optimizer
  std::int64_t number = 0;                                      ///< the node's logical step
  NodeId client = -1;  ///< the client whose optimizer takes the step, or −1 for the node's
  decltype(NodeEffects::skipped)* client_skipped = nullptr;  ///< that optimizer's skipped updates
  /// Takes the step on whole rows, along a direction that was computed at `point`.
  void run(Store& store, NodeId node, ConstRow point, ConstRow direction) const;
};

/// Computes the gradient and the optimizer step in one task, so that the gradient needs no row.
struct LocalStep {
  NodeGradient gradient;
  OptimizerStep update;
  void run(Store& store, Workspace& workspace) const;
  void probe(Store& store, Workspace& workspace) const;  ///< the last part of run()
  void finish(RowPool& pool) const;
};

/// Computes out <- ∇ + weight_decay·point, the gradient as the optimizer uses it.
struct TakeGradient {
  NodeGradient gradient;
  RowId out = kNoRow;
  double weight_decay = 0;
  double learning_rate = 0;  ///< step size to a probe's second point
  void run(Store& store, Workspace& workspace) const;
  void probe(Store& store, Workspace& workspace) const;  ///< the last part of run()
  void finish(RowPool& pool) const;
};

/// An optimizer step that uses the row `direction` as its gradient.
struct StepAlong {
  OptimizerStep update;
  RowId direction = kNoRow;
  void run(Store& store, ColumnRange columns) const;
  void finish(RowPool& pool) const;
};

/// StepAlong as a row task, for optimizers that update whole matrices and for learners with side
/// effects (node_effects.h).
struct StepAlongMatrices {
  StepAlong step;
  NodeId node = 0;
  void run(Store& store, Workspace& workspace) const;
  void finish(RowPool& pool) const { step.finish(pool); }
};

/// Computes out <- Q(from), tensor by tensor. Updates `factors` in place.
struct CompressRow {
  const Compression* by = nullptr;
  const ParameterLayout* layout = nullptr;
  CompressionPlace place = {};
  RowId from = kNoRow, out = kNoRow;
  RowId factors = kNoRow;  ///< for low-rank compression
  void run(Store& store, Workspace& workspace) const;
  void finish(RowPool& pool) const { pool.release(from); }
};

/// Computes the row that a Byzantine node sends instead of its own
/// (sim/learning/operations/attacks.h).
struct ForgeRow {
  const Attack* attack = nullptr;
  CompressionPlace place = {};
  RowId own = kNoRow, out = kNoRow;
  std::vector<RowId> honest = {};    ///< rows of the honest nodes
  const Learner* learner = nullptr;  ///< if set, the initial parameters are sent
  void run(Store& store, Workspace& workspace) const;
  void finish(RowPool& pool) const;
};

/// out <- f(a, b).
struct MapRows {
  Function function = Function::kMultiply;
  double least = 0;
  RowId a = kNoRow, b = kNoRow;
  RowId replaced = kNoRow;  ///< previous row of the output variable; kNoRow if it was 0
  RowId out = kNoRow;
  void run(Store& store, Workspace& workspace) const;
  void finish(RowPool& pool) const;
  template <class T>
  void evaluate(std::span<const T> x, std::span<const T> y, std::span<T> result) const;
};

// Evaluation tasks skip their work once a stop has been requested.

/// Evaluates the averaged model on `count` consecutive parts of a split.
struct Evaluate {
  EvaluationState* evaluation = nullptr;
  Split split = Split::kTest;
  std::int64_t part = 0, count = 1;
  void run(Store& store, Workspace& workspace) const;
  void finish(RowPool&) const {}
};

/// Recomputes the averaged model's buffers (batch-norm statistics) on one part of the training
/// data.
struct Statistics {
  EvaluationState* evaluation = nullptr;
  std::int64_t part = 0;
  void run(Store& store, Workspace& workspace) const;
  void finish(RowPool&) const {}
};

/// A node's local model at one point of a logical step.
struct NodeModel {
  std::uint32_t step = 0;
  NodeId node = 0;
  RowId row = kNoRow;
  bool before_mixing = false;  ///< false: at the end of the step
};

/// A local model whose evaluation was deferred. It holds its row and a copy of the node's buffers.
struct UnscoredModel {
  NodeModel model;
  std::vector<std::byte> buffers;
  std::string attributes = {};
  template <class Archive>
  void persist(Archive& archive) {
    archive(model.step, model.node, model.row, model.before_mixing, buffers);
    archive.since(13, attributes);
  }
};

/// Evaluates a node's local model on its parts of Split::kLocalTest. Requires at least one part.
struct EvaluateNode {
  NodeModel model = {};
  ConstRow buffers = {};
  std::int64_t parts = 0;
  WeightedScore* score = nullptr;  ///< has no samples until the evaluation is complete
  StepMoments* moments = nullptr;  ///< counts this task as pending
  std::vector<UnscoredModel>* unscored = nullptr;  ///< receives the model if the run is stopped
  std::int64_t first_part = 0;
  mutable std::shared_ptr<std::string> attributes = {};  ///< null: the task reads the node's
  void run(Store& store, Workspace& workspace) const;
  void finish(RowPool& pool) const;
};

/// Computes the averaged model's gradient, or a Hessian-vector product, on one part of the
/// learner's gradient sample.
struct SampleGradient {
  EvaluationState* evaluation = nullptr;
  std::int64_t part = 0;
  std::size_t slot = 0;  ///< index into EvaluationState::gradients
  void run(Store& store, Workspace& workspace) const;
  void finish(RowPool&) const {}
};

/// Computes one column range's contribution to the Gram matrix of the centered rows. Scheduled as a
/// row task.
struct GramPart {
  GramState* state = nullptr;
  std::size_t part = 0;
  void run(Store& store, Workspace& workspace) const;
  void finish(RowPool&) const {}
};

/// The node for which a rule's function is called (node_scope.h).
struct CallSite {
  NodeId node = -1;  ///< −1: the function is not a rule's
  bool is_server = false;
  std::vector<results::StepValue>* values = nullptr;  ///< receives what it logs; may be null
};

/// Calls a function, and then releases the rows that it has read.
struct CallFunction {
  std::function<void()> work = {};  ///< may be empty
  std::vector<RowId> reads = {};
  StepMoments* moments = nullptr;  ///< if set, counts this task as pending
  /// If set, it replaces `work` where a backend holds the rows.
  std::function<void(Backend&)> on_backend = {};
  CallSite site = {};
  void run(Store& store, Workspace& workspace) const;
  void finish(RowPool& pool) const;
};

/// Calls a function that needs a worker, but no row of the pool.
struct CallWorker {
  std::function<void(Workspace&)> work;
  void run(Store&, Workspace& workspace) const { work(workspace); }
  void finish(RowPool&) const {}
};

/// Measures how far mixing has moved a node.
struct Displacement {
  RowId before = kNoRow, after = kNoRow;
  double* squares = nullptr;       ///< receives ‖after − before‖², one value per summation piece
  StepMoments* moments = nullptr;  ///< counts this task as pending
  void run(Store& store, Workspace& workspace) const;
  void finish(RowPool& pool) const;
};

struct WeightedVersion {
  RowId row = kNoRow;
  double weight = 0;
};

/// Computes out <- Σ weight·row in `columns`, summed in order. Other columns are copied from
/// `replaced`.
struct WeightedSum {
  std::vector<WeightedVersion> terms = {};
  ColumnRange columns = {};
  RowId replaced = kNoRow;  ///< previous row of the output variable; kNoRow if it was 0
  RowId out = kNoRow;
  double* displacement = nullptr;  ///< receives ‖out − replaced‖², one value per summation piece
  StepMoments* moments = nullptr;  ///< owner of `displacement`
  /// If set, only the columns c with fragment_of[c] == fragment are summed.
  const std::uint16_t* fragment_of = nullptr;
  std::uint16_t fragment = 0;
  void run(Store& store, ColumnRange block) const;
  void finish(RowPool& pool) const;
  template <class T>
  void add_up(Store& store, ColumnRange some) const;
  template <class T>
  void keep(Store& store, ColumnRange some) const;
};

/// Computes a robust aggregate of the terms of `rows`. The first term is the node's own row.
struct AggregateRows {
  WeightedSum rows;
  Aggregation by = {};
  void run(Store& store, Workspace& workspace) const;
  void finish(RowPool& pool) const { rows.finish(pool); }
};

/// out <- the mean of the rows.
struct Average {
  std::vector<RowId> rows;
  RowId out = kNoRow;
  void run(Store& store, ColumnRange columns) const;
  void finish(RowPool& pool) const;
};

/// Adds a row, as the k-th sample, to the running moments over nodes.
struct Fold {
  RowId row = kNoRow;
  StepMoments* moments = nullptr;
  StageMoments* stage = nullptr;  ///< a member of `moments`
  const LayerSegments* segments = nullptr;
  std::int64_t k = 1;
  void run(Store& store, ColumnRange columns) const;
  void finish(RowPool& pool) const;
};

/// Measures the squared distance of a row from a step's final mean.
struct Deviation {
  RowId row = kNoRow;
  StepMoments* moments = nullptr;  ///< counts this task as pending
  double* squares = nullptr;       ///< receives ‖row − mean‖², one value per summation piece
  const double* mean = nullptr;
  void run(Store& store, ColumnRange columns) const;
  void finish(RowPool& pool) const;
};

using RowTask = std::variant<LocalStep, TakeGradient, CompressRow, MapRows, Evaluate, Statistics,
                             EvaluateNode, SampleGradient, GramPart, AggregateRows,
                             StepAlongMatrices, ForgeRow, CallFunction, Displacement, CallWorker>;
/// Whether the task needs a LearnerWorker.
inline bool is_for_worker(const RowTask& task) {
  if (const auto* call = std::get_if<CallFunction>(&task)) return call->site.node >= 0;
  return std::holds_alternative<LocalStep>(task) || std::holds_alternative<TakeGradient>(task) ||
         std::holds_alternative<Evaluate>(task) || std::holds_alternative<Statistics>(task) ||
         std::holds_alternative<EvaluateNode>(task) ||
         std::holds_alternative<SampleGradient>(task) || std::holds_alternative<CallWorker>(task);
}
using ColumnTask = std::variant<StepAlong, WeightedSum, Average, Fold, Deviation>;
using TensorTask = std::variant<RowTask, ColumnTask>;

}  // namespace consim::sim
