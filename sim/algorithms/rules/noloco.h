// NoLoCo: DiLoCo without an all-reduce. In an outer step, a node averages only with its neighbors.
//
//   V⁺ = μV + W (X − X_H) + (γ/α) (I − W) X,   X⁺ = X − αV⁺      X_H: after H local steps from X
//
// The published method pairs nodes at random: `topology.family = "random_matching"`. The inner
// optimizer is usually AdamW, and its state persists across rounds. State: X at the start of the
// round (`anchor`), and V. Traffic: two variables every H steps.
//
//   Variables variables;
//   Gossip run(NoLoCo::Config{.period = 50}.make(variables), w, {.steps = {0, 1000}});
//
// The mean over the nodes follows DiLoCo with heavy-ball outer momentum. So do two nodes
// that start from the same X. Source: kolehmainen2025noloco.
#pragma once

#include <memory>

#include "base/description/forward.h"
#include "sim/algorithms/rule.h"

namespace consim::sim {

class NoLoCo final : public Rule {
 public:
  struct Config {
    static constexpr bool kHasRounds = true;
    static constexpr bool kFixedExchanges = true;
    int period = 50;                   ///< H
    double outer_learning_rate = 0.7;  ///< α
    double outer_momentum = 0.5;       ///< μ
    double consensus_step = 0.7;       ///< γ
    bool operator==(const Config&) const = default;
    static description::Part<Config> part();
    std::unique_ptr<const Rule> make(Variables& variables) const {
      return std::make_unique<NoLoCo>(*this, variables);
    }
  };

  NoLoCo(const Config& config, Variables& variables)
      : config_(config),
        anchor_(variables.declare("anchor")),
        momentum_(variables.declare("outer_momentum")),
        shared_(variables.declare("shared_anchor")) {}

  VariableSet variables() const override { return {anchor_, momentum_, shared_}; }
  std::uint32_t period() const override { return static_cast<std::uint32_t>(config_.period); }
  std::vector<Exchange> exchanges(const StepKind& kind) const override {
    return kind.periodic ? std::vector<Exchange>{{.variables = {kModel, shared_}}}
                         : std::vector<Exchange>();
  }
  bool needs_new_statistics() const override { return true; }
  void adapt(const RuleStep& step, Outbox& outbox) const override;
  void mixed(const RuleStep& step, std::size_t exchange, Outbox& outbox) const override;

 private:
  Config config_;
  Variable anchor_, momentum_;  ///< X, V
  Variable shared_;             ///< X, while it is being mixed
};

}  // namespace consim::sim
