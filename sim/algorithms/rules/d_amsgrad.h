// Decentralized AMSGrad: adaptive step sizes, on which the nodes reach consensus.
//
//   M = β₁M′ + (1 − β₁)G,   V = β₂V′ + (1 − β₂)G²,   H = max(H′, V, ε)
//   X⁺ = WX − η M / √max(WS, ε),   S⁺ = WS + H − H′
//
// All operations are elementwise. S tracks the mean of H over the nodes, so that all nodes
// eventually use the same preconditioner. State: M, V, H and S. Traffic: X and S in one message,
// sent while the gradient is computed. Unlike `adam`, it has no bias correction: the first steps
// have size η M / √ε, and need a warm-up.
//
//   Gossip run(DAmsgrad::Config{}.make(variables), w, {.steps = {0, 1000}});
//
// Requires a doubly stochastic W and an optimizer without momentum. Guarantee: the mean of S equals
// the mean of H in every step, up to rounding. Source: chen2023convergence, algorithm 3.
#pragma once

#include <memory>

#include "base/description/forward.h"
#include "sim/algorithms/rule.h"

namespace consim::sim {

class DAmsgrad final : public Rule {
 public:
  struct Config {
    double beta1 = 0.9, beta2 = 0.999;
    double epsilon = 1e-6;  ///< lower bound on the second moment
    bool operator==(const Config&) const = default;
    static description::Part<Config> part();
    std::unique_ptr<const Rule> make(Variables& variables) const {
      return std::make_unique<DAmsgrad>(*this, variables);
    }
  };

  DAmsgrad(const Config& config, Variables& variables)
      : config_(config),
        first_moment_(variables.declare("first_moment")),
        second_moment_(variables.declare("second_moment")),
        maximum_(variables.declare("maximum")),
        tracked_maximum_(variables.declare("tracked_maximum")),
        direction_(variables.declare("direction")) {}

  VariableSet variables() const override {
    return {first_moment_, second_moment_, maximum_, tracked_maximum_, direction_};
  }
  std::vector<Exchange> exchanges(const StepKind&) const override {
    return {{{kModel, tracked_maximum_}, Order::kCombineThenAdapt}};
  }
  std::optional<Refusal> refused_topology(const topologies::Topology& topology) const override {
    return check_doubly_stochastic(topology);
  }
  std::optional<Refusal> refused_optimizer(const Optimizer& optimizer) const override {
    return check_no_momentum(optimizer);
  }
  void adapt(const RuleStep& step, Outbox& outbox) const override;

 private:
  Config config_;
  Variable first_moment_, second_moment_, maximum_, tracked_maximum_;  ///< M, V, H, S
  Variable direction_;                                                 ///< temporary
};

}  // namespace consim::sim
