// AD-PSGD, asynchronous decentralized SGD. Nodes never wait, so stragglers don't delay the others.
//
//   in each step     x_i, x_j <- (x_i + x_j)/2     with a random neighbor j, unless a reply is due
//                    x_i <- x_i − ηu_i             u_i: the update from a stale gradient, taken at
//                                                  x_i when its computation started
//
// The two updates run concurrently, in any order (sim/algorithms/async_gossip.h). Traffic: one
// model each way per exchange. Only the gradients change Σx, counting messages in flight.
//
//   AsyncGossip run(std::make_unique<AdPsgd>(variables), w, {.steps = 1000});
//
// Source: lian2018asynchronous, which uses locks to make each average atomic.
#pragma once

#include <memory>

#include "base/description/forward.h"
#include "sim/algorithms/rule.h"

namespace consim::sim {

class AdPsgd final : public Rule {
 public:
  struct Config {
    static constexpr bool kFixedExchanges = true;
    bool operator==(const Config&) const = default;
    static description::Part<Config> part();
    std::unique_ptr<const Rule> make(Variables& variables) const {
      return std::make_unique<AdPsgd>(variables);
    }
  };

  explicit AdPsgd(Variables& variables)
      : offered_(variables.declare("offered")), difference_(variables.declare("difference")) {}

  VariableSet variables() const override { return {offered_, difference_}; }
  Mixing mixing() const override { return PairAverages{offered_, difference_}; }
  std::optional<Refusal> refused_topology(const topologies::Topology& topology) const override;
  void adapt(const RuleStep&, Outbox& outbox) const override { outbox.apply(); }

 private:
  Variable offered_, difference_;  ///< see PairAverages
};

}  // namespace consim::sim
