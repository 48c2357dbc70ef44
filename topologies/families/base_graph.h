// The Base-(k+1) graph: a sequence with at most k messages per node and round that reaches the
// exact average after one period, for any number of nodes.
//
// Each round is symmetric and doubly stochastic, and consists of cliques and stars. The period is
// at most 2 log_{k+1}(n) + 2. With b = k + 1, the construction has three levels:
//
//   hyper(V)   for |V| = Π q_m with q_m <= b. Round m averages the nodes whose indices differ only
//              in mixed-radix digit m.
//   simple(V)  hyper if |V| has no prime factor above b. Otherwise write |V| = Σ_l a_l b^{p_l}, and
//              split V into groups V_l of a_l blocks of b^{p_l} nodes. Run hyper within each V_l.
//              Then, in round j, each node of the later groups mixes with one node of every block
//              of V_j, while the earlier groups average within their blocks.
//   base       write n = p r, where p has no prime factor above b. Run simple(r) in p groups in
//              parallel, then hyper(p) across the groups. Use simple(n) if that is shorter.
//
// The family has native weights. Source: takezawa2023beyond.
//
//   std::vector<MixingMatrix> rounds = native_rounds(BaseGraph{.nodes = 5, .degree = 1});
#pragma once

#include <vector>

#include "topologies/families/family.h"
#include "topologies/graph.h"
#include "topologies/mixing_matrix.h"

namespace consim::topologies {

struct BaseGraph {
  int nodes = 1;
  int degree = 1;  ///< k
  bool operator==(const BaseGraph&) const = default;

  static description::Part<BaseGraph> part();
  FamilyFacts facts() const;
};

/// Returns the matrices of one period. Requires nodes >= 1, degree >= 1. O(n k period).
std::vector<MixingMatrix> native_rounds(const BaseGraph& graph);

}  // namespace consim::topologies
