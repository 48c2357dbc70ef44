#include "sim/learning/tasks/tensor_work.h"

#include <algorithm>

#include "base/check.h"
#include "sim/learning/tasks/batched_tasks.h"

namespace consim::sim {
namespace {

// Local threads create their workers later, on first use.
std::vector<Workspace> workspaces(const Learner& learner, const Threads& threads) {
  CONSIM_ASSERT(threads.own >= 1, threads.own);
  std::vector<Workspace> result(static_cast<std::size_t>(threads.own));
  for (const auto& worker : threads.others) {
    worker->end_early_if(threads.is_stopped);
    result.push_back({.worker = worker, .half_batch_share = learner.half_batch_share()});
  }
  for (Workspace& workspace : result) workspace.is_stopped = threads.is_stopped;
  return result;
}

// The cores that a gradient's intra-op threads use also share the mixing and the metrics.
int assistants(const Store& store, const Threads& threads) {
  return threads.own * (store.threads_per_update - 1);
}

BackendOptions for_threads(BackendOptions options, const Threads& threads) {
  options.workers = threads.own;
  return options;
}

}  // namespace

TensorWork::TensorWork(const Learner& what, const Threads& threads, const Storage& storage,
                       const BackendOptions& options)
    : learner(what),
      is_stopped(threads.is_stopped),
      store(what, storage),
      backend_(what.make_backend(store, for_threads(options, threads))),
      own_threads_(backend_ ? 1 : threads.own),
      reads_in_order_(!backend_ && what.reads_in_order()),
      workspaces_(workspaces(what, backend_ ? Threads(1, {}, is_stopped) : threads)),
      executor_(backend_ ? 1 : static_cast<int>(workspaces_.size()) + assistants(store, threads),
                *this, store.dimension, size_of(store.scalar), store.saves_memory) {
  store.pool.set_mirror(device());
  if (reads_in_order_)
    for (Workspace& workspace : workspaces_) workspace.end_turn = [this] { executor_.end_turn(); };
}

// A task holds no reference to its output. All other references outlive it.
void TensorWork::release(RowId row) {
  if (row == kNoRow) return;
  if (store.pool.uses(row) == 1 && is_pending(store.writer(row)))
    submit(CallFunction{.reads = {row}}, {store.writer(row)});
  else
    store.pool.release(row);
}

void TensorWork::wait_for(Lock& lock, std::span<const TaskRef> tasks) {
  help_until(lock, [&] {
    return std::ranges::none_of(tasks, [&](TaskRef task) { return is_pending(task); });
  });
}

int TensorWork::host_of(const TensorTask& task) const {
  const int hosts = store.models ? store.models->hosts() : 0;
  if (hosts == 0) return -1;
  if (const NodeGradient* gradient = gradient_of(task)) return gradient->node % hosts;
  const auto* update = std::get_if<StepAlongMatrices>(std::get_if<RowTask>(&task));
  return update != nullptr && store.optimizers ? update->node % hosts : -1;
}

bool TensorWork::takes_turns(const TensorTask& task) const {
  const auto* row = std::get_if<RowTask>(&task);
  return reads_in_order_ && row != nullptr && is_for_worker(*row);
}

void TensorWork::run_row(const RowTask& task, int thread) {
  Workspace none;
  Workspace& workspace =
      is_assistant(thread) ? none : workspaces_[static_cast<std::size_t>(thread)];
  if (is_for_worker(task)) make_worker(workspace);
  std::visit([&](const auto& one) { one.run(store, workspace); }, task);
}

// A worker is created on the thread that uses it.
void TensorWork::make_worker(Workspace& workspace) const {
  if (workspace.worker) return;
  workspace.worker = learner.make_worker();
  workspace.worker->end_early_if(is_stopped);
  workspace.half_batch_share = learner.half_batch_share();
}

int TensorWork::cohort(const TensorTask& task) const {
  const NodeGradient* gradient = gradient_of(task);
  return gradient != nullptr ? gradient->node / backend_->nodes_per_call() : -1;
}

void TensorWork::run_batch(std::span<const TensorTask* const> tasks) {
  make_worker(workspaces_.front());
  BatchedTasks(store, *backend_, workspaces_.front()).run(tasks);
}

void TensorWork::run_columns(const ColumnTask& task, ColumnRange columns) {
  std::visit([&](const auto& one) { one.run(store, columns); }, task);
}

void TensorWork::finished(const TensorTask& task) {
  const auto finish = [&](const auto& one) { one.finish(store.pool); };
  std::visit([&](const auto& kind) { std::visit(finish, kind); }, task);
}

}  // namespace consim::sim
