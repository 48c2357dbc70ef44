// Mixing rules assign the gossip weight w_ij that node i gives to the parameters of its neighbor j.
// d_i is the in-degree of node i. The self-weight w_ii is chosen so that the row sums to 1.
//
//   uniform            w_ij = 1 / (1 + d_i)             row-stochastic only, unless the graph is
//                                                       regular
//   metropolis         w_ij = 1 / (1 + max(d_i, d_j))   symmetric, doubly stochastic (the default)
//   max_degree         w_ij = 1 / (1 + max_k d_k)       symmetric, doubly stochastic
//   best_constant      w_ij = 2 / (λ₁(L) + λ_{n−1}(L))  symmetric; self-weights may be negative
//   fastest            minimizes β over all symmetric W >= 0 on the graph; up to 500 nodes
//   column_stochastic  w_ij = 1 / (1 + d_j^out)         columns sum to 1, as push-sum requires;
//                                                       self-weight 1 / (1 + d_i^out)
//   native             the weights that the graph family defines (some sequences and expanders),
//                      or the edge weights in a graph file
//   file               a matrix from a CSV or .npy file
//
// Each rule X has a lazy version `lazy_X`, (I + W_X) / 2, whose eigenvalues are all >= 0 if W is
// symmetric. `lazy` is short for lazy_metropolis.
//
// Some papers omit the "1 +" (boyd2004fastest uses 1 / max(d_i, d_j)) and therefore report
// different values. On regular graphs, uniform, metropolis and max_degree give the same matrix.
//
// Source: xiao2005scheme (metropolis, max_degree), kong2021consensus (uniform), kempe2003gossip
// (column_stochastic), boyd2004fastest (best_constant, fastest; see optimal_weights.h).
//
//   MixingMatrix w = mix(graph, MixingRule::kMetropolis);
//   MixingCheck check = check_mixing(w);      // check.doubly_stochastic()
//   Mixing slow = *parse_mixing("lazy_uniform");
//
// Guarantees for uniform, metropolis and max_degree: all weights are >= 0 and self-weights are > 0,
// so -1 is not an eigenvalue. Each row sums to 1, up to one rounding of its terms.
//
// Complexity: mix O(n + E), check_mixing O(n + E log degree).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "topologies/graph.h"
#include "topologies/mixing_matrix.h"

namespace consim::topologies {

enum class MixingRule : std::uint8_t {
  kUniform,
  kMetropolis,
  kMaxDegree,
  kBestConstant,
  kFastest,
  kColumnStochastic,
  kNative,
  kFile,
};

/// A mixing rule as specified in a scenario or with --mixing.
struct Mixing {
  MixingRule rule = MixingRule::kMetropolis;
  bool lazy = false;
  std::string file = {};  ///< path of the matrix, for kFile
  bool operator==(const Mixing&) const = default;
};

struct MixingRuleInfo {
  MixingRule rule = MixingRule::kMetropolis;
  std::string_view name;
  std::string_view description;
  bool needs_undirected = false;  ///< symmetric by definition
};

/// Returns all named rules, for listings and error messages. kFile isn't included.
std::span<const MixingRuleInfo> mixing_rules();
const MixingRuleInfo& info(MixingRule rule);
std::string_view to_string(MixingRule rule);
/// Returns a name such as `metropolis` or `lazy_metropolis`, or the path of the file.
std::string to_string(const Mixing& mixing);
/// Parses a rule name with an optional `lazy_` prefix. Text that contains '.' or '/' is a file
/// path. Returns nullopt for anything else.
std::optional<Mixing> parse_mixing(std::string_view text);

/// Returns the mixing matrix of a graph. Asserts that the rule is neither kNative nor kFile, and
/// that the graph is undirected if the rule needs that. Throws InputError if the graph is too large
/// for kFastest.
MixingMatrix mix(const Graph& graph, MixingRule rule);

/// Returns (I + W) / 2. O(n + E).
MixingMatrix lazy(MixingMatrix w);

/// Tolerance for row and column sums to count as 1, and for w_ij and w_ji to count as equal.
inline constexpr double kStochasticTolerance = 1e-12;

/// Properties of a mixing matrix, and the entries that violate them the most.
struct MixingCheck {
  double max_row_sum_error = 0;     ///< max_i |Σ_j w_ij − 1|
  double max_column_sum_error = 0;  ///< max_j |Σ_i w_ij − 1|
  double max_asymmetry = 0;         ///< max |w_ij − w_ji|
  double min_weight = 0;            ///< minimum stored weight; a negative one causes a warning
  NodeId worst_row = 0;
  NodeId worst_column = 0;
  Edge smallest;           ///< position of min_weight, i = from
  bool connected = false;  ///< the nonzero weights form a strongly connected graph
  bool rooted = false;     ///< some node has a path to all others

  bool row_stochastic() const { return max_row_sum_error <= kStochasticTolerance; }
  bool column_stochastic() const { return max_column_sum_error <= kStochasticTolerance; }
  bool doubly_stochastic() const { return row_stochastic() && column_stochastic(); }
  bool symmetric() const { return max_asymmetry <= kStochasticTolerance; }
};

MixingCheck check_mixing(const MixingMatrix& w);

/// Describes why gossip with W may not converge to the average, with one sentence per finding that
/// names the worst entry: "column sums differ from 1 by up to 0.5 (node 0): …". Returns "" if W is
/// doubly stochastic, nonnegative and connected.
std::string warnings(const MixingCheck& check);

/// Message counts of one gossip round. Each stored off-diagonal weight is one message.
struct RoundTraffic {
  double mean = 0;     ///< mean number of messages sent per node
  double busiest = 0;  ///< maximum number that any node sends or receives
};
/// Counts the messages of one round with W. Requires at least one node. O(n + nonzeros).
RoundTraffic traffic(const MixingMatrix& w);

/// Returns the directed graph with an edge j -> i for each off-diagonal w_ij != 0.
Graph graph_of(const MixingMatrix& w);

}  // namespace consim::topologies
