// The learner that computes gradients with LibTorch. Everything else is in model_learner.h.
//
// Guarantees: a worker's results depend only on its arguments. They are bitwise the same for any
// worker, thread and order of calls (each worker uses one intra-op thread); on a GPU this holds as
// far as LibTorch is deterministic (compute_device.h).
//
// Memory: the learner holds the only copy of the dataset. A worker holds one mini-batch, its
// activations and one gradient, and reads parameters in place. A GPU worker copies the mini-batch
// and the parameters to the GPU in each step, and copies the gradient back.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "models/model_learner.h"

namespace consim::models {

class TorchLearner final : public ModelLearner {
 public:
  /// Throws InputError with all problems of `check`.
  TorchLearner(const NetworkLearnerConfig& config, Dataset data);

  const Dataset& data() const { return data_; }
  const Loss& loss() const { return loss_; }
  const BatchAssembler& assembler(sim::Split split) const;

  /// Counts the work of one step by running it for node 0 under LibTorch's profiling hooks.
  sim::StepWork work() const override;
  ReadBatch read_batch(sim::BatchPlace place) const override;
  sim::Library library() const override;
  /// Returns the device name, or a list such as "cuda:0, cuda:1".
  std::string device() const override;
  /// Returns the reason why "auto" has chosen the CPU on a machine with a GPU.
  std::vector<std::string> notes() const override;
  /// Creates a worker, limits the calling thread to one intra-op thread, and calls
  /// keep_freed_memory. With several GPUs, the workers of all learners are spread over them. The
  /// learner must outlive the worker.
  std::unique_ptr<sim::LearnerWorker> make_worker() const override;

 private:
  /// Counts the operators of a step that uses only the first `samples` samples of a mini-batch.
  std::vector<sim::OperatorWork> work_of(sim::BatchPlace place, std::int64_t samples) const;
  /// Returns the same work, extrapolated from small batches where that is exact.
  sim::StepWork step_work(sim::BatchPlace place, std::int64_t samples) const;

  std::vector<std::string> devices_;  ///< assigned to workers round-robin
  Dataset data_;
  BatchAssembler train_assembler_;
  BatchAssembler test_assembler_;
  Loss loss_;
};

/// Returns the names of the GPUs that LibTorch can use.
std::vector<std::string> gpu_names();

/// Creates a worker without changing thread or allocator settings. A positive `batch_size`
/// truncates each mini-batch to that many samples.
std::unique_ptr<sim::LearnerWorker> make_torch_worker(const TorchLearner& learner,
                                                      const std::string& device,
                                                      std::int64_t batch_size = 0);

}  // namespace consim::models
