// RelaySGD: each node averages the models of all nodes, relayed over a tree. A model from d hops
// away is d − 1 steps stale.
//
//   x_i⁺ = mean over j of x̃_j from max(dist_ij − 1, 0) steps ago        x̃ = x − ηu
//
// Neighbors relay partial sums (sim/algorithms/mixing_rounds.h). State: the last message from each
// neighbor, of the model's size. Traffic: one variable and one scalar. Requires a tree, such as a
// path, a star or a binary tree. The mixing weights are ignored.
//
//   Variables variables;
//   Gossip run(std::make_unique<RelaySgd>(variables), w, {.steps = {0, 1000}});
//
// Guarantee: on quadratics, all nodes reach the minimum however heterogeneous their data are, also
// with momentum. Source: vogels2021relaysum.
#pragma once

#include <memory>

#include "base/description/forward.h"
#include "sim/algorithms/rule.h"

namespace consim::sim {

class RelaySgd final : public Rule {
 public:
  struct Config {
    static constexpr bool kFixedExchanges = true;
    bool operator==(const Config&) const = default;
    static description::Part<Config> part();
    std::unique_ptr<const Rule> make(Variables& variables) const {
      return std::make_unique<RelaySgd>(variables);
    }
  };

  explicit RelaySgd(Variables& variables) : sum_(variables.declare("relayed_sum")) {}

  VariableSet variables() const override { return sum_; }
  std::vector<Exchange> exchanges(const StepKind&) const override { return {{sum_}}; }
  Mixing mixing() const override { return RelaySums{sum_}; }
  std::optional<Refusal> refused_topology(const topologies::Topology& topology) const override;
  void adapt(const RuleStep&, Outbox& outbox) const override { outbox.apply(); }

 private:
  Variable sum_;
};

}  // namespace consim::sim
