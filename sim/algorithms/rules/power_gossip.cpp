#include "sim/algorithms/rules/power_gossip.h"

#include <fmt/format.h>

#include "base/description/tagged.h"
#include "topologies/spec.h"

namespace consim::sim {

description::Part<PowerGossip::Config> PowerGossip::Config::part() {
  using namespace description;
  return {"power_gossip",
          "PowerGossip: D-SGD with low-rank approximations of the differences between neighbors; "
          "needs a "
          "fixed symmetric W",
          Fields<Config>().add(
              &Config::rank, integer<int>(1, 1000),
              {.name = "rank", .doc = "rank of the approximation of each weight matrix"})};
}

PowerGossip::PowerGossip(const Config& config, Variables& variables)
    : right_(variables.declare("right_product", LowRank{config.rank, Side::kRight})),
      left_(variables.declare("left_product", LowRank{config.rank, Side::kLeft})),
      change_(variables.declare("change")) {
  for (std::size_t k = 0; k < factors_.size(); ++k)
    factors_[k] = variables.declare_private(fmt::format("factors {}", k));
}

VariableSet PowerGossip::variables() const {
  VariableSet all = {right_, left_, change_};
  for (const Variable factors : factors_) all = all | factors;
  return all;
}

std::optional<Refusal> PowerGossip::refused_topology(const topologies::Topology& topology) const {
  if (const auto changing = check_fixed_w(topology)) return changing;
  const topologies::MixingMatrix& w = topology.mixing.at(0);
  if (!topologies::check_mixing(w).symmetric())
    return Refusal{"a W that isn't symmetric", "mixing = \"metropolis\""};
  for (int node = 0; node < w.nodes(); ++node)
    if (std::ssize(w.row(node)) > kMaxNeighbors + 1)
      return Refusal{fmt::format("nodes that have more than {} neighbors", kMaxNeighbors),
                     "a graph with fewer links"};
  return {};
}

// Factors from an earlier phase belong to the edges of that phase's graph.
void PowerGossip::adapt(const RuleStep& step, Outbox& outbox) const {
  if (step.kind.first)
    for (const Variable factors : factors_) outbox.zero(factors);
  outbox.apply();
  outbox.combine(side(step.kind), {own(kModel)});
}

// Both nodes of an edge compute bitwise the same M, and thus the same PQᵀ.
void PowerGossip::mix_with(const RuleStep& step, const Received& received, Outbox& outbox) const {
  const Variable difference = side(step.kind);
  const double sign = received.node < received.from ? 1 : -1;
  outbox.combine(difference, {own(kModel, sign), {received.version, -sign, difference}});
  outbox.compress(difference, factors_[received.place]);
  outbox.combine(change_, {own(change_), own(difference, -sign * received.weight)});
}

void PowerGossip::mixed(const RuleStep& step, std::size_t, Outbox& outbox) const {
  outbox.combine(kModel, {own(kModel), own(change_)});
  outbox.zero(change_);
  outbox.zero(side(step.kind));
}

}  // namespace consim::sim
