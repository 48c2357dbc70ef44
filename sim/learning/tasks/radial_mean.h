// Radial-directional averaging: the norms and the directions of each tensor are averaged
// separately.
//
//   m = (Σ_i w_i ‖v_i‖ / Σ_i w_i) · φ(Σ_i w_i φ(v_i))        φ(v) = v/‖v‖,  φ(0) = 0
//
// The plain mean of n nearly orthogonal vectors is √n times shorter than they are; this mean isn't.
//
//   radial_mean({.plain_for = {"embedding"}}, layout.blocks, rows, weights, out);
//
// Complexity: O(d) per row, in double. Source: douillard2026decoupled.
#pragma once

#include <span>

#include "sim/learning/learner/learner.h"
#include "sim/learning/operations/variable.h"

namespace consim::sim {

/// Requires one positive weight per row, and blocks that cover the rows.
void radial_mean(const RadialMean& how, std::span<const ParameterBlock> blocks,
                 std::span<const ConstRow> rows, std::span<const double> weights, Row out);

}  // namespace consim::sim
