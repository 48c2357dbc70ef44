// D²: D-SGD with a per-node correction C that removes the bias caused by non-IID data.
//
//   X̃ = X − ηU,   X⁺ = W (X̃ + C),   C⁺ = X⁺ − X̃,   C_0 = 0
//
// State: C. Traffic: one variable. Unlike the published form W (2X − X′ − η (G − G′)), this one
// stays exact when the learning rate changes. Guarantee: the mean of X follows SGD in every step.
//
//   Variables variables;
//   Gossip run(std::make_unique<D2>(variables), w, {.steps = {0, 1000}});
//
// Requires a fixed symmetric W with λ_n >= −1/3. The matrix (I + W)/2 of exact diffusion qualifies.
// Source: tang2018d2, yuan2019exact.
#pragma once

#include <memory>

#include "base/description/forward.h"
#include "sim/algorithms/rule.h"

namespace consim::sim {

class D2 final : public Rule {
 public:
  struct Config {
    bool operator==(const Config&) const = default;
    static description::Part<Config> part();
    std::unique_ptr<const Rule> make(Variables& variables) const {
      return std::make_unique<D2>(variables);
    }
  };

  explicit D2(Variables& variables) : correction_(variables.declare("correction")) {}

  VariableSet variables() const override { return correction_; }
  std::optional<Refusal> refused_topology(const topologies::Topology& topology) const override;
  void adapt(const RuleStep& step, Outbox& outbox) const override;
  bool adapts_by_layer() const override { return true; }
  void mixed(const RuleStep& step, std::size_t exchange, Outbox& outbox) const override;

 private:
  Variable correction_;
};

}  // namespace consim::sim
