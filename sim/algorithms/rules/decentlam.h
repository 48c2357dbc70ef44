// DecentLaM: D-SGD with momentum on the parameters, whose bias doesn't grow with the momentum.
//
//   X⁺ = W (X − ηG) + μ (η/η′) (X − X′)        ′ marks the previous step; X′_0 = X_0
//
// X_0 is X at the first step of the phase. State: X′. Traffic: one variable. The algorithm has its
// own momentum, so the optimizer must have none. Requires a fixed W, since it can diverge on
// time-varying graphs.
//
//   Variables variables;
//   Gossip run(std::make_unique<DecentLaM>(0.9, variables), w, {.steps = {0, 1000}});
//
// On quadratics it is stable for c = ηh < 2 (1 + μ), and it converges to the fixed point of D-SGD
// without momentum. Source: yuan2021decentlam.
#pragma once

#include <memory>

#include "base/description/forward.h"
#include "sim/algorithms/rule.h"

namespace consim::sim {

class DecentLaM final : public Rule {
 public:
  struct Config {
    static constexpr bool kFixedExchanges = true;
    double momentum = 0.9;  ///< μ
    bool operator==(const Config&) const = default;
    static description::Part<Config> part();
    std::unique_ptr<const Rule> make(Variables& variables) const {
      return std::make_unique<DecentLaM>(momentum, variables);
    }
  };

  DecentLaM(double momentum, Variables& variables)
      : momentum_(momentum),
        last_(variables.declare("last")),
        inertia_(variables.declare("inertia")) {}

  VariableSet variables() const override { return {last_, inertia_}; }
  std::optional<Refusal> refused_topology(const topologies::Topology& topology) const override {
    return check_fixed_w(topology);
  }
  std::optional<Refusal> refused_optimizer(const Optimizer& optimizer) const override {
    return check_no_momentum(optimizer);
  }
  void adapt(const RuleStep& step, Outbox& outbox) const override;
  bool adapts_by_layer() const override { return true; }
  void mixed(const RuleStep& step, std::size_t exchange, Outbox& outbox) const override;

 private:
  double momentum_;
  Variable last_;     ///< X′
  Variable inertia_;  ///< μ (X − X′), while X is being mixed
};

}  // namespace consim::sim
