// CHOCO-SGD: compressed gossip. Nodes send compressed updates to public estimates of their models.
//
//   X̂⁺ = X̂ + Q(X̃ − X̂),   X⁺ = X̃ + γ (W − I) X̂⁺        X̃ = X − ηU,  X̂_0 = 0
//
// Q is any compressor (sim/learning/operations/compression.h). State: X̂ and WX̂. Traffic: Q's
// output. Requires a fixed W.
//
//   Variables variables;
//   Gossip run(std::make_unique<Choco>(Choco::Config{.consensus_step = 0.1}, variables), w, …);
//
// Guarantee: with a doubly stochastic W, the mean of X follows SGD in every step. On quadratics,
// the nodes converge to the fixed point of D-SGD with I + γ(W − I), for any Q. Stronger compression
// needs a smaller γ; the known bounds on γ are far below the values that work in practice. Source:
// koloskova2019decentralized.
#pragma once

#include <memory>

#include "base/description/forward.h"
#include "sim/algorithms/rule.h"

namespace consim::sim {

class Choco final : public Rule {
 public:
  struct Config {
    static constexpr bool kFixedExchanges = true;
    Compression compression = {};
    double consensus_step = 0.1;  ///< γ
    bool operator==(const Config&) const = default;
    static description::Part<Config> part();
    std::unique_ptr<const Rule> make(Variables& variables) const {
      return std::make_unique<Choco>(*this, variables);
    }
  };

  /// With `per_learning_rate`, the differences are divided by η before they are compressed.
  Choco(const Config& config, Variables& variables, bool per_learning_rate = false)
      : gamma_(config.consensus_step),
        per_rate_(per_learning_rate),
        estimate_(variables.declare("estimate")),
        mixed_estimate_(variables.declare("mixed_estimate")),
        change_(variables.declare("change", config.compression)) {}

  VariableSet variables() const override { return {estimate_, mixed_estimate_, change_}; }
  std::vector<Exchange> exchanges(const StepKind&) const override { return {{change_}}; }
  std::optional<Refusal> refused_topology(const topologies::Topology& topology) const override {
    return check_fixed_w(topology);
  }
  void adapt(const RuleStep& step, Outbox& outbox) const override;
  void mixed(const RuleStep& step, std::size_t exchange, Outbox& outbox) const override;

 private:
  double gamma_;
  bool per_rate_;
  Variable estimate_, mixed_estimate_;  ///< X̂, WX̂
  Variable change_;                     ///< Q(X̃ − X̂); temporary
};

}  // namespace consim::sim
