// Federated averaging (FedAvg): clients take `period` local steps from the global model x, which
// then becomes the mean of their models.
//
//   x_i <- x_i − ηu_i                   in every step
//   X <- J X                            in every period-th step, and before the first one
//
// With cluster.clients (models/clients.h), there are more clients than nodes, and each round
// samples its participants. Clients have equal weights, as appropriate for shards of equal size.
// Traffic: an all-reduce per round, and one model to each newly sampled client. FedAvg equals
// `diloco` with an outer learning rate of 1 and no outer momentum.
//
//   Gossip run(std::make_unique<FedAvg>(20), w, {.steps = {0, 1000}});
//
// Source: mcmahan2017communication.
#pragma once

#include <memory>

#include "base/description/forward.h"
#include "sim/algorithms/rule.h"

namespace consim::sim {

class FedAvg final : public Rule {
 public:
  struct Config {
    static constexpr bool kFixedExchanges = true;
    static constexpr bool kHasQuorum = true;
    int period = 20;
    bool operator==(const Config&) const = default;
    static description::Part<Config> part();
    std::unique_ptr<const Rule> make(Variables&) const {
      return std::make_unique<FedAvg>(static_cast<std::uint32_t>(period));
    }
  };

  /// Requires period >= 1.
  explicit FedAvg(std::uint32_t period) : period_(period) {}
  std::uint32_t period() const override { return period_; }
  std::vector<Exchange> exchanges(const StepKind& kind) const override;
  void adapt(const RuleStep&, Outbox& outbox) const override { outbox.apply(); }

 private:
  std::uint32_t period_;
};

}  // namespace consim::sim
