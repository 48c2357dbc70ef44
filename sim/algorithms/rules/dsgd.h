// Decentralized SGD (D-PSGD): each step is a local update and gossip with the neighbors.
//
//   adapt then combine    X <- W (X − ηU)    local step, then gossip
//   combine then adapt    X <- W X − ηU      gossip while the gradient at the old X is being
//                                            computed, then the local step
//   combine then compute  Z = W X,  X <- Z − ηU(Z)    gossip, then the gradient at the mixed point
//
// U holds the optimizer updates that the nodes compute from their gradients; momentum stays local.
// With exact averages instead of W, this is all-reduce SGD: from equal states, and for an update
// that is linear in the gradient, adapt then combine is equivalent to averaging gradients (DDP).
//
//   Gossip run(std::make_unique<Dsgd>(Order::kAdaptThenCombine), w, {.steps = {0, 1000}});
//
// Source: lian2017can, kong2021consensus; for time-varying matrices, koloskova2020unified.
#pragma once

#include <memory>

#include "base/description/forward.h"
#include "sim/algorithms/rule.h"

namespace consim::sim {

class Dsgd final : public Rule {
 public:
  struct Config {
    Order order = Order::kAdaptThenCombine;
    bool operator==(const Config&) const = default;
    static description::Part<Config> part();
    std::unique_ptr<const Rule> make(Variables&) const { return std::make_unique<Dsgd>(order); }
  };

  explicit Dsgd(Order order = Order::kAdaptThenCombine) : order_(order) {}
  std::vector<Exchange> exchanges(const StepKind&) const override { return {{.order = order_}}; }
  void adapt(const RuleStep&, Outbox& outbox) const override { outbox.apply(); }
  bool adapts_by_layer() const override { return true; }

 private:
  Order order_;
};

}  // namespace consim::sim
