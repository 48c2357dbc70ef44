// The learner that trains a network: gradients by LibTorch, everything else as model_learner.h
// says.
//
// Guarantees: a worker's result is a function of its arguments; the same bits for any worker,
// thread and order of calls (each worker's thread is held to one intra-op thread), on a GPU as far
// as LibTorch can (compute_device.h). The data set is held once, by the learner. Memory: a worker
// holds one mini-batch, its activations and one gradient; parameters are read where they lie. A
// worker on a GPU has copies there: in each step, a mini-batch and the parameters go to the GPU,
// and a gradient comes back.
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

  /// Runs one step of node 0 under LibTorch's hooks.
  sim::StepWork work() const override;
  sim::Library library() const override;
  /// "cuda:0, cuda:1" if there are several.
  std::string device() const override;
  /// Holds the calling thread to one intra-op thread and lets the process keep freed memory. On
  /// machines with several GPUs, the workers of all learners are spread over them. The worker
  /// refers to this learner, which must live longer.
  std::unique_ptr<sim::LearnerWorker> make_worker() const override;

 private:
  /// Of a step with the first samples of a mini-batch.
  std::vector<sim::OperatorWork> work_of(std::int64_t samples) const;

  std::vector<std::string> devices_;  ///< workers take turns
  Dataset data_;
  BatchAssembler train_assembler_;
  BatchAssembler test_assembler_;
  Loss loss_;
};

/// The same without touching the settings of thread and process. With a `batch_size`, mini-batches
/// have only their first samples.
std::unique_ptr<sim::LearnerWorker> make_torch_worker(const TorchLearner& learner,
                                                      const std::string& device,
                                                      std::int64_t batch_size = 0);

}  // namespace consim::models
