// A learner whose gradients are computed in Python. python/consim/_task/protocols.py describes
// the objects that it calls.
//
// `Runner` is a Python object that has the model, the loss and the data. Its start() applies the
// scenario's keys and returns a `Training`, whose make_worker() creates a worker for the calling
// thread. The engine partitions the samples. Python receives their indices, and a node's
// parameters, buffers and gradient as float32 NumPy arrays that are valid only during the call.
//
//   PythonLearner learner(runner, run::network_learner_config(scenario, workload));
//
// The methods may be called without the GIL, and acquire it as needed. A Python exception
// propagates through the engine, from a worker as CallbackError and otherwise as nb::python_error.
#pragma once

#include <nanobind/nanobind.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/random.h"
#include "models/model_learner.h"
#include "python/engine/model_info.h"
#include "python/engine/python_optimizer.h"

namespace consim::python {

namespace nb = nanobind;

class PythonLearner final : public models::ModelLearner {
 public:
  /// `data` is the dataset of a built-in model, owned by the runner, or null for a custom model.
  /// Requires the GIL. Throws InputError if the samples can't be partitioned as requested.
  PythonLearner(nb::object runner, models::NetworkLearnerConfig config,
                const models::Dataset* data = nullptr);
  ~PythonLearner() override;
  PythonLearner(const PythonLearner&) = delete;
  PythonLearner& operator=(const PythonLearner&) = delete;

  void initial_point(sim::NodeId node, sim::Row parameters, sim::Row buffers) const override;
  void use_rounds(const std::shared_ptr<const sim::Rounds>& rounds) override;
  int threads_per_gradient() const override {
    return info_.device == "cpu" ? config().threads_per_gradient : 1;
  }
  int most_workers() const override { return info_.most_workers; }
  bool reads_in_order() const override { return info_.reads_in_order; }
  std::int64_t worker_rows(int workers) const override;
  sim::StepWork work() const override;
  std::int64_t buffer_bytes() const override;
  bool has_varying_shapes() const override;
  void rehearse(const std::function<void()>& reads) const override;
  ReadBatch read_batch(sim::BatchPlace place) const override;
  void keep_counters() override;
  sim::Library library() const override { return library_; }
  std::string device() const override { return info_.device; }
  std::unique_ptr<sim::LearnerWorker> make_worker() const override;
  std::shared_ptr<sim::Backend> make_backend(sim::Store& store,
                                             const sim::BackendOptions& options) const override;
  sim::PartRange local_parts(sim::BatchPlace place) const override;
  std::vector<std::string> metric_names() const override { return info_.metric_names; }
  std::vector<std::string> notes() const override;
  std::shared_ptr<sim::NodeModels> start_models(int nodes) const override;
  std::int64_t model_bytes(int nodes) const override;
  const sim::CustomOptimizer* custom_optimizer() const override {
    return optimizer_ ? &*optimizer_ : nullptr;
  }

  /// One batch of an evaluation.
  struct Part {
    const char* source;  ///< the argument of consim.run that has the samples
    std::vector<std::int64_t> samples;
    bool is_first, is_last;  ///< among the parts on which one model is evaluated
  };
  Part part_of(sim::Split split, std::int64_t part) const;
  /// Returns the seed for the random numbers of the model and the dataset.
  std::uint64_t seed(sim::BatchPlace place, base::Purpose use = base::Purpose::kNetwork) const;
  /// Converts a list of blocks, an array or None, and a dict of numbers. Requires the GIL.
  sim::StepEffects effects_of(nb::handle idle, nb::handle change, nb::handle values) const;

 private:
  void use_given_data();
  /// Counts a step on so many copies of the first mini-batch.
  sim::StepWork work_on(int copies) const;
  void split_local_tests(const std::vector<std::int64_t>& sizes);
  InitialModel initial_model() const;
  void write_initial(sim::Row parameters) const;

  nb::object runner_, training_;
  ModelInfo info_;
  mutable std::optional<sim::StepWork> work_;  ///< counting it takes a step
  const models::Dataset* built_in_data_;
  std::vector<std::int32_t> labels_;
  std::vector<std::int64_t> sizes_;  ///< of the nodes' training sets, if the caller gives them
  std::vector<Part> local_parts_;    ///< they index all nodes' test sets, concatenated
  std::vector<sim::PartRange> local_ranges_;  ///< by node; empty without `local_test=`
  std::optional<PythonOptimizer> optimizer_;
  sim::Library library_;
  /// NodeModels::hosts, which is known only once `make_backend` has the number of workers.
  std::shared_ptr<int> hosts_ = std::make_shared<int>(0);
};

}  // namespace consim::python
