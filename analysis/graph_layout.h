// Graph layout by stress majorization: distances in the drawing approximate distances in the graph.
//
//   lay_out(graph)[3].x     // within [0, 1], with the aspect ratio preserved
//
// With d_ij the number of hops between nodes i and j, the layout reduces the stress
//
//     Σ_{i<j} (‖x_i − x_j‖ − d_ij)² / d_ij².
//
// It starts from classical multidimensional scaling. Each iteration then solves L y = L(x) x, where
// L is the Laplacian with weights 1 / d_ij², and L(x) is the Laplacian with weights
// 1 / (d_ij ‖x_i − x_j‖). This never increases the stress.
//
// Edge directions are ignored. For disconnected pairs, d_ij is the largest distance plus one.
//
// Complexity: O(n³) setup and O(n²) per iteration; about a second for a thousand nodes.
// Source: gansner2004graph.
#pragma once

#include <vector>

#include "analysis/svg.h"
#include "topologies/graph.h"

namespace consim::analysis {

/// Requires at least one node.
std::vector<Point> lay_out(const topologies::Graph& graph);

}  // namespace consim::analysis
