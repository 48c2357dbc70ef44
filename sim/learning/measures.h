// Computes the metrics of each logical step: consensus distances, norms and, in evaluation steps,
// per-node and per-layer values.
//
// When a node ends a step, a task adds its parameters to running moments (moments.h). When all have
// ended it, the step is settled: its sums are completed, and its mean replaces the previous one. To
// save memory (Storage::saves_memory), the parameters wait for that moment instead, so the only
// model-sized buffers are the last averaged model and, in recorded steps, the mean gradient. On a
// device (backend.h), the rows of two steps wait, and the averaged model is downloaded only when it
// is read.
//
// Evaluation steps also have per-node metrics (`spread`). A node's distance to the mean is known
// only when all nodes have ended the step, so their final rows are retained until then. This takes
// n extra rows for each of two steps, or up to kKeptBytes if that is more. If more evaluation steps
// are open at once, the distances of the later steps are NaN.
//
// Local models (Plan::local_models) are evaluated by tasks that `end_step` issues, using the node's
// parameters and buffers at the end of the step, however far the node has advanced since. With
// Plan::before_mixing, `enter_mixing` issues such tasks too. The node's next gradient waits for
// them. Each costs one forward pass over Split::kLocalTest. After a stop request, these tasks defer
// their models to `score_rest`, and each model holds its row until its step is evaluated.
//
//   measures.end_step(node, step, x);                       // for each node
//   StepMeasurement m = measures.measure(lock, step);       // steps in order
//   measures.score_rest(lock);                              // before the step is evaluated
//
// Only Config::members contribute to the metrics. Per-node values of the other nodes are NaN.
//
// All functions require the lock of the TensorWork.
#pragma once

#include <algorithm>
#include <map>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "sim/learning/learner/members.h"
#include "sim/learning/operations/compression.h"
#include "sim/learning/schedules/plan.h"
#include "sim/learning/tasks/moments.h"
#include "sim/learning/tasks/tensor_work.h"

namespace consim::sim {

class Measures {
 public:
  /// Memory budget for rows that wait for a step's mean, independent of n and d.
  static constexpr std::size_t kKeptBytes = std::size_t{8} << 20;

  struct Config {
    Plan plan = {};
    std::vector<WatchedGradients> gradients = {};  ///< sorted by start; the default is kRecorded
    MeasuredNodes members;
    std::vector<NodeId> servers = {};  ///< ascending; not among `members`, but they can log
  };

  Measures(TensorWork& work, const Config& config);

  /// Measures the initial parameters, given as one row per node.
  void begin(TensorWork::Lock& lock, std::span<const RowId> points);

  /// Returns the accumulators of a step, creating them on first access.
  StepMoments& at(std::uint32_t step);
  /// Returns the accumulators for the values that a node logs, or null if they aren't recorded.
  StepMoments* logged_moments(NodeId node, std::int64_t step);
  bool is_server(NodeId node) const { return std::ranges::binary_search(config_.servers, node); }
  /// Copies the measured nodes' models in each evaluation step, and now the initial ones.
  void keep_models(std::span<const RowId> points);
  /// Returns the copies of the last measured step, once. There are none if the step began in a run
  /// that didn't keep them.
  std::vector<NodeSnapshot> take_models() { return std::exchange(models_, {}); }
  /// Returns the node whose gradient is probed in this step, or −1 (in most steps).
  NodeId probing_node(std::int64_t step) const;
  /// Whether this step measures how far mixing moves each node.
  bool measures_mixing(std::int64_t step) const {
    return config_.plan.recorded(step) || config_.plan.evaluated(step);
  }
  double* displacement(StepMoments& step, NodeId node) const {
    return step.displacement.data() + node * pieces(work_.store.dimension);
  }
  const MeasuredNodes& nodes() const { return config_.members; }
  /// Adds a node's row to one stage of the step, such as `step.after`. If `buffers_of` >= 0, that
  /// node's buffers are added too. Returns the task that reads the row, or none if the row waits.
  TaskRef fold(StepMoments& step, StageMoments& stage, RowId row, NodeId buffers_of = -1);
  /// Measures how far mixing has moved a node from the row `before` to the row `after`.
  void add_displacement(StepMoments& step, NodeId node, RowId before, RowId after);
  /// Records x, the node's input to the first exchange of the step.
  void enter_mixing(NodeId node, std::uint32_t step, RowId x);
  void end_step(NodeId node, std::uint32_t step, RowId x);

