// Running moments over nodes, which yield the averaged model and the consensus distance.
//
//   mean = (1/n) Σ_i x_i,   Ξ = sqrt((1/n) Σ_i ‖x_i − mean‖²)
//
// Rows are added ("folded in") one at a time with Welford's algorithm, in issue order as nodes end
// a logical step. The state is d doubles, plus one partial sum per summation piece
// (column_kernels.h). Rows that are in memory anyway can instead wait, and be folded in together,
// one piece at a time. That needs no running mean, and gives bitwise the same result.
//
// Evaluation steps also measure each layer (block of the layout) and each node:
//
//   Ξ_l = sqrt((1/n) Σ_i ‖x_i − mean‖²) over the columns of layer l,   Σ_l Ξ_l² = Ξ²
//   θ_i = ‖Σ_j w_ij x_j − x_i‖ for the inputs of the first exchange,   (1/n) Σ_i θ_i² = Θ²
//   δ_i = ‖x_i − mean‖ at the end of the step,                         (1/n) Σ_i δ_i² = Ξ²
//
// The identities hold up to rounding. Only δ_i requires retaining rows.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "sim/learning/learner/learner.h"
#include "sim/learning/operations/compression.h"
#include "sim/learning/schedules/measurement.h"
#include "sim/learning/tasks/tensor_task.h"

namespace consim::sim {

/// Mean and variance over nodes at one stage of a step, from one row per node.
struct StageMoments {
  std::vector<double> mean;         ///< running mean of the rows before `waiting`; may be empty
  std::vector<double> squares;      ///< Σ_i ‖x_i − mean‖² by summation piece
  std::vector<double> by_segment;   ///< like `squares`, by layer segment, if measured
  std::vector<double> buffers;      ///< mean of the nodes' buffers, in evaluation steps
  std::int64_t folded = 0;          ///< rows so far, including `waiting`
  TaskRef last;                     ///< the last fold that was issued
  std::vector<RowId> waiting = {};  ///< the last rows, which no task folds in yet
  double square_of_mean = 0;        ///< ‖mean‖², once the step is settled

  double distance() const;  ///< Ξ, NaN if nothing was folded; requires all folds to be done

  template <class Archive>
  void persist(Archive& archive) {
    archive.in_place(by_segment);
    archive(mean, squares, buffers, folded);
    archive.since(10, waiting, square_of_mean);
  }
};

/// A copy of a node's model at the end of an evaluation step.
struct NodeSnapshot {
  NodeId node = 0;
  std::vector<std::byte> parameters = {}, buffers = {};
  std::string attributes = {};

  template <class Archive>
  void persist(Archive& archive) {
    archive(node, parameters, buffers, attributes);
  }
};

/// All accumulators of one logical step. `recorded`, `probed` and `members` follow from the plan
/// and are not saved.
struct StepMoments {
  bool recorded = false;
  std::int64_t members = 0;  ///< number of participating nodes
  StageMoments before_mixing;
  StageMoments after_mixing;  ///< only if the local update follows the mixing
  StageMoments after;
  StageMoments gradient;  ///< only if gradients are measured
  Probe probe;            ///< from one node, in probed steps
  bool probed = false;
  std::int64_t gradients = 0;           ///< number issued so far; eventually `members`
  std::vector<double> loss;             ///< sum by node
  std::vector<double> gradient_square;  ///< sum of ‖g‖² by node, if measured
  /// ‖Σ_j w_ij x_j − x_i‖² by node and piece, in recorded and evaluated steps.
  std::vector<double> displacement;
  std::vector<WeightedScore> local_test;  ///< scores of the local models, if evaluated
  std::vector<WeightedScore> local_test_before_mixing;  ///< their scores before mixing
  std::vector<double> deviation;  ///< ‖x_i − mean‖² by node and piece, if measured
  std::vector<RowId> kept = {};   ///< each node's final row, until the step is settled
  std::int64_t pending = 0;       ///< unfinished tasks that write to these moments
  double square_of_update = 0;    ///< ‖mean − the previous step's mean‖², once the step is settled
  bool is_settled = false;        ///< all sums are final, and no task writes to these moments
  TaskRef last_buffers = {};      ///< the last task that adds to `after.buffers`
  std::string attributes = {};    ///< of the averaged model, in evaluation steps (node_models.h)
  /// StepEffects::values and what rules have logged, by node; may be empty.
  std::vector<std::vector<results::StepValue>> values = {};
  std::vector<NodeSnapshot> models = {};  ///< by node, if they are kept; may be empty

  /// Moves the values out of the effects of a node's gradient.
  void take_values(NodeId node, StepEffects& effects);

  template <class Archive>
  void persist(Archive& archive) {
    archive.in_place(loss, gradient_square, displacement, local_test, local_test_before_mixing);
    archive(before_mixing, after_mixing, after, gradient, probe, gradients, deviation, kept);
    archive.since(10, square_of_update, is_settled);
    archive.since(13, attributes);
    archive.since(15, values);
    archive.since(16, models);
  }
};

/// Returns sqrt((1/n) Σ_i ‖g_i‖²) over the available gradients, or NaN if it is not measured.
double local_gradient_norm(const StepMoments& moments);

/// Returns the gradient statistics of a probed step, or NaN for other steps. Requires that the
/// gradients of all nodes have been folded in.
GradientSpread gradient_spread(const StepMoments& moments);

/// Returns the metrics of a settled step.
StepMeasurement measure(const StepMoments& moments);

/// Returns the per-node and per-layer metrics of a settled evaluation step.
Spread measure_spread(const StepMoments& moments, const LayerSegments& segments);

}  // namespace consim::sim
