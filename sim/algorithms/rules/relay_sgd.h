// RelaySGD: each node averages the models of all nodes, relayed over a tree. A model from d hops
// away is d − 1 steps stale.
//
//   x_i⁺ = mean over j of x̃_j from max(dist_ij − 1, 0) steps ago        x̃ = x − ηu
//
// In the first steps, the models of distant nodes haven't arrived, and the node's initial model
// stands in for each, as in the authors' experiments ("world_size" in their code). With
// `normalization = "received"`, the mean is over those that have arrived ("counts").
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
  enum class Normalization : std::uint8_t { kReceived, kNodes };

  struct Config {
    static constexpr bool kFixedExchanges = true;
    Normalization normalization = Normalization::kNodes;
    bool operator==(const Config&) const = default;
    static description::Part<Config> part();
    std::unique_ptr<const Rule> make(Variables& variables) const {
      return std::make_unique<RelaySgd>(variables, normalization);
    }
  };

  explicit RelaySgd(Variables& variables, Normalization normalization = Normalization::kNodes)
      : sum_(variables.declare("relayed_sum")) {
    if (normalization == Normalization::kNodes) initial_ = variables.declare("initial_model");
  }

  VariableSet variables() const override { return {sum_, initial_.value_or(sum_)}; }
  std::vector<Exchange> exchanges(const StepKind&) const override { return {{sum_}}; }
  Mixing mixing() const override { return RelaySums{sum_, initial_}; }
  std::optional<Refusal> refused_topology(const topologies::Topology& topology) const override;
  void prepare(const RuleStep& step, Outbox& outbox) const override {
    if (initial_ && step.kind.first) outbox.combine(*initial_, {own(kModel)});
  }
  void adapt(const RuleStep&, Outbox& outbox) const override { outbox.apply(); }

 private:
  Variable sum_;
  std::optional<Variable> initial_;
};

}  // namespace consim::sim
