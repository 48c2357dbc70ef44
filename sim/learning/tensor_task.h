// The units of tensor work: the Swarm issues them, threads carry them out later.
//
// A row task works on all columns of one row and has a thread's workplace. A column task is
// elementwise in the columns, so that many of them are run together, block of columns by block of
// columns. Each task is a pure function of the rows that it reads; compression may change the
// factors of low-rank parts in place.
//
//   run(store, workplace)    of a row task
//   run(store, columns)      of a column task, for some of its columns
//   finish(pool)             gives up the rows that the task has read; called once, under the lock
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <span>
#include <variant>
#include <vector>

#include "sim/learning/aggregation.h"
#include "sim/learning/attacks.h"
#include "sim/learning/column_kernels.h"
#include "sim/learning/compression.h"
#include "sim/learning/learner.h"
#include "sim/learning/optimizer.h"
#include "sim/learning/variable.h"
#include "sim/learning/versions.h"

namespace consim::sim {

class LayerSegments;
class Store;
struct EvaluationState;
struct GramState;
struct StageMoments;
struct StepMoments;

/// Names a submitted task; stays valid, and means "done" once the task is done.
struct TaskRef {
  std::uint32_t index = 0;
  std::uint64_t sequence = 0;  ///< 0: no task
};

/// A thread's own workplace.
struct Workplace {
  std::shared_ptr<LearnerWorker> worker;
  double half_batch_share = 0;           ///< of the learner
  IsStopped is_stopped = never_stopped;  ///< ends evaluations early
  std::vector<std::byte> gradient = {};
  std::vector<std::byte> other_point = {}, other_gradient = {}, other_buffers = {};  ///< of a probe
};

/// The gradient of one mini-batch of a node, at `point`, and what is measured of it.
struct NodeGradient {
  NodeId node = 0;
  std::uint32_t batch = 0;
  RowId point = kNoRow;
  RowId copy = kNoRow;             ///< receives the gradient too, if it is measured
  bool probes = false;             ///< takes further gradients (measurement.h)
  StepMoments* moments = nullptr;  ///< receives the loss and the norm
};

/// out <- x − η·u, u the optimizer's update along a direction. `out` may be `x`, and what the
/// optimizer keeps may stay in its rows.
struct OptimizerStep {
  const Optimizer* optimizer = nullptr;
  StepSize size = {};
  RowId x = kNoRow, out = kNoRow;
  bool is_decayed = false;  ///< the direction already includes weight decay
  bool holds_out = false;   ///< keeps a use of `out` until it is done
  std::array<RowId, kMostStates> state = {kNoRow, kNoRow};       ///< kNoRow: still 0
  std::array<RowId, kMostStates> next_state = {kNoRow, kNoRow};  ///< kNoRow: it keeps fewer
};

/// Gradient and update in one pass, so that the gradient takes no row.
struct LocalStep {
  NodeGradient gradient;
  OptimizerStep update;
  void run(Store& store, Workplace& workplace) const;
  void finish(RowPool& pool) const;
};

/// out <- ∇ + weight_decay·point: the gradient as the optimizer uses it.
struct TakeGradient {
  NodeGradient gradient;
  RowId out = kNoRow;
  double weight_decay = 0;
  double learning_rate = 0;  ///< of a probe's other point
  void run(Store& store, Workplace& workplace) const;
  void finish(RowPool& pool) const;
};

/// The optimizer's step along a variable.
struct StepAlong {
  OptimizerStep update;
  RowId direction = kNoRow;
  void run(Store& store, ColumnRange columns) const;
  void finish(RowPool& pool) const;
};

/// The same step on a whole row: for an optimizer that has to see whole matrices, and for a learner
/// with effects (node_effects.h).
struct StepAlongMatrices {
  StepAlong step;
  NodeId node = 0;
  void run(Store& store, Workplace& workplace) const;
  void finish(RowPool& pool) const { step.finish(pool); }
};

/// out <- Q(from), tensor by tensor. Changes the factors in place.
struct CompressRow {
  const Compression* by = nullptr;
  const ParameterLayout* layout = nullptr;
  CompressionPlace place = {};
  RowId from = kNoRow, out = kNoRow;
  RowId factors = kNoRow;  ///< of low-rank parts
  void run(Store& store, Workplace& workplace) const;
  void finish(RowPool& pool) const { pool.release(from); }
};

/// What an attacker sends in place of its own row (sim/learning/attacks.h).
struct ForgeRow {
  const Attack* attack = nullptr;
  CompressionPlace place = {};
  RowId own = kNoRow, out = kNoRow;
  std::vector<RowId> honest = {};    ///< the others' rows
  const Learner* learner = nullptr;  ///< given: the initial point is sent
  void run(Store& store, Workplace& workplace) const;
  void finish(RowPool& pool) const;
};

/// out <- f(a, b).
struct MapRows {
  Function function = Function::kProduct;
  double least = 0;
  RowId a = kNoRow, b = kNoRow;
  RowId replaced = kNoRow;  ///< what `out` stands in place of; kNoRow if there was nothing
  RowId out = kNoRow;
  void run(Store& store, Workplace& workplace) const;
  void finish(RowPool& pool) const;
  template <class T>
  void evaluate(std::span<const T> x, std::span<const T> y, std::span<T> result) const;
};

// Tasks of evaluations leave their work undone once the run is to end.

/// One part of a split, for the averaged model.
struct Evaluate {
  EvaluationState* evaluation = nullptr;
  Split split = Split::kTest;
  std::int64_t part = 0;
  void run(Store& store, Workplace& workplace) const;
  void finish(RowPool&) const {}
};

/// What one part of the training data makes of the averaged model's buffers.
struct Statistics {
  EvaluationState* evaluation = nullptr;
  std::int64_t part = 0;
  void run(Store& store, Workplace& workplace) const;
  void finish(RowPool&) const {}
};

/// A node's own model at one moment of a logical step.
struct NodeModel {
  std::uint32_t step = 0;
  NodeId node = 0;
  RowId row = kNoRow;
  bool before_mixing = false;  ///< else at the step's end
};

/// One that is still to be evaluated. It keeps its row, and has a copy of the node's buffers.
struct UnscoredModel {
  NodeModel model;
  std::vector<std::byte> buffers;
  template <class Archive>
  void persist(Archive& archive) {
    archive(model.step, model.node, model.row, model.before_mixing, buffers);
  }
};

/// A node's own model on all parts of Split::kLocalTest, of which there are some.
struct EvaluateNode {
  NodeModel model = {};
  ConstRow buffers = {};
  std::int64_t parts = 0;
  Score* score = nullptr;                          ///< without samples until it is done
  StepMoments* moments = nullptr;                  ///< that wait for it
  std::vector<UnscoredModel>* unscored = nullptr;  ///< receives the model if the run is to end
  void run(Store& store, Workplace& workplace) const;
  void finish(RowPool& pool) const;
};

/// The gradient over one part of the learner's gradient sample, for the averaged model, or a
/// product with the Hessian.
struct SampleGradient {
  EvaluationState* evaluation = nullptr;
  std::int64_t part = 0;
  std::size_t slot = 0;  ///< of the evaluation's gradients
  void run(Store& store, Workplace& workplace) const;
  void finish(RowPool&) const {}
};

/// One part of the columns of the Gram matrix of the centred rows; run like a row task.
struct GramPart {
  GramState* state = nullptr;
  std::size_t part = 0;
  void run(Store& store, Workplace& workplace) const;
  void finish(RowPool&) const {}
};

struct WeightedVersion {
  RowId row = kNoRow;
  double weight = 0;
};

/// out <- Σ weight·row in some columns, in order, and what it replaces in the others.
struct WeightedSum {
  std::vector<WeightedVersion> terms = {};
  ColumnRange columns = {};
  RowId replaced = kNoRow;  ///< what `out` stands in place of; kNoRow if there was nothing
  RowId out = kNoRow;
  double* displacement = nullptr;  ///< receives ‖out − replaced‖², one number a summation piece
  StepMoments* moments = nullptr;  ///< whose displacement it is
  void run(Store& store, ColumnRange block) const;
  void finish(RowPool& pool) const;
  template <class T>
  void add_up(Store& store, ColumnRange some) const;
  template <class T>
  void keep(Store& store, ColumnRange some) const;
  template <class T>
  void measure_displacement(Store& store, ColumnRange block) const;
};

/// out <- a robust mean of the same rows, the first of which is the node's own.
struct AggregateRows {
  WeightedSum rows;
  Aggregation by = {};
  void run(Store& store, Workplace& workplace) const;
  void finish(RowPool& pool) const { rows.finish(pool); }
};

/// out <- the mean of the rows.
struct Average {
  std::vector<RowId> rows;
  RowId out = kNoRow;
  void run(Store& store, ColumnRange columns) const;
  void finish(RowPool& pool) const;
};

/// Adds a row, as the k-th, to running moments over nodes.
struct Fold {
  RowId row = kNoRow;
  StepMoments* moments = nullptr;
  StageMoments* stage = nullptr;  ///< of these moments
  const LayerSegments* segments = nullptr;
  std::int64_t k = 1;
  NodeId buffers_of = -1;  ///< >= 0: this node's buffers are added to the mean of buffers
  void run(Store& store, ColumnRange columns) const;
  void finish(RowPool& pool) const;
};

/// Measures how far a row is from a step's final mean.
struct Deviation {
  RowId row = kNoRow;
  StepMoments* moments = nullptr;  ///< whose `after.mean` it is
  double* squares = nullptr;       ///< ‖row − mean‖², one number a summation piece
  void run(Store& store, ColumnRange columns) const;
  void finish(RowPool& pool) const;
};

using RowTask =
    std::variant<LocalStep, TakeGradient, CompressRow, MapRows, Evaluate, Statistics, EvaluateNode,
                 SampleGradient, GramPart, AggregateRows, StepAlongMatrices, ForgeRow>;
/// Whether the learner's worker does it.
inline bool is_for_worker(const RowTask& task) {
  return !std::holds_alternative<CompressRow>(task) && !std::holds_alternative<MapRows>(task) &&
         !std::holds_alternative<GramPart>(task) && !std::holds_alternative<AggregateRows>(task) &&
         !std::holds_alternative<StepAlongMatrices>(task) &&
         !std::holds_alternative<ForgeRow>(task);
}
using ColumnTask = std::variant<StepAlong, WeightedSum, Average, Fold, Deviation>;
using TensorTask = std::variant<RowTask, ColumnTask>;

}  // namespace consim::sim
