// The interface to a backend that computes for many nodes at once, usually on a device.
//
// Without one, each task runs on the host (tensor_task.h). With one, BatchedTasks turns batches of
// tasks into the operations below. A backend reads a row from the Store when it first needs it, and
// reports each row that it writes with RowPool::written_elsewhere. The pool downloads such a row
// when host code accesses it, so tasks without an operation here, such as compression, still work.
//
// Operations don't wait for the device. Each scalar result is added to its `double*` by the next
// synchronize(), which also completes the nodes' buffers. A null pointer discards the result.
//
//   const auto backend = learner.make_backend(store, {});
//   backend->distances(std::array{Backend::Distance{x, y, &square}});
//   backend->synchronize();
//
// Requires that one thread makes all calls. No result may depend on which other jobs share its
// call, not even in rounding, since a checkpoint can split a batch.
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <vector>

#include "sim/learning/learner/custom_optimizer.h"
#include "sim/learning/operations/tensor_function.h"
#include "sim/learning/tasks/tensor_task.h"

namespace consim::sim {

struct BackendOptions {
  bool is_synchronous = true;  ///< the gradients of a step are ready at the same time
  /// Whether moments always add rows one by one. Rules that call functions need this, because a
  /// checkpoint then makes fast nodes run ahead, whose rows can't wait for the others.
  bool folds_in_order = false;
  /// Returns the owner of the samples that a node trains on: the node itself, or its client.
  std::function<NodeId(BatchPlace)> owner = [](BatchPlace place) { return place.node; };
  int workers = 1;  ///< local threads that compute gradients if there is no backend
};

class Backend : public RowMirror {
 public:
  /// copy <- ∇ and out <- clip(∇) + weight_decay·point, with the Store's decay ranges.
  struct Gradient {
    BatchPlace place = {};
    RowId point = kNoRow, out = kNoRow;
    RowId copy = kNoRow;  ///< may be kNoRow
    double clip_norm = 0, weight_decay = 0;
    double* loss = nullptr;
    double* square = nullptr;  ///< ‖∇‖²
  };
  /// An optimizer step along `direction`, which was computed at `point`.
  struct Update {
    OptimizerStep step = {};
    RowId point = kNoRow, direction = kNoRow;
    /// The update count of each block, or 0 to skip it. Empty if all have that of `step`.
    std::vector<std::int64_t> counts = {};
  };
  struct Distance {
    RowId a = kNoRow, b = kNoRow;
    double* square = nullptr;  ///< ‖a − b‖²
  };
  struct Moments {
    std::vector<RowId> rows = {};
    double* squares = nullptr;         ///< Σ_i ‖x_i − mean‖²
    double* square_of_mean = nullptr;  ///< ‖mean‖²
    /// ‖mean − the averaged model‖². If set, the mean then becomes the averaged model.
    double* square_of_update = nullptr;
    std::vector<double*> by_block = {};  ///< like `squares`, for each block; may be empty
    /// The mean of `earlier` other rows, or empty. It is updated by Welford's algorithm
    /// (moments.h).
    std::span<double> running_mean = {};
    std::int64_t earlier = 0;
  };

  /// Returns k such that nodes jk, …, jk + k − 1 can share a call of gradients().
  virtual int nodes_per_call() const = 0;
  /// Returns the side effects of each gradient.
  virtual std::vector<StepEffects> gradients(std::span<const Gradient> jobs) = 0;
  virtual void synchronize() = 0;

  /// False if rows stay on the host. None of the following functions is called then.
  virtual bool holds_rows() const = 0;
  virtual bool implements(const Optimizer& optimizer) const = 0;
  virtual void update(std::span<const Update> jobs) = 0;
  /// Takes a step of one of the Store's custom optimizers.
  virtual void update(const Update& job, const NodeOptimizers::Update& custom) = 0;
  /// Returns those of the blocks in which the row is 0. Waits for the device.
  virtual std::vector<std::int32_t> zero_blocks(RowId row,
                                                const std::vector<std::int32_t>& blocks) = 0;
  /// Writes the output rows, without measuring their displacement.
  virtual void sum(std::span<const WeightedSum* const> jobs) = 0;
  virtual void average(const Average& job) = 0;
  virtual void map(const MapRows& job) = 0;
  virtual void clip(RowId from, RowId out, double max_norm) = 0;
  virtual bool implements(const TensorFunction& function) const = 0;
  virtual void call(const TensorFunction& function, const std::vector<RowId>& inputs,
                    const std::vector<RowId>& outputs) = 0;

  virtual void distances(std::span<const Distance> jobs) = 0;
  virtual void moments(const Moments& job) = 0;
  /// Adds the Gram matrix of the centered rows to `out`, followed by ‖mean‖².
  virtual void gram(const std::vector<RowId>& rows, std::span<double> out) = 0;
  /// These two copy the averaged model, which is initially 0.
  virtual void download_mean(std::span<double> mean) = 0;
  virtual void upload_mean(std::span<const double> mean) = 0;
};

}  // namespace consim::sim
