// Passes thread-local state, such as the current GPU, on to the threads of an Executor.
//
//   thread_setup() = [gpu] { select(gpu); };
//   Executor executor(4, runner, columns, bytes);      // its three new threads call select(gpu)
#pragma once

#include <functional>

namespace consim::sim {

/// Returns the function that new threads call before their first task, if the calling thread
/// creates their Executor. It may be empty. An exception counts as the failure of a task.
inline std::function<void()>& thread_setup() {
  thread_local std::function<void()> setup;
  return setup;
}

}  // namespace consim::sim
