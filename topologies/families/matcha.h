// MATCHA: each round activates a random subset of a graph's matchings, within a communication
// budget.
//
// The graph's edges are decomposed into M matchings. In each round, matching j is active with
// probability p_j, independently of the others:
//
//   W_k = I − α Σ_j B_j(k) L_j,   B_j(k) 0 or 1, L_j the Laplacian of matching j.
//
// The p_j maximize the algebraic connectivity λ₂(L̄), L̄ = Σ p_j L_j, subject to
// Σ p_j <= budget · M, so edges that are critical for connectivity are used more often.
// α minimizes the mean-square contraction ρ in E‖WX − X̄‖² <= ρ ‖X − X̄‖², which is tight for
// some X. Since L_j² = 2 L_j,
//
//   ρ = ‖E WᵀW − J‖₂ = ‖(I − α L̄)² + 2α² Σ p_j (1 − p_j) L_j − J‖₂.
//
// With budget 1, W is static and equals the best_constant mixing matrix. As with that rule,
// self-weights may be negative. Source: wang2019matcha.
//
//   TopologySpec spec = parse_topology_spec("matcha:graph=torus:n=16,budget=0.5");
//   MixingMatrix tenth = mixing_matrix(spec, 10);
//
// In this form, the value of `graph` extends up to `budget`, and may contain commas.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "topologies/families/family.h"
#include "topologies/graph.h"
#include "topologies/mixing_matrix.h"

namespace consim::topologies {

/// Size limits of MATCHA's base graph. Planning takes up to 3 s at this size.
inline constexpr int kMaxMatchaNodes = 256;
inline constexpr int kMaxMatchaEdges = 4000;

/// Decomposes an undirected graph into at most (maximum degree + 1) matchings. Returns the smaller
/// of two edge colorings: the greedy one, which needs only as many colors as the degree on even
/// rings, tori and hypercubes, and that of Misra and Gries. The result is deterministic. Source:
/// misra1992constructive.
std::vector<std::vector<Edge>> matchings(const Graph& graph);

struct MatchaPlan {
  int nodes = 1;
  std::vector<std::vector<Edge>> matchings;
  std::vector<double> probabilities;  ///< p_j
  double connectivity = 0;            ///< λ₂(L̄)
  double connectivity_bound = 0;      ///< upper bound on λ₂(L̄) within the budget
  double alpha = 0;
  double rho = 0;
  bool operator==(const MatchaPlan&) const = default;
};

/// Optimizes the activation probabilities and α. Uses cutting planes: each unit vector v orthogonal
/// to 1 gives the cut λ₂(L̄) <= Σ p_j vᵀL_j v. A linear program over all cuts so far proposes the
/// next p, and its dual variables certify the bound. Stops within 1e-4 of the bound or after 100
/// iterations, which on dense random graphs gets within 1e-2. Requires a connected undirected graph
/// and 0 < budget <= 1. O(n³) per iteration. Source: benameur2007acceleration.
MatchaPlan plan_matcha(const Graph& graph, double budget);

struct Matcha {
  std::string graph;  ///< spec of the base graph, such as "torus:nodes=16"
  double budget = 1;  ///< expected fraction of active matchings
  GraphSeed seed = {};
  std::shared_ptr<const MatchaPlan> plan = {};  ///< computed when the spec is parsed
  bool operator==(const Matcha& other) const;

  static description::Part<Matcha> part();
  FamilyFacts facts() const;
};

/// Requires a plan, 0 <= round < 2^32. O(n + E).
MixingMatrix native_weights(const Matcha& matcha, std::int64_t round);

}  // namespace consim::topologies
