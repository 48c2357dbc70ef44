// D-SGD with robust aggregation, which tolerates a few Byzantine neighbors.
//
//   x_i⁺ = A(x̃_i, x̃_j of the neighbors)        x̃ = x − ηu
//
// A is an aggregator (sim/learning/operations/aggregation.h): the trimmed mean, the median, or W's
// weighted average with clipped differences.
//
//   Gossip run(std::make_unique<RobustDsgd>(Median{}), w, {.steps = {0, 1000}});
//
// Unlike W, the trimmed mean and the median don't preserve the mean of the nodes on non-IID data.
// Source: he2022byzantine.
#pragma once

#include <memory>

#include "base/description/forward.h"
#include "sim/algorithms/rule.h"

namespace consim::sim {

class RobustDsgd final : public Rule {
 public:
  struct Config {
    static constexpr bool kFixedExchanges = true;
    Aggregation aggregation = {};
    bool operator==(const Config&) const = default;
    static description::Part<Config> part();
    std::unique_ptr<const Rule> make(Variables&) const {
      return std::make_unique<RobustDsgd>(aggregation);
    }
  };

  explicit RobustDsgd(const Aggregation& aggregation) : aggregation_(aggregation) {}

  Mixing mixing() const override { return aggregation_; }
  void adapt(const RuleStep&, Outbox& outbox) const override { outbox.apply(); }
  bool adapts_by_layer() const override { return true; }

 private:
  Aggregation aggregation_;
};

}  // namespace consim::sim
