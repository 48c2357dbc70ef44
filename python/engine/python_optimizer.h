// A torch.optim optimizer for the engine. The Python side is python/consim/_updates/optimizers.py.
//
//   put_optimizer(recipe, scenario, false);  // optimizer.kind = "given"
//   const PythonOptimizer optimizer(training, layout, scenario.seed);
//
// The methods may be called without the GIL, and throw CallbackError for a Python exception.
#pragma once

#include <nanobind/nanobind.h>

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "python/engine/callback.h"
#include "scenarios/config/scenario.h"
#include "sim/learning/learner/custom_optimizer.h"

namespace consim::python {

class PythonOptimizer final : public sim::CustomOptimizer {
 public:
  /// `layout` must outlive it. Requires the GIL.
  PythonOptimizer(const nb::object& training, const sim::ParameterLayout& layout,
                  std::uint64_t seed)
      : optimizer_(training.attr("optimizer")),
        nodes_(training.attr("nodes")),
        layout_(layout),
        seed_(seed) {}

  std::vector<sim::OperatorWork> work(bool foreach) const override;
  std::int64_t state_bytes() const override;
  std::vector<double> learning_rates(std::int64_t steps) const override;
  std::unique_ptr<sim::NodeOptimizers> start() const override;

 private:
  HeldObject optimizer_, nodes_;
  const sim::ParameterLayout& layout_;
  std::uint64_t seed_;
};

/// Replaces the scenario's optimizer by the caller's, an optimizers.Recipe. Returns notes on the
/// keys that lose their effect. Throws InputError for keys that need a built-in optimizer.
/// `has_rate_key` says that the caller is known to have set the learning rate, if only to its
/// default.
std::vector<std::string> put_optimizer(const nb::object& recipe, scenarios::Scenario& scenario,
                                       bool has_rate_key);

/// Returns a Python function that carries out the update on x and a gradient. Requires the GIL,
/// and optimizers from PythonOptimizer::start.
nb::object bound_update(const sim::NodeOptimizers& optimizers,
                        const sim::NodeOptimizers::Update& update, const nb::object& buffers);

}  // namespace consim::python
