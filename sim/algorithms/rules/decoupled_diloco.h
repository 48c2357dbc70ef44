// Decoupled DiLoCo: an asynchronous Streaming DiLoCo, whose nodes never wait for each other.
//
// Every H local steps, a node contributes the pseudo-gradient of one of P model fragments to the
// next average. The average starts when all nodes have joined, or when a quorum has joined and the
// grace period is over. Each node is weighted by the steps that it has taken since its last
// contribution. When the mean arrives, all nodes apply the outer step of `streaming_diloco`,
// including stragglers and nodes that were offline.
//
//   Variables variables;
//   AsyncGossip run(DecoupledDiLoCo::Config{.quorum = 0.5}.make(variables), w, {.steps = 1000});
//
// The norms and the directions of the pseudo-gradients are averaged separately
// (sim/learning/tasks/radial_mean.h), so that the outer step doesn't shrink as nodes are added.
// This applies to each tensor's part of the fragment, except in embeddings.
//
// Traffic: an all-reduce of 1/P of the model every H steps. If that takes longer than H steps, the
// nodes average less often. The published method aggregates on a server, keeps tensors whole, and
// adapts the grace period automatically. Source: douillard2026decoupled.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/description/forward.h"
#include "base/time.h"
#include "sim/algorithms/rules/streaming_diloco.h"

namespace consim::sim {

class DecoupledDiLoCo final : public Rule {
 public:
  struct Config {
    static constexpr bool kFixedExchanges = true;
    int period = 25;                   ///< H
    double outer_learning_rate = 0.7;  ///< α
    double outer_momentum = 0.9;       ///< μ
    int parts = 4;                     ///< P, the key `fragments`
    double kept = 0.5;                 ///< κ, the key `local_weight`
    double quorum = 0.5;               ///< fraction of the nodes
    base::Duration grace = {};
    bool radial_average = true;
    /// By default, a run names the model's embeddings (run/assembly/outer_layers.h).
    std::optional<std::vector<std::string>> plain_average_for = {};
    bool operator==(const Config&) const = default;
    static description::Part<Config> part();
    std::unique_ptr<const Rule> make(Variables& variables) const {
      return std::make_unique<DecoupledDiLoCo>(*this, variables);
    }
  };

  DecoupledDiLoCo(const Config& config, Variables& variables);

  VariableSet variables() const override { return outer_.variables(); }
  std::uint32_t period() const override { return outer_.period(); }
  Mixing mixing() const override {
    return QuorumMeans{outer_.anchor(), outer_.moved(), static_cast<std::uint32_t>(config_.parts),
                       config_.quorum, config_.grace};
  }
  std::optional<Refusal> refused_topology(const topologies::Topology& topology) const override {
    return check_fixed_w(topology);
  }
  bool needs_new_statistics() const override { return true; }
  void prepare(const RuleStep& step, Outbox& outbox) const override {
    if (step.kind.first) outbox.combine(outer_.anchor(), {own(kModel)});
  }
  void adapt(const RuleStep&, Outbox& outbox) const override { outbox.apply(); }
  void mixed(const RuleStep&, std::size_t part, Outbox& outbox) const override {
    outer_.outer_step({static_cast<std::uint16_t>(part), static_cast<std::uint16_t>(config_.parts)},
                      outbox);
  }

 private:
  Config config_;
  StreamingDiLoCo outer_;
};

}  // namespace consim::sim
