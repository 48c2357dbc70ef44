// The interface that an optimizer implements.
//
// An optimizer is a struct of hyperparameters, including `weight_decay`, with these members:
//
//   static description::Part<Sgd> part();       name, documentation and keys
//   static constexpr bool kDecaysGradient;      whether weight_decay·x is added to the gradient
//   std::vector<std::string> states() const;    names of its per-node state, initially 0
//   std::vector<Elementwise> work() const;      the operators of one step in PyTorch
//   double reach(double learning_rate) const;   effective step size: the total displacement of x
//                                               due to one unit gradient; NaN if not constant
//
// An optimizer that updates whole matrices also has:
//
//   static constexpr bool kByMatrix = true;     `update` is called for one tensor at a time
//   static MatrixWork matrix_work(…);           the work per matrix, in addition to work()
//
// A free function updates one node's parameters, for T = float and double:
//
//   template <class T> void update(const Sgd&, StepSize, const StepRows<T>&);
//
// To add an optimizer, create a header and a source file in sim/learning/optimizers/, include the
// header in sim/learning/optimizers/optimizer.h (the build then finds the source file), and add the
// struct to the variant there. Scenario keys, validation and documentation are derived
// automatically.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>

#include "base/check.h"
#include "base/description/forward.h"

namespace consim::sim {

/// Maximum number of state variables of an optimizer.
inline constexpr std::size_t kMaxStates = 2;

/// The learning rate of an update, and its step count, starting at 1.
struct StepSize {
  double learning_rate = 0;
  std::int64_t count = 1;
};

/// Inputs and outputs of an update, all of the same length. `out` may be `x`.
template <class T>
struct StepRows {
  std::span<const T> point;     ///< parameters at which the gradient was computed
  std::span<const T> x;         ///< parameters to update
  std::span<const T> gradient;  ///< without weight decay
  std::array<std::span<T>, kMaxStates> state = {};  ///< in the order of states()
  std::span<T> out = {};
  /// With kByMatrix, the number of rows of the row-major matrix; 0 for a 1-D tensor.
  std::int64_t height = 0;

  /// Throws LogicError unless all spans, including the first `states` states, have the same length.
  void check(std::size_t states) const {
    const std::size_t d = x.size();
    CONSIM_ASSERT(out.size() == d && gradient.size() == d && point.size() == d, d);
    for (std::size_t k = 0; k < states; ++k) CONSIM_ASSERT(state[k].size() == d, k, d);
  }
};

/// The cost of one elementwise kernel, per parameter.
struct Elementwise {
  const char* kind;    ///< PyTorch's name of the operator
  double flops = 0;    ///< a multiply-add counts 2
  double numbers = 0;  ///< values read and written
};

}  // namespace consim::sim
