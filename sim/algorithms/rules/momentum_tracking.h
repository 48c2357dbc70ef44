// Momentum tracking: gradient tracking applied to the momentum, so that neither non-IID data nor
// the momentum cause a bias.
//
//   U = μU′ + G,   X⁺ = W X − η (U − C),   C⁺ = W (C − U) + U
//   C_0 = U′_0 = (G_0 − JG_0)/(1 − μ)
//
// Each node's U − C tracks the mean of U over all nodes. The first step computes the mean gradient
// JG_0 with an all-reduce. State: U and C. Traffic: X and U − C in one message. The algorithm has
// its own momentum, so the optimizer must have none.
//
//   Variables variables;
//   Gossip run(std::make_unique<MomentumTracking>(0.9, variables), w, {.steps = {0, 1000}});
//
// Requires a doubly stochastic W. Guarantee: the mean of C is 0 in every step, up to rounding.
// Source: takezawa2023momentum.
#pragma once

#include <memory>

#include "base/description/forward.h"
#include "sim/algorithms/rule.h"

namespace consim::sim {

class MomentumTracking final : public Rule {
 public:
  struct Config {
    double momentum = 0.9;  ///< μ
    bool operator==(const Config&) const = default;
    static description::Part<Config> part();
    std::unique_ptr<const Rule> make(Variables& variables) const {
      return std::make_unique<MomentumTracking>(momentum, variables);
    }
  };

  MomentumTracking(double momentum, Variables& variables)
      : momentum_(momentum),
        tracked_(variables.declare("tracked_momentum")),
        correction_(variables.declare("momentum_correction")),
        update_(variables.declare("update")),
        mixed_update_(variables.declare("mixed_update")) {}

  VariableSet variables() const override { return {tracked_, correction_, update_, mixed_update_}; }
  std::vector<Exchange> exchanges(const StepKind& kind) const override;
  std::optional<Refusal> refused_topology(const topologies::Topology& topology) const override {
    return check_doubly_stochastic(topology);
  }
  std::optional<Refusal> refused_optimizer(const Optimizer& optimizer) const override {
    return check_no_momentum(optimizer);
  }
  void adapt(const RuleStep& step, Outbox& outbox) const override;
  void mixed(const RuleStep& step, std::size_t exchange, Outbox& outbox) const override;

 private:
  void correct(Outbox& outbox) const;

  double momentum_;
  Variable tracked_, correction_;  ///< U, C
  Variable update_;                ///< U − C; temporary
  Variable mixed_update_;          ///< the copy of it that is mixed
};

}  // namespace consim::sim
