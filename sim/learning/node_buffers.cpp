// Moves a node's buffers into and out of the rows of messages (Variables::declare_buffers).
#include <algorithm>
#include <cstring>

#include "base/check.h"
#include "sim/learning/node_variables.h"

namespace consim::sim {

// The task counts as a writer of the buffers, so that the next one waits for it.
RowId NodeVariables::row_of_buffers(Lock& lock, NodeId id) {
  Store& store = work_.store;
  if (store.buffer_size == 0) return kNoRow;
  CONSIM_ASSERT(store.buffer_size <= store.dimension, store.buffer_size, store.dimension);
  const RowId row = take(lock);
  const auto copy = [&store, id, row] {
    std::memset(store.pool.data(row), 0, store.pool.row_bytes());
    std::memcpy(store.pool.data(row), store.buffers(id).data(), store.bytes_of_buffers());
  };
  TaskRef& writer = store.buffer_tasks(id).writer;
  store.writer(row) = writer = work_.submit(CallFunction{.work = copy}, {writer});
  return row;
}

void NodeVariables::set_buffers(Lock& lock, const Operation& operation) {
  CONSIM_ASSERT(operation.terms.size() == 1, operation.terms.size());
  Store& store = work_.store;
  const NodeId id = operation.node;
  const RowId row = source(lock, id, operation.terms.front());
  if (row == kNoRow) return;
  const auto copy = [&store, id, row, &kept = client_models_.columns().buffers] {
    auto* to = static_cast<std::byte*>(store.buffers(id).data());
    const std::byte* from = store.pool.data(row);
    const auto size = static_cast<std::int64_t>(size_of(store.scalar));
    std::int64_t begin = 0;
    for (const ColumnRange& own : kept) {  // private buffers keep their values
      std::copy(from + begin * size, from + own.begin * size, to + begin * size);
      begin = own.end;
    }
    std::copy(from + begin * size, from + store.buffer_size * size, to + begin * size);
  };
  Store::BufferTasks& tasks = store.buffer_tasks(id);
  tasks.writer = work_.submit(CallFunction{copy, {row}},
                              {store.writer(row), tasks.writer, tasks.fold, tasks.evaluation});
}

}  // namespace consim::sim
