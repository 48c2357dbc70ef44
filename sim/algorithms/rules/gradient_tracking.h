// Gradient tracking: each node estimates the global mean gradient with a tracker Y, which removes
// the bias caused by non-IID data.
//
//   dsgt                  X⁺ = W X − ηY,      Y⁺ = W Y + G⁺ − G,    Y_0 = G_0
//                         X and Y travel in one message while the gradient is being computed
//   adapt_then_combine    Y = W′ (Y′ + G − G′),  X⁺ = W (X − ηY)
//                         two exchanges per step, one after the other
//
// On a time-varying graph, X⁺ and Y⁺ use the same W, so a step's gradient is added to a tracker
// that was mixed with the previous step's matrix W′ (W_0 in the first step). dsgt then needs two
// messages.
//
// G holds the stochastic gradients including weight decay, and G′ those of the previous step. The
// optimizer receives Y as its gradient. State: Y and G′. Traffic: two variables to each neighbor.
// Guarantee: the mean of Y equals the mean of G in every step, up to rounding. Requires a doubly
// stochastic W.
//
//   Variables variables;
//   Gossip run(std::make_unique<GradientTracking>(GradientTracking::Form::kDsgt, variables), w, …);
//
// Stable on quadratics for c = ηh < (1 + λ_n)²/2 (dsgt), c < min(2, (1 + λ_n)²/(2λ_n²)) (adapt then
// combine). Source: pu2021distributed, xin2021improved.
#pragma once

#include <memory>

#include "base/description/forward.h"
#include "sim/algorithms/rule.h"

namespace consim::sim {

class GradientTracking final : public Rule {
 public:
  enum class Form : std::uint8_t { kDsgt, kAdaptThenCombine };

  struct Config {
    Form form = Form::kDsgt;
    bool operator==(const Config&) const = default;
    static description::Part<Config> part();
    std::unique_ptr<const Rule> make(Variables& variables) const {
      return std::make_unique<GradientTracking>(form, variables);
    }
  };

  GradientTracking(Form form, Variables& variables);

  VariableSet variables() const override { return {tracker_, last_gradient_}; }
  std::vector<Exchange> exchanges(const StepKind& kind) const override;
  /// Requires a doubly stochastic W, since any other changes the mean of the trackers.
  std::optional<Refusal> refused_topology(const topologies::Topology& topology) const override {
    return check_doubly_stochastic(topology);
  }
  void adapt(const RuleStep& step, Outbox& outbox) const override;
  bool adapts_by_layer() const override { return true; }
  void mixed(const RuleStep& step, std::size_t exchange, Outbox& outbox) const override;

 private:
  Form form_;
  Variable tracker_, last_gradient_;
};

}  // namespace consim::sim
