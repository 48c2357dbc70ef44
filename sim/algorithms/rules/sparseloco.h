// SparseLoCo: DiLoCo with top-k sparsified, 2-bit quantized pseudo-gradients.
//
//   R = βR′ + X − X_H,   Q = R, compressed,   R⁺ = R − Q      X_H: after H local steps from X
//   X⁺ = X − α Q̄
//
// Q̄ averages each entry over the nodes that sent it, or with `average_over = "nodes"` over all,
// which takes up to n times smaller steps. The first step begins with an exact average, so all
// nodes start from the same X. Values that aren't sent stay in R; this error feedback replaces the
// outer momentum. The inner optimizer is usually AdamW, and its state persists across rounds.
// Traffic: Q to every other node every H steps. The default compressor is `chunked_top_k`
// (sim/learning/operations/compression.h).
//
//   Variables variables;
//   Gossip run(SparseLoCo::Config{.period = 50}.make(variables), complete, {.steps = {0, 1000}});
//
// Requires the complete graph. Without compression, it is DiLoCo without outer momentum.
//
// Source: sarfi2025sparseloco. Checked against a copy of the authors' code (tplr/sparseloco.py).
#pragma once

#include <memory>

#include "base/description/forward.h"
#include "sim/algorithms/average_over.h"
#include "sim/algorithms/rule.h"

namespace consim::sim {

class SparseLoCo final : public Rule {
 public:
  struct Config {
    static constexpr bool kHasRounds = true;
    static constexpr bool kFixedExchanges = true;
    int period = 50;                 ///< H
    double outer_learning_rate = 1;  ///< α
    double decay = 0.95;             ///< β
    Compression compression = ChunkedTopK();
    AverageOver average_over = AverageOver::kSenders;
    bool operator==(const Config&) const = default;
    static description::Part<Config> part();
    std::unique_ptr<const Rule> make(Variables& variables) const {
      return std::make_unique<SparseLoCo>(*this, variables);
    }
  };

  SparseLoCo(const Config& config, Variables& variables)
      : config_(config),
        anchor_(variables.declare("anchor")),
        residual_(variables.declare("residual")),
        sent_(variables.declare("largest_part", config.compression)) {}

  VariableSet variables() const override { return {anchor_, residual_, sent_}; }
  std::uint32_t period() const override { return static_cast<std::uint32_t>(config_.period); }
  std::vector<Exchange> exchanges(const StepKind& kind) const override;
  /// Requires W = J, since nothing else keeps the nodes' parameters equal.
  std::optional<Refusal> refused_topology(const topologies::Topology& topology) const override {
    return check_uniform_w(topology);
  }
  bool needs_new_statistics() const override { return true; }
  void adapt(const RuleStep& step, Outbox& outbox) const override;
  Mixing mixing() const override { return mixing_for(config_.average_over); }
  void mix_with_all(const RuleStep& step, std::span<const Received> messages,
                    Outbox& outbox) const override;
  void mixed(const RuleStep& step, std::size_t exchange, Outbox& outbox) const override;

 private:
  Config config_;
  Variable anchor_, residual_;  ///< X, R
  Variable sent_;               ///< Q; temporary
};

}  // namespace consim::sim
