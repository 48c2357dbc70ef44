// PowerGossip: neighbors exchange low-rank approximations of the difference between their models.
//
//   M_ij = x̃_i − x̃_j for i < j, each tensor as a matrix, x̃ = x − ηu
//   x_i⁺ = x̃_i − Σ_{j>i} w_ij PQᵀ_ij + Σ_{j<i} w_ij PQᵀ_ji
//
// PQᵀ approximates M by one step of power iteration (sim/learning/operations/low_rank.h), which
// updates the left and right factors in alternate steps. Both nodes of an edge know one factor.
// Each multiplies its own x̃ by it and sends the product, one row or column per rank; the
// difference of the two products is the other factor. The simulation passes x̃ itself, which
// gives the same PQᵀ, but charges only for the product. State: the factors of each edge.
//
//   Gossip run(PowerGossip::Config{.rank = 1}.make(variables), w, {.steps = {0, 1000}});
//
// Requires a fixed symmetric W, and at most 16 neighbors per node. Guarantee: the mean of X follows
// SGD. Source: vogels2020practical.
#pragma once

#include <array>
#include <memory>

#include "base/description/forward.h"
#include "sim/algorithms/rule.h"

namespace consim::sim {

class PowerGossip final : public Rule {
 public:
  static constexpr int kMaxNeighbors = 16;

  struct Config {
    static constexpr bool kFixedExchanges = true;
    int rank = 1;
    bool operator==(const Config&) const = default;
    static description::Part<Config> part();
    std::unique_ptr<const Rule> make(Variables& variables) const {
      return std::make_unique<PowerGossip>(*this, variables);
    }
  };

  PowerGossip(const Config& config, Variables& variables);

  VariableSet variables() const override;
  std::vector<Exchange> exchanges(const StepKind& kind) const override { return {{side(kind)}}; }
  std::uint32_t period() const override { return 2; }
  Mixing mixing() const override { return ByEdge{}; }
  std::optional<Refusal> refused_topology(const topologies::Topology& topology) const override;
  void adapt(const RuleStep& step, Outbox& outbox) const override;
  void mix_with(const RuleStep& step, const Received& received, Outbox& outbox) const override;
  void mixed(const RuleStep& step, std::size_t exchange, Outbox& outbox) const override;

 private:
  Variable side(const StepKind& kind) const { return kind.periodic ? left_ : right_; }

  Variable right_, left_;                        ///< x̃, then M; temporary
  Variable change_;                              ///< the update of x; temporary
  std::array<Variable, kMaxNeighbors> factors_;  ///< indexed by Received::place
};

}  // namespace consim::sim
