// GT-NSGDm: gradient tracking of the momentum, with normalized steps. It is robust to heavy-tailed
// gradient noise, as found in transformers.
//
//   V = μV′ + (1 − μ)G,   Y = W′ (Y′ + V − V′),   x_i⁺ = Σ_j w_ij (x_j − η y_j/‖y_j‖)
//
// On a time-varying graph, W′ is the previous step's matrix. Every step has length η, however small
// the gradient, so the learning rate must decay. State: V and Y. Traffic: two variables, sent one
// after the other.
//
//   Gossip run(GtNsgdm::Config{}.make(variables), w, {.steps = {0, 1000}});
//
// Requires a doubly stochastic W and an optimizer without momentum. Guarantee: the mean of Y equals
// the mean of V in every step, up to rounding. Source: yu2025decentralized.
#pragma once

#include <memory>

#include "base/description/forward.h"
#include "sim/algorithms/rule.h"

namespace consim::sim {

class GtNsgdm final : public Rule {
 public:
  struct Config {
    double momentum = 0.9;  ///< μ
    bool operator==(const Config&) const = default;
    static description::Part<Config> part();
    std::unique_ptr<const Rule> make(Variables& variables) const {
      return std::make_unique<GtNsgdm>(momentum, variables);
    }
  };

  GtNsgdm(double momentum, Variables& variables)
      : momentum_(momentum),
        averaged_gradient_(variables.declare("averaged_gradient")),
        tracker_(variables.declare("momentum_tracker")),
        direction_(variables.declare("direction")) {}

  VariableSet variables() const override { return {averaged_gradient_, tracker_, direction_}; }
  std::vector<Exchange> exchanges(const StepKind&) const override {
    return {{.variables = tracker_, .late = tracker_}, {kModel}};
  }
  std::optional<Refusal> refused_topology(const topologies::Topology& topology) const override {
    return check_doubly_stochastic(topology);
  }
  std::optional<Refusal> refused_optimizer(const Optimizer& optimizer) const override {
    return check_no_momentum(optimizer);
  }
  void adapt(const RuleStep& step, Outbox& outbox) const override;
  void mixed(const RuleStep& step, std::size_t exchange, Outbox& outbox) const override;

 private:
  double momentum_;
  Variable averaged_gradient_, tracker_;  ///< V, Y
  Variable direction_;                    ///< y/‖y‖; temporary
};

}  // namespace consim::sim
