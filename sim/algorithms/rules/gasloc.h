// GASLoC: DiLoCo with gossip instead of the all-reduce.
//
//   V = X − α (X − X_H),   X_H the parameters after H local steps from X
//   X⁺ = WV + μ (V − V′),   V′_0 = X_0
//
// The inner optimizer is usually AdamW, and its state persists across rounds. State: X at the start
// of the round (`anchor`), and V′. Traffic: one variable every H steps.
//
//   Variables variables;
//   Gossip run(std::make_unique<Gasloc>(Gasloc::Config{.period = 50}, variables), w, …);
//
// The mean over the nodes follows DiLoCo with outer learning rate α and outer momentum μ. On
// quadratics, with q = 1 − (1 − ηh)^H, the nodes converge to the fixed point of D-SGD with αq
// instead of ηh. Source: cagnasso2026unifying.
#pragma once

#include <memory>

#include "base/description/forward.h"
#include "sim/algorithms/rule.h"

namespace consim::sim {

class Gasloc final : public Rule {
 public:
  struct Config {
    static constexpr bool kHasRounds = true;
    static constexpr bool kFixedExchanges = true;
    int period = 50;                   ///< H
    double outer_learning_rate = 0.7;  ///< α
    double outer_momentum = 0.9;       ///< μ
    bool operator==(const Config&) const = default;
    static description::Part<Config> part();
    std::unique_ptr<const Rule> make(Variables& variables) const {
      return std::make_unique<Gasloc>(*this, variables);
    }
  };

  Gasloc(const Config& config, Variables& variables)
      : config_(config),
        anchor_(variables.declare("anchor")),
        last_(variables.declare("last")),
        inertia_(variables.declare("inertia")) {}

  VariableSet variables() const override { return {anchor_, last_, inertia_}; }
  std::uint32_t period() const override { return static_cast<std::uint32_t>(config_.period); }
  std::vector<Exchange> exchanges(const StepKind& kind) const override {
    return kind.periodic ? std::vector<Exchange>{{}} : std::vector<Exchange>();
  }
  bool needs_new_statistics() const override { return true; }
  void adapt(const RuleStep& step, Outbox& outbox) const override;
  void mixed(const RuleStep& step, std::size_t exchange, Outbox& outbox) const override;

 private:
  Config config_;
  Variable anchor_, last_;  ///< X, V′
  Variable inertia_;        ///< μ (V − V′), while V is being mixed
};

}  // namespace consim::sim
