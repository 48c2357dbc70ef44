// Gossip learning: models take random walks over the graph, and are merged and trained at each
// node.
//
//   in each step     (x_i, a_i) is sent to a random neighbor j, which mixes it at once:
//                    x_j <- (a_j x_j + a_i x_i) / (a_j + a_i),   a_j <- max(a_j, a_i)
//                    x_i <- x_i − ηu_i,   a_i <- a_i + 1
//
// The age a counts the local steps that a model has been trained for. Nodes never wait
// (sim/algorithms/async_gossip.h). Traffic: one model and one scalar per step.
//
//   AsyncGossip run(std::make_unique<GossipLearning>(), w, {.steps = 1000});
//
// Source: ormandi2013gossip; for the ages, hegedus2021decentralized. In these papers, a step starts
// when a model arrives, whereas in consim nodes compute continuously.
#pragma once

#include <memory>

#include "base/description/forward.h"
#include "sim/algorithms/rule.h"

namespace consim::sim {

class GossipLearning final : public Rule {
 public:
  struct Config {
    static constexpr bool kFixedExchanges = true;
    bool operator==(const Config&) const = default;
    static description::Part<Config> part();
    std::unique_ptr<const Rule> make(Variables&) const {
      return std::make_unique<GossipLearning>();
    }
  };

  Mixing mixing() const override { return AgedModels{}; }
  std::optional<Refusal> refused_topology(const topologies::Topology& topology) const override;
  void adapt(const RuleStep&, Outbox& outbox) const override { outbox.apply(); }
};

}  // namespace consim::sim
