// Stochastic gradient descent with momentum, in PyTorch's convention:
//
//   g <- ∇ + weight_decay·x_point
//   u <- momentum·u + (1 − dampening)·g           (u = g at the first step)
//   x_out <- x − η·(nesterov ? g + momentum·u : u)
//
// The gradient is computed at x_point and applied to x. With adapt-then-combine they are equal;
// with combine-then-adapt, x is the result of mixing. Source: sutskever2013importance.
//
//   update<float>(sgd, {eta, t}, {point, x, gradient, {u}, out});   // {}: no momentum
//
// Complexity: one pass over d elements. All arithmetic is in the element type, float or double.
#pragma once

#include <string>
#include <vector>

#include "sim/learning/optimizers/optimizer_part.h"

namespace consim::sim {

/// Nesterov momentum requires momentum > 0 and dampening = 0.
struct Sgd {
  double momentum = 0;
  bool nesterov = false;
  double weight_decay = 0;
  double dampening = 0;
  bool operator==(const Sgd&) const = default;

  static constexpr bool kDecaysGradient = true;
  static description::Part<Sgd> part();
  std::vector<std::string> states() const;
  std::vector<Elementwise> work() const;
  double reach(double learning_rate) const {
    return learning_rate * (momentum == 0 ? 1 : 1 - dampening) / (1 - momentum);
  }
};

template <class T>
void update(const Sgd& sgd, StepSize size, const StepRows<T>& rows);

}  // namespace consim::sim
