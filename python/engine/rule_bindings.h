// Binds the classes that the hooks of a Python rule use: Variable, Term, Step, Message and Outbox.
#pragma once

#include <nanobind/nanobind.h>

#include <cstdint>
#include <span>

#include "sim/algorithms/rule.h"

namespace consim::python {

namespace nb = nanobind;

/// Wraps sim::Variable for Python, since an enum can't be bound without listing its values.
struct Variable {
  sim::Variable id = sim::kModel;
};

/// What the hooks of a rule have done with the optimizer so far.
struct OptimizerUse {
  bool applies = false;        ///< they have called Outbox.apply
  bool reads_rate = false;     ///< they have read the learning rate
  bool is_from_start = false;  ///< they have run since step 0, rather than from a checkpoint
};

/// The context of a running hook, which Outbox and Step can't hold.
struct RunningHook {
  OptimizerUse use = {};
  sim::RuleStep step = {};
  std::uint64_t place = 0;  ///< distinguishes the hooks of a step, for seeding their calls
  std::uint64_t calls = 0;  ///< of Outbox.call so far
  std::span<const sim::Received> messages = {};  ///< those whose terms it may use
};
/// Returns the hook that this thread is running.
RunningHook& running_hook();

void bind_rules(nb::module_& module);

/// Returns the tensor_calls.Call of a function that a rule has queued, or null if it is C++.
const nb::object* call_of(const sim::TensorFunction& function);

}  // namespace consim::python
