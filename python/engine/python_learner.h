// A learner whose gradients a Python program computes: python/consim/training.py has the other
// side.
//
// `Task` is a Python object that says what is trained. Its start() applies the scenario's keys and
// returns a `Training`, whose make_worker() gives a worker for the calling thread. The engine
// partitions the samples; Python gets their indices, and the rows as NumPy arrays of float32 that
// are valid only during the call.
//
//   PythonLearner learner(task, run::network_learner_config(scenario, workload));
//
// Everything here may be called without Python's lock, and takes it where it needs it. An exception
// of Python passes through the engine as nb::python_error.
#pragma once

#include <nanobind/nanobind.h>

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "models/network_learner.h"
#include "models/sample_plan.h"
#include "sim/learning/learner.h"

namespace consim::python {

namespace nb = nanobind;

class PythonLearner final : public sim::Learner {
 public:
  /// Requires Python's lock. Throws InputError if the samples can't be dealt out as asked for.
  PythonLearner(const nb::object& task, models::NetworkLearnerConfig config);
  ~PythonLearner() override;
  PythonLearner(const PythonLearner&) = delete;
  PythonLearner& operator=(const PythonLearner&) = delete;

  const models::NetworkLearnerConfig& config() const { return config_; }
  const models::SamplePlan& samples() const { return *samples_; }

  const sim::ParameterLayout& layout() const override { return layout_; }
  int nodes() const override { return config_.nodes; }
  std::int64_t steps_per_epoch() const override { return samples_->steps_per_epoch(); }
  std::int64_t batch_size() const override { return config_.batch_size; }
  double half_batch_share() const override {
    return static_cast<double>(config_.batch_size / 2) / static_cast<double>(config_.batch_size);
  }
  void initial_point(sim::NodeId node, sim::Row parameters, sim::Row buffers) const override;
  std::int64_t evaluation_parts(sim::Split split) const override {
    return samples_->evaluation_parts(split);
  }
  std::int64_t gradient_parts() const override { return samples_->gradient_parts(); }
  std::int64_t statistics_parts() const override {
    return config_.recompute_statistics && layout_.buffers > 0 ? samples_->statistics_parts() : 0;
  }
  sim::SamplesOfNodes samples_of_nodes() const override { return samples_->samples_of_nodes(); }
  sim::ModelInputs inputs() const override { return inputs_; }
  sim::StepWork work() const override;
  std::uint64_t fingerprint() const override { return fingerprint_; }
  sim::Library library() const override { return library_; }
  std::string device() const override { return device_; }
  std::unique_ptr<sim::LearnerWorker> make_worker() const override;

 private:
  nb::object training_;
  models::NetworkLearnerConfig config_;
  sim::ParameterLayout layout_;
  std::vector<float> initial_parameters_, initial_buffers_;
  std::vector<std::int32_t> labels_;
  std::unique_ptr<const models::SamplePlan> samples_;
  sim::ModelInputs inputs_;
  std::uint64_t fingerprint_ = 0;
  sim::Library library_;
  std::string device_;
};

}  // namespace consim::python
