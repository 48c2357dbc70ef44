// Carries out the operations of one logical step so that all nodes send at the same time.
//
// An omniscient attack (attacks.h) reads the variables of the honest nodes. In the order of the
// simulation, some of them haven't taken their local step yet, and others have mixed already. Here
// every node instead runs until its next message, and then all of these messages are sent. A
// Byzantine node thus sees what the honest nodes send in the same round, whatever their numbers and
// speeds. Each node's operations keep their order, so nothing else changes.
//
//   run_in_lock_step(backlog.take(step), nodes, adversary, lock);
//
// Requires operations in an order that is valid itself. Complexity: O(operations + nodes · rounds),
// times log(nodes).
#pragma once

#include <vector>

#include "sim/learning/adversary.h"
#include "sim/learning/node_variables.h"
#include "sim/learning/operations/operation.h"

namespace consim::sim {

void run_in_lock_step(const std::vector<Operation>& operations, NodeVariables& nodes,
                      const Adversary& adversary, TensorWork::Lock& lock);

}  // namespace consim::sim
