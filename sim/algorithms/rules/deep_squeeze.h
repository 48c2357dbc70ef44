// DeepSqueeze: D-SGD with compressed parameters and error feedback.
//
//   V = X̃ + R,   R⁺ = V − Q(V),   X⁺ = X̃ + γ (W − I) Q(V)        X̃ = X − ηU,  R_0 = 0
//
// Q is any compressor (sim/learning/operations/compression.h). State: the compression error R.
// Traffic: Q's output.
//
//   Variables variables;
//   Gossip run(std::make_unique<DeepSqueeze>(DeepSqueeze::Config{}, variables), w, …);
//
// Guarantee: with a doubly stochastic W, the mean of X follows SGD in every step. Unlike in
// CHOCO-SGD, X itself doesn't converge to a fixed point. Source: tang2019deepsqueeze.
#pragma once

#include <memory>

#include "base/description/forward.h"
#include "sim/algorithms/rule.h"

namespace consim::sim {

class DeepSqueeze final : public Rule {
 public:
  struct Config {
    static constexpr bool kFixedExchanges = true;
    Compression compression = {};
    double consensus_step = 0.1;  ///< γ
    bool operator==(const Config&) const = default;
    static description::Part<Config> part();
    std::unique_ptr<const Rule> make(Variables& variables) const {
      return std::make_unique<DeepSqueeze>(*this, variables);
    }
  };

  DeepSqueeze(const Config& config, Variables& variables)
      : gamma_(config.consensus_step),
        error_(variables.declare("compression_error")),
        sent_(variables.declare("sent")),
        mixed_(variables.declare("compressed", config.compression)) {}

  VariableSet variables() const override { return {error_, sent_, mixed_}; }
  std::vector<Exchange> exchanges(const StepKind&) const override { return {{mixed_}}; }
  void adapt(const RuleStep& step, Outbox& outbox) const override;
  void mixed(const RuleStep& step, std::size_t exchange, Outbox& outbox) const override;

 private:
  double gamma_;
  Variable error_;         ///< R
  Variable sent_, mixed_;  ///< Q(V) and WQ(V); temporary
};

}  // namespace consim::sim
