// Placeholder for an optimizer that the caller supplies (sim/learning/learner/custom_optimizer.h).
//
//   consim.run("ring.toml", model=net, optimizer=torch.optim.NAdam, …)     in Python
//   optimizer = { kind = "given", type = "NAdam" }        in the scenario saved with the result
//
// Errors: a run whose learner has no CustomOptimizer throws InputError.
#pragma once

#include <algorithm>
#include <limits>
#include <string>
#include <vector>

#include "sim/learning/optimizers/optimizer_part.h"

namespace consim::sim {

struct GivenOptimizer {
  std::string type = {};    ///< the name of its class
  double weight_decay = 0;  ///< always 0, since the optimizer applies its own
  bool operator==(const GivenOptimizer&) const = default;

  static constexpr bool kDecaysGradient = false;
  static description::Part<GivenOptimizer> part();
  std::vector<std::string> states() const { return {}; }
  std::vector<Elementwise> work() const { return {}; }
  double reach(double) const { return std::numeric_limits<double>::quiet_NaN(); }
};

/// Keeps x. Only the rehearsal of a run's memory use gets here, since it has no CustomOptimizer.
template <class T>
void update(const GivenOptimizer&, StepSize, const StepRows<T>& rows) {
  if (rows.out.data() != rows.x.data()) std::ranges::copy(rows.x, rows.out.begin());
}

}  // namespace consim::sim
