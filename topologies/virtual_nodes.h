// The mixing matrices of Shatter, in which each node runs one virtual node per model fragment.
//
// Every step draws a random d-regular graph on all nK virtual nodes. Virtual node k of node j sends
// fragment k to its d neighbors, which pass it to their own nodes. A node takes the plain mean of
// its fragment and all copies that it receives:
//
//   W_k[i, j] = (δ_ij + c_ijk) / (1 + Σ_j c_ijk)
//
// c_ijk counts the neighbors of j's virtual node k that belong to i. The rows of W_k sum to 1 but
// its columns don't, so the average is preserved only in expectation.
//
//   MixingSequence w = on_virtual_nodes({.nodes = 16, .degree = 2, .seed = 7}, 8);
//   w.draw(3 * 8 + 5);      // fragment 5 in step 3
//
// Complexity: O(nK d²) per step, if the steps are drawn in order. Source: biswas2025noiseless.
#pragma once

#include "topologies/families/random_pairs.h"
#include "topologies/mixing_matrix.h"

namespace consim::topologies {

/// Requires fragments >= 1, d < nK < 2^31, and that nKd is even.
MixingSequence on_virtual_nodes(const Epidemic& graph, int fragments);

}  // namespace consim::topologies
