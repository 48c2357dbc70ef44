// TensorWork bundles an executor, its workers and the rows that the tasks operate on.
//
//   TensorWork work(learner, threads);
//   auto lock = work.lock();                               // held by the issuing thread
//   TaskRef step = work.submit(LocalStep{…}, {work.store.writer(x)});
//   work.wait_for(lock, {step});
#pragma once

#include <functional>
#include <initializer_list>
#include <memory>
#include <span>
#include <utility>
#include <vector>

#include "sim/learning/learner/learner.h"
#include "sim/learning/tasks/backend.h"
#include "sim/learning/tasks/store.h"
#include "sim/learning/tasks/task_executor.h"

namespace consim::sim {

// The threads that compute for a Swarm, in this process and optionally in others, and the callback
// that interrupts their evaluations.

struct Threads {
  // NOLINTNEXTLINE(google-explicit-constructor): usually only a count is given
  Threads(int count = 1, std::vector<std::shared_ptr<LearnerWorker>> workers = {},
          IsStopped stopped = never_stopped)
      : own(count), others(std::move(workers)), is_stopped(std::move(stopped)) {}
  int own;  ///< local threads, including the Swarm's caller; at least 1
  std::vector<std::shared_ptr<LearnerWorker>> others;  ///< one per remote thread (remote_worker.h)
  IsStopped is_stopped;                                ///< polled by Swarm::evaluate
};

class TensorWork final : private TaskRunner {
 public:
  TensorWork(const Learner& learner, const Threads& threads, const Storage& storage = {},
             const BackendOptions& options = {});

  using Lock = Executor::Lock;
  Lock lock() { return executor_.lock(); }

  /// Returns the number of threads that have a worker.
  std::int64_t threads() const { return std::ssize(workspaces_); }

  bool takes_batches() const override { return backend_ != nullptr; }
  /// Returns the backend if it holds the rows, and null if the host does.
  Backend* device() const { return backend_ && backend_->holds_rows() ? backend_.get() : nullptr; }

  /// The following functions require the lock.
  TaskRef submit(TensorTask&& task, std::span<const TaskRef> after) {
    return executor_.submit(std::move(task), after);
  }
  TaskRef submit(TensorTask&& task, std::initializer_list<TaskRef> after) {
    return executor_.submit(std::move(task), std::span(after.begin(), after.size()));
  }
  /// Releases a reference to a row, or to kNoRow, as soon as the row has been written.
  void release(RowId row);
  bool is_pending(TaskRef task) const { return executor_.is_pending(task); }
  /// Runs tasks until `done()` is true or no task is pending.
  void help_until(Lock& lock, const std::function<bool()>& done) {
    executor_.help_until(lock, done);
    if (backend_) backend_->synchronize();
  }
  void wait_for(Lock& lock, std::span<const TaskRef> tasks);
  void drain(Lock& lock) {
    help_until(lock, [] { return false; });
  }
  /// Runs a task on the issuing thread, without the lock. Requires that no task is pending.
  void run_here(const RowTask& task) { run_row(task, 0); }
  /// Joins the threads, leaving pending tasks undone. Does not require the lock.
  void stop() { executor_.stop(); }

  const Learner& learner;
  const IsStopped is_stopped;  ///< interrupts evaluations
  Store store;

 private:
  bool is_elsewhere(int thread) const override {
    return thread >= own_threads_ && thread < threads();
  }
  bool is_assistant(int thread) const override { return thread >= threads(); }
  int host_of(const TensorTask& task) const override;
  bool takes_turns(const TensorTask& task) const override;
  void run_row(const RowTask& task, int thread) override;
  void run_columns(const ColumnTask& task, ColumnRange columns) override;
  void finished(const TensorTask& task) override;
  int cohort(const TensorTask& task) const override;
  void run_batch(std::span<const TensorTask* const> tasks) override;
  void make_worker(Workspace& workspace) const;

  std::shared_ptr<Backend> backend_;  ///< may be null
  int own_threads_;
  bool reads_in_order_;                ///< a backend's single thread has one order anyway
  std::vector<Workspace> workspaces_;  ///< by thread: local ones, then remote ones
  Executor executor_;                  ///< last member, so that its threads are joined first
};

}  // namespace consim::sim
