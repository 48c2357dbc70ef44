// DeMo, decoupled momentum: nodes send a top-k sparsified momentum, and take sign-descent steps.
//
//   R = βR′ + ηG,   Q = top-k of R in the DCT basis,   R⁺ = R − Q
//   X⁺ = (1 − ηλ) X − η sign(J Q)        λ: weight decay
//
// J averages over all nodes. The first step begins with X <- J X, so all nodes take the same steps
// from the same point. Coefficients that aren't sent stay in R (error feedback). Traffic: Q's
// output, a few percent of the model, to every other node
// (sim/learning/operations/cosine_blocks.h).
//
//   Gossip run(Demo::Config{}.make(variables), complete, {.steps = {0, 1000}});
//
// Requires the complete graph and an optimizer without momentum.
//
// Source: peng2024decoupled. Checked against the authors' code (bloc97/DeMo), which averages each
// DCT coefficient over the nodes that sent it, as `average_over = "senders"` does. The paper and
// the default average over all nodes.
#pragma once

#include <memory>

#include "base/description/forward.h"
#include "sim/algorithms/average_over.h"
#include "sim/algorithms/rule.h"

namespace consim::sim {

class Demo final : public Rule {
 public:
  struct Config {
    static constexpr bool kFixedExchanges = true;
    double decay = 0.999;  ///< β
    CosineTopK compression = {};
    AverageOver average_over = AverageOver::kNodes;
    bool operator==(const Config&) const = default;
    static description::Part<Config> part();
    std::unique_ptr<const Rule> make(Variables& variables) const {
      return std::make_unique<Demo>(*this, variables);
    }
  };

  Demo(const Config& config, Variables& variables)
      : config_(config),
        residual_(variables.declare("residual")),
        sent_(variables.declare("largest_part", config.compression)),
        direction_(variables.declare("direction")) {}

  VariableSet variables() const override { return {residual_, sent_, direction_}; }
  std::vector<Exchange> exchanges(const StepKind& kind) const override;
  /// Requires W = J, since nothing else keeps the nodes' parameters equal.
  std::optional<Refusal> refused_topology(const topologies::Topology& topology) const override {
    return check_uniform_w(topology);
  }
  std::optional<Refusal> refused_optimizer(const Optimizer& optimizer) const override {
    return check_no_momentum(optimizer);
  }
  bool decays_parameters() const override { return true; }
  void adapt(const RuleStep& step, Outbox& outbox) const override;
  Mixing mixing() const override { return mixing_for(config_.average_over); }
  void mix_with_all(const RuleStep& step, std::span<const Received> messages,
                    Outbox& outbox) const override;
  void mixed(const RuleStep& step, std::size_t exchange, Outbox& outbox) const override;

 private:
  Config config_;
  Variable residual_;          ///< R
  Variable sent_, direction_;  ///< Q and the signs; temporary
};

}  // namespace consim::sim
