// SWIFT: nodes never wait; each mixes with the latest models that it has received.
//
//   in each step     x_i is sent to all neighbors, and the gradient at x_i is computed
//                    x_i <- Σ_j w_ij x̂_j − ηu_i    x̂_j: the latest x_j that has arrived
//                    x_i <- x_i − ηu_i             in steps that aren't periodic
//
// Traffic: one model to each neighbor per step. If the network can't keep up, the models become
// stale and training suffers (sim/algorithms/async_gossip.h).
//
//   AsyncGossip run(std::make_unique<Swift>(), w, {.steps = 1000});
//
// With period = 1, it has the fixed point of combine-then-adapt D-SGD, regardless of the nodes'
// speeds. On quadratics with minima B, that is X = WX − c(X − B), with c = ηh. A longer period
// biases it toward the data of fast nodes, which take more local steps. Source: bornstein2023swift.
#pragma once

#include <cstdint>
#include <memory>

#include "base/description/forward.h"
#include "sim/algorithms/rule.h"

namespace consim::sim {

class Swift final : public Rule {
 public:
  struct Config {
    static constexpr bool kFixedExchanges = true;
    std::uint32_t period = 1;
    bool operator==(const Config&) const = default;
    static description::Part<Config> part();
    std::unique_ptr<const Rule> make(Variables&) const { return std::make_unique<Swift>(period); }
  };

  /// Each node mixes once every `period` of its own steps.
  explicit Swift(std::uint32_t period = 1) : period_(period) {}

  std::uint32_t period() const override { return period_; }
  Mixing mixing() const override { return LatestModels{}; }
  std::optional<Refusal> refused_topology(const topologies::Topology& topology) const override;
  void adapt(const RuleStep&, Outbox& outbox) const override { outbox.apply(); }

 private:
  std::uint32_t period_;
};

}  // namespace consim::sim
