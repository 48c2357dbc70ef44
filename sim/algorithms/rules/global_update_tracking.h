// Global update tracking (GUT, QG-GUTm): tracks the mean model update of all nodes to correct for
// non-IID data, with the same traffic as D-SGD.
//
//   Z = WX,   D = G(Z) + (X − Z)/η′
//   Y = D − s [(Z − X′ + β (WX′ − X′))/η′ + D′],   U = βU′ + Y,   X⁺ = X − ηU
//
// ′ marks the previous step; X′_0 = X_0, D′_0 = 0, η′_0 = η_0. The gradient is evaluated at Z,
// after gossip. `scaling` is s and `momentum` is β: GUT has s = 0.9 and β = 0, and QG-GUTm has β =
// 0.9 and s ≈ 0.06. State: X′, WX′, D′ and U. Traffic: one variable. The algorithm has its own
// momentum, so the optimizer must have none. Requires a fixed W. The first step begins with an
// exact average, since all nodes need the same X_0.
//
//   Variables variables;
//   Gossip run(std::make_unique<GlobalUpdateTracking>(config, variables), w, …);
//
// On quadratics, Z converges to the fixed point of D-SGD with c (1 − s)/(1 + sβ) instead of c = ηh.
// Source: aketi2023global, in the form that the authors' code computes.
#pragma once

#include <memory>

#include "base/description/forward.h"
#include "sim/algorithms/rule.h"

namespace consim::sim {

class GlobalUpdateTracking final : public Rule {
 public:
  struct Config {
    std::optional<double> scaling = {};  ///< s; by default 0.9, with momentum 0.06
    double momentum = 0;                 ///< β
    bool operator==(const Config&) const = default;
    static description::Part<Config> part();
    std::unique_ptr<const Rule> make(Variables& variables) const {
      return std::make_unique<GlobalUpdateTracking>(*this, variables);
    }
  };

  GlobalUpdateTracking(const Config& config, Variables& variables)
      : scaling_(config.scaling.value_or(config.momentum == 0 ? 0.9 : 0.06)),
        momentum_(config.momentum),
        now_(variables.declare("unmixed")),
        last_(variables.declare("last")),
        mixed_last_(variables.declare("mixed_last")),
        last_difference_(variables.declare("last_difference")),
        difference_(variables.declare("difference")),
        update_(variables.declare("tracked_update")) {}

  VariableSet variables() const override {
    return {now_, last_, mixed_last_, last_difference_, difference_, update_};
  }
  std::vector<Exchange> exchanges(const StepKind& kind) const override;
  std::optional<Refusal> refused_topology(const topologies::Topology& topology) const override {
    return check_fixed_w(topology);
  }
  std::optional<Refusal> refused_optimizer(const Optimizer& optimizer) const override {
    return check_no_momentum(optimizer);
  }
  void adapt(const RuleStep& step, Outbox& outbox) const override;
  void mixed(const RuleStep& step, std::size_t exchange, Outbox& outbox) const override;

 private:
  double scaling_, momentum_;                     ///< s, β
  Variable now_;                                  ///< X
  Variable last_, mixed_last_, last_difference_;  ///< X′, WX′, D′
  Variable difference_, update_;                  ///< D, U
};

}  // namespace consim::sim
