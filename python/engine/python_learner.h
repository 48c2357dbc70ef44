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
#include <optional>
#include <string>
#include <vector>

#include "models/model_learner.h"

namespace consim::python {

namespace nb = nanobind;

class PythonLearner final : public models::ModelLearner {
 public:
  /// `data`: those of a built-in model, which the task owns; null for a custom model. Requires
  /// Python's lock. Throws InputError if the samples can't be partitioned as requested.
  PythonLearner(nb::object task, models::NetworkLearnerConfig config,
                const models::Dataset* data = nullptr);
  ~PythonLearner() override;
  PythonLearner(const PythonLearner&) = delete;
  PythonLearner& operator=(const PythonLearner&) = delete;

  sim::StepWork work() const override;
  bool had_fingerprint(std::uint64_t fingerprint) const override {
    return fingerprint == counting_fingerprint_ || ModelLearner::had_fingerprint(fingerprint);
  }
  void use_layout_of(std::uint64_t fingerprint) override;
  sim::Library library() const override { return library_; }
  std::string device() const override { return device_; }
  std::unique_ptr<sim::LearnerWorker> make_worker() const override;

 private:
  InitialModel initial_model() const;

  nb::object task_, training_;
  std::vector<std::int32_t> labels_;
  /// A built-in model's fingerprint in release 5e45d5a9, whose rows held batch norm's counters.
  std::optional<std::uint64_t> counting_fingerprint_;
  sim::Library library_;
  std::string device_;
};

}  // namespace consim::python
