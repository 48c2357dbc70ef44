// Loss functions between a model's outputs o and a target.
//
//   cross_entropy    −log softmax(o)_c for the class c
//   squared_error    mean of (o_j − t_j)² over the outputs; a class is a one-hot vector
//
// With label smoothing s, the target is 1 − s for the class plus s/K for each of the K classes.
// Gradients are those of the smoothed loss; evaluations report the unsmoothed loss. Source:
// szegedy2016rethinking.
#pragma once

#include <cstdint>
#include <span>
#include <variant>

#include "base/description/forward.h"
#include "sim/learning/learner/learner.h"

namespace consim::models {

struct CrossEntropy {
  double label_smoothing = 0;
  bool operator==(const CrossEntropy&) const = default;
  static description::Part<CrossEntropy> part();
};

struct SquaredError {
  bool operator==(const SquaredError&) const = default;
  static description::Part<SquaredError> part();
};

using Loss = std::variant<CrossEntropy, SquaredError>;

/// Returns the summed cross-entropy (in nats, computed in double precision) and the top-1 and top-5
/// counts. `outputs` holds samples × classes logits.
sim::Score cross_entropy(std::span<const float> outputs, std::span<const std::int64_t> classes);

/// Returns the summed squared-error loss; outputs and targets are samples × `width`. A sample
/// counts as correct if output and target have the same argmax, which is meaningful only for
/// one-hot targets.
sim::Score squared_error(std::span<const float> outputs, std::span<const float> targets,
                         std::int64_t width);

}  // namespace consim::models
