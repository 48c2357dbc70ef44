// Stochastic gradient push: D-SGD with push-sum, for directed, irregular and time-varying graphs.
//
//   X⁺ = P (X − ηU(Z)),   w⁺ = Pw,   Z = X/w,   w_0 = 1
//
// P is column-stochastic: each node splits its mass among its receivers and itself
// (`mixing = "column_stochastic"`). consim stores and evaluates the debiased parameters Z. Traffic:
// one variable and one scalar, the weight. Overlap SGP, X⁺ = PX − ηU(Z), sends while the gradient
// is computed; it is the order combine then adapt.
//
//   Gossip run(Sgp::Config{}.make(variables), p, {.steps = {0, 1000}});
//
// Guarantee: Σ w_i z_i changes only by −ηΣu_i. With a doubly stochastic P, it is D-SGD. A change
// of the algorithm or topology resets w to 1. Source: assran2019stochastic, kempe2003gossip.
#pragma once

#include <memory>

#include "base/description/forward.h"
#include "sim/algorithms/rule.h"

namespace consim::sim {

class Sgp final : public Rule {
 public:
  struct Config {
    Order order = Order::kAdaptThenCombine;
    bool operator==(const Config&) const = default;
    static description::Part<Config> part();
    std::unique_ptr<const Rule> make(Variables& variables) const {
      return std::make_unique<Sgp>(order, variables);
    }
  };

  Sgp(Order order, Variables& variables) : order_(order), last_(variables.declare("last")) {}

  VariableSet variables() const override { return last_; }
  std::vector<Exchange> exchanges(const StepKind&) const override { return {{.order = order_}}; }
  Mixing mixing() const override { return PushSum{}; }
  std::optional<Refusal> refused_topology(const topologies::Topology& topology) const override;
  void adapt(const RuleStep& step, Outbox& outbox) const override;
  bool adapts_by_layer() const override { return true; }

 private:
  Order order_;
  Variable last_;  ///< z before a local step
};

}  // namespace consim::sim