  /// Returns the number of rows retained for metrics, beyond those of messages and local steps.
  std::size_t kept_rows() const;
  /// Measures one row per node in this logical step. Blocks.
  Measurement measure_all(TensorWork::Lock& lock, std::uint32_t step, std::span<const RowId> rows);
  /// Settles a step that all nodes have ended, which releases its rows. Does nothing if the step
  /// isn't open. Blocks. Requires that all earlier steps have been measured.
  void settle(TensorWork::Lock& lock, std::uint32_t step);
  /// While this is set, new evaluation steps retain their rows however many steps are open.
  void keep_all_rows(bool keeps) { keeps_all_rows_ = keeps; }
  void end_at(std::int64_t steps) { config_.plan.steps = steps; }
  /// Ignores all further steps.
  void stop() { has_stopped_ = true; }
  /// Whether the node's parameters and gradient are measured in this step.
  bool measures(NodeId node, std::int64_t step) const {
    return !has_stopped_ && config_.members.has(node, step) && config_.plan.measured(step);
  }
  /// Returns the metrics of a logical step that all nodes have ended. Blocks. Call it for every
  /// step, in order.
  StepMeasurement measure(TensorWork::Lock& lock, std::uint32_t step);
  /// Evaluates the deferred local models of the last measured step. Blocks.
  void score_rest(TensorWork::Lock& lock);

  /// Returns the averaged model of the last settled step, or the mean of the initial models.
  const std::vector<double>& mean() const {
    download_mean();
    return mean_;
  }
  /// Results of the last measured step, or initially of the initial models: the averaged model's
  /// buffers, the scores of local models and, in evaluation steps, per-node and per-layer metrics.
  std::vector<double>& mean_buffers() { return mean_buffers_; }
  ModelChoice mean_model() const { return {.steps = steps_done_, .attributes = mean_attributes_}; }
  const std::vector<WeightedScore>& local_test() const { return local_test_; }
  const std::vector<WeightedScore>& local_test_before_mixing() const {
    return local_test_before_mixing_;
  }
  const Spread& spread() const { return spread_; }

  /// Returns all rows that are retained for a mean or an evaluation.
  std::vector<RowId> rows_in_use() const;
  /// Returns the number of logical steps that some node has started and that are not yet measured.
  std::size_t open_steps() const { return open_steps_.size(); }
  std::optional<std::int64_t> first_open_step() const {
    if (open_steps_.empty()) return std::nullopt;
    return open_steps_.begin()->first;
  }

  /// Includes everything that an evaluation needs, since it may happen only after resuming.
  template <class Archive>
  void persist(Archive& archive) {
    download_mean();
    archive.in_place(mean_);
    if constexpr (Archive::kLoading) upload_mean();
    archive(mean_buffers_);
    std::vector<std::uint32_t> steps;
    for (const auto& [step, open] : open_steps_) steps.push_back(step);
    archive(steps);
    if constexpr (Archive::kLoading) open_steps_.clear();
    for (const std::uint32_t step : steps) archive(at(step));
    archive.since(5, spread_, local_test_, local_test_before_mixing_, unscored_);
    archive.since(13, mean_attributes_, steps_done_);
    archive.since(16, models_);
    if constexpr (Archive::kLoading) require_sizes();
  }

 private:
  WatchedGradients watched(std::int64_t step) const;
  void prepare_spread(StepMoments& step);
  void keep_row(StepMoments& step, NodeId node, RowId x);
  void keep_model(StepMoments& step, NodeId node, RowId x);
  bool can_wait(const StepMoments& step, const StageMoments& stage) const;
  void fold_buffers(StepMoments& step, StageMoments& stage, NodeId node);
  void settle(TensorWork::Lock& lock, StepMoments& step);
  void measure_deviations(StepMoments& step);
  void evaluate_node(StepMoments& step, const NodeModel& model);
  EvaluateNode evaluation_of(const NodeModel& model, StepMoments& moments, WeightedScore& score);
  void download_mean() const;
  void upload_mean();
  void require_sizes() const;
  void exclude_unmeasured(std::uint32_t step, StepMoments& moments) const;
  void mask_absent(std::uint32_t step, Spread& spread) const;

  TensorWork& work_;
  Config config_;
  LayerSegments segments_;
  std::map<std::uint32_t, StepMoments> open_steps_;
  mutable std::vector<double> mean_;
  mutable bool is_mean_stale_ = false;  ///< the device has a newer averaged model
  std::vector<double> mean_buffers_;
  std::string mean_attributes_;
  std::int64_t steps_done_ = 0;
  std::vector<WeightedScore> local_test_, local_test_before_mixing_;
  Spread spread_;
  std::vector<UnscoredModel> unscored_;  ///< in any order
  std::vector<NodeSnapshot> models_;
  bool has_stopped_ = false, keeps_all_rows_ = false, keeps_models_ = false;
};

}  // namespace consim::sim
