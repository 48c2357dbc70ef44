// Event-triggered gossip: a node sends its parameters only when they have changed enough.
//
//   x̂_i⁺ = x̃_i  where ‖x̃_i − x̂_i‖ > θ, else x̂_i;    X⁺ = X̃ + γ (W − I) X̂⁺      X̃ = X − ηU
//
// θ is either constant or proportional to η. In the second case, the consensus distance shrinks
// with the learning rate, while nodes keep sending at the same rate.
//
// X̂ holds the parameters that each node last sent. This is CHOCO-SGD (`choco`)
// with an all-or-nothing compressor. Requires a fixed W.
//
//   Gossip run(EventTriggered::Config{.threshold = 0.5}.make(variables), w, {.steps = {0, 1000}});
//
// Neighbors wait for a message in every step; it is empty if nothing is sent. Since message sizes
// depend on the parameters, the time simulation has to wait for the training. A timing-only run
// always sends the full model.
//
// Guarantee: with a doubly stochastic W, the mean of X follows SGD in every step.
// Source: singh2020sparq.
#pragma once

#include <memory>

#include "sim/algorithms/rules/choco.h"

namespace consim::sim {

struct EventTriggered {
  struct Config {
    static constexpr bool kFixedExchanges = true;
    double threshold = 0.1;          ///< θ
    double consensus_step = 1;       ///< γ
    bool per_learning_rate = false;  ///< θ is `threshold` times η
    bool operator==(const Config&) const = default;
    static description::Part<Config> part();
    std::unique_ptr<const Rule> make(Variables& variables) const {
      return std::make_unique<Choco>(Choco::Config{Threshold{threshold}, consensus_step}, variables,
                                     per_learning_rate);
    }
  };
};

}  // namespace consim::sim
