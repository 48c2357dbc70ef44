// Suggests which host each node of a graph should run on, so that its edges use fast connections.
//
// It looks for a permutation p with a small sum of cost(p(i), p(j)) over the edges i → j. This is a
// quadratic assignment problem, so the result is a local optimum. The search lists the hosts along
// a short round trip (nearest neighbors, then 2-opt), which keeps sites and racks together. From
// there and from the given order, it swaps pairs of nodes for as long as that helps.
//
//   const std::vector<int> hosts = suggest_order(graph, costs);     // node i runs on hosts[i]
//
// Complexity: O(n²) for the round trip, and O(n · edges) for a pass of swaps; larger graphs get
// fewer passes.
#pragma once

#include <Eigen/Core>
#include <vector>

#include "topologies/graph.h"

namespace consim::analysis {

/// `costs` has a row and a column for each node. Entry (a, b) is the cost of a message from host a
/// to host b. Returns the identity unless another order is cheaper.
std::vector<int> suggest_order(const topologies::Graph& graph, const Eigen::MatrixXd& costs);

}  // namespace consim::analysis
