// Counts the FLOP and memory traffic of running LibTorch operators, through RecordFunction hooks.
//
// Only the outermost canonical operators (operator_work.h) are counted. An operator that isn't
// canonical and calls no canonical one counts as elementwise, unless it only creates a view or
// uninitialized memory. The backward pass of a recurrent operator also counts as one operator.
//
// An operator is attributed to the layer whose parameters it reads, or else to the preceding layer.
// A backward operator is attributed to the layer of its forward operator.
#pragma once

#include <functional>
#include <span>
#include <vector>

#include "sim/learning/learner/learner.h"

namespace consim::models {

/// A flat parameter vector and its named blocks.
struct NamedRow {
  std::span<const float> numbers = {};
  std::span<const sim::ParameterBlock> blocks = {};
};

/// Returns the operators that `run` calls on this thread, including CPU backward passes, in order
/// of execution. Layers are identified by `parameters`, which `run` must use in place.
std::vector<sim::OperatorWork> count_work(const std::function<void()>& run,
                                          const NamedRow& parameters = {});
/// Whether count_work is active on this thread.
bool is_counting_work();

}  // namespace consim::models
