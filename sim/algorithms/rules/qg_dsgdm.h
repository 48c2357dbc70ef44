// D-SGD with quasi-global momentum. The momentum accumulates a node's parameter change after
// mixing, instead of its local gradients, and thus approximates the momentum of the averaged model.
//
//   U = βM + G,   X⁺ = W (X − ηU),   M⁺ = βM + (1 − β) (X − X⁺)/η,   M_0 = 0
//
// With `nesterov`, the step is along G + βU. State: M. Traffic: one variable. The algorithm has its
// own momentum, so the optimizer must have none. In steps with η = 0, M only decays.
//
//   Variables variables;
//   Gossip run(std::make_unique<QgDsgdm>(QgDsgdm::Config{.momentum = 0.9}, variables), w, …);
//
// On quadratics, the nodes converge to the fixed point of D-SGD without momentum, with c = ηh
// (Nesterov: (1 + β) c) instead of c/(1 − β). Negative eigenvalues of W don't limit c as they do
// with local momentum. Source: lin2021quasi.
#pragma once

#include <memory>

#include "base/description/forward.h"
#include "sim/algorithms/rule.h"

namespace consim::sim {

class QgDsgdm final : public Rule {
 public:
  struct Config {
    double momentum = 0.9;  ///< β
    bool nesterov = false;
    bool operator==(const Config&) const = default;
    static description::Part<Config> part();
    std::unique_ptr<const Rule> make(Variables& variables) const {
      return std::make_unique<QgDsgdm>(*this, variables);
    }
  };

  QgDsgdm(const Config& config, Variables& variables)
      : config_(config),
        momentum_(variables.declare("quasi_global_momentum")),
        update_(variables.declare("update")),
        last_(variables.declare("last")) {}

  VariableSet variables() const override { return {momentum_, update_, last_}; }
  std::optional<Refusal> refused_optimizer(const Optimizer& optimizer) const override {
    return check_no_momentum(optimizer);
  }
  void adapt(const RuleStep& step, Outbox& outbox) const override;
  bool adapts_by_layer() const override { return true; }
  void mixed(const RuleStep& step, std::size_t exchange, Outbox& outbox) const override;

 private:
  Config config_;
  Variable momentum_;
  Variable update_, last_;  ///< U and X; temporary
};

}  // namespace consim::sim
