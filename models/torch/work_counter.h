// Counts the work of LibTorch operators while they run, by its RecordFunction hooks.
//
// The outermost canonical operators are counted (operator_work.h) and not descended into. An
// operator that isn't canonical and has none inside counts as elementwise, unless it only makes a
// view or empty memory. The backward pass of a recurrent operator is one operator too.
//
// An operator belongs to the layer whose parameters it reads; without any, to the layer before it.
// In the backward pass it belongs to the layer of the operator that it is the gradient of.
#pragma once

#include <functional>
#include <span>
#include <vector>

#include "sim/learning/learner.h"

namespace consim::models {

/// A row of parameters and the named blocks that it consists of.
struct NamedRow {
  std::span<const float> numbers = {};
  std::span<const sim::ParameterBlock> blocks = {};
};

/// The operators that `run` calls on this thread (backward passes on the CPU included), in order of
/// execution. Their layers are named after the parameters, which `run` must use in place.
std::vector<sim::OperatorWork> count_work(const std::function<void()>& run,
                                          const NamedRow& parameters = {});
/// On this thread.
bool is_counting_work();

}  // namespace consim::models
