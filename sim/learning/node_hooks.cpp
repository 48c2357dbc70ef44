// The member of NodeVariables that lets a node's model act at the edges of a round.
#include <cstring>
#include <utility>

#include "sim/learning/learner/node_models.h"
#include "sim/learning/node_variables.h"

namespace consim::sim {

// The task counts as a writer of the buffers, so that the node's next step waits for it.
void NodeVariables::call_round_hook(Lock& lock, const Operation& operation) {
  Store& store = work_.store;
  const BatchPlace place{operation.node, step(operation.node)};
  const RowId out = take(lock), from = std::exchange(row_of(place.node, kModel), out);
  const auto hook = [&store, place, from, out, edge = static_cast<RoundEdge>(operation.number)] {
    std::memcpy(store.pool.data(out), store.pool.data(from), store.pool.row_bytes());
    store.models->call_round_hook(edge, place, store.row(out), store.buffers(place.node));
  };
  Store::BufferTasks& tasks = store.buffer_tasks(place.node);
  store.writer(out) = tasks.writer = work_.submit(
      CallFunction{hook, {from}}, {store.writer(from), tasks.writer, tasks.fold, tasks.evaluation});
}

}  // namespace consim::sim
