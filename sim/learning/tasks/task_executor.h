// Runs tensor tasks on a fixed pool of threads, as soon as their dependencies have finished.
//
// One thread submits all tasks in issue order, each with a list of earlier tasks that it depends
// on. An idle thread prefers a block of columns from a running group, then the earliest ready row
// task. If there is neither, it forms a new group from all column tasks that are ready or depend
// only on tasks of that group, in issue order. A group runs on one block of columns at a time, so
// the data stays in cache through several mixing rounds and the folds that follow them. With many
// nodes, a group is also formed whenever the outputs of row tasks are about to leave the cache.
//
// Grouping saves time but costs memory, since a group's inputs and outputs all exist at once. With
// `in_order`, an idle thread instead takes the earliest ready task of either kind.
//
// Row tasks with the same host run one at a time. A thread passes over a task whose host is busy,
// instead of waiting for it while another host is idle.
//
// Tasks that take turns start in issue order, each when the one before has finished or has called
// `end_turn`. What they do until then therefore happens in the same order with any number of
// threads.
//
// A runner may instead take batches, on a single thread. It then gets all ready tasks that belong
// to no cohort; if there are none, it gets the ready tasks of the earliest task's cohort.
//
// The submitting thread belongs to the pool and works while it waits (`help_until`), so `threads` =
// 1 starts no thread. The execution order depends on the number of threads, but the results do not,
// because every task is a pure function of its inputs.
//
//   Executor executor(2, runner, columns, sizeof(float));
//   auto lock = executor.lock();
//   TaskRef a = executor.submit(LocalStep{…}, {});
//   TaskRef b = executor.submit(WeightedSum{…}, std::array{a});
//   executor.help_until(lock, [&] { return !executor.is_pending(b); });
//
// Errors: once a task throws, no further task starts. After the running tasks have finished,
// help_until rethrows the exception, as does every later call of it.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <deque>
#include <exception>
#include <functional>
#include <list>
#include <map>
#include <mutex>
#include <span>
#include <stop_token>
#include <thread>
#include <vector>

#include "sim/learning/operations/column_kernels.h"
#include "sim/learning/tasks/tensor_task.h"

namespace consim::sim {

/// Executes tasks for an Executor; implemented by TensorWork.
class TaskRunner {
 public:
  virtual ~TaskRunner() = default;
  /// Whether this thread forwards its work to another process. Such a thread only takes tasks that
  /// need a LearnerWorker (is_for_worker).
  virtual bool is_elsewhere(int) const { return false; }
  /// Whether this thread has no LearnerWorker, and takes only the other tasks. Requires `in_order`.
  virtual bool is_assistant(int) const { return false; }
  /// Returns the number of the only process that can compute this row task, or −1.
  virtual int host_of(const TensorTask&) const { return -1; }
  /// Whether this row task takes turns with the others of its kind.
  virtual bool takes_turns(const TensorTask&) const { return false; }
  /// Runs a row task on thread `thread` (0, …, threads − 1; 0 is the submitting thread). Called
  /// without holding a lock.
  virtual void run_row(const RowTask& task, int thread) = 0;
  /// Runs a column task on a range of columns. Called without holding a lock.
  virtual void run_columns(const ColumnTask& task, ColumnRange columns) = 0;
  /// Whether run_batch replaces the two functions above. Requires a single thread.
  virtual bool takes_batches() const { return false; }
  /// Returns a number that is equal for tasks that should wait to run together, or −1.
  virtual int cohort(const TensorTask&) const { return -1; }
  /// Runs tasks that don't depend on each other.
  virtual void run_batch(std::span<const TensorTask* const>) {}
  /// Called under the executor's lock when the whole task has finished.
  virtual void finished(const TensorTask& task) = 0;
};

class Executor {
 public:
  /// A row has `columns` elements of `bytes_per_column`. Throws InputError if a thread is refused.
  Executor(int threads, TaskRunner& runner, std::int64_t columns, std::size_t bytes_per_column,
           bool in_order = false);
  ~Executor() { stop(); }
  Executor(const Executor&) = delete;
  Executor& operator=(const Executor&) = delete;

  /// Joins the threads after their current tasks, without starting new ones. Call it if tasks use
  /// objects that are destroyed before the executor.
  void stop();

  using Lock = std::unique_lock<std::mutex>;
  /// Returns the lock needed to submit or wait. With a single thread, it is an empty lock.
  Lock lock() { return threads_.empty() ? Lock() : Lock(mutex_); }

  /// Submits a task that runs after the tasks in `after`. Requires the lock.
  TaskRef submit(TensorTask&& task, std::span<const TaskRef> after);
  /// Whether the task has not finished yet. Requires the lock.
  bool is_pending(TaskRef ref) const {
    return ref.sequence != 0 && tasks_[ref.index].sequence == ref.sequence;
  }

  /// Lets the next task that takes turns start. Only the running task whose turn it is may call it,
  /// once and without the lock.
  void end_turn();

  /// Runs tasks, or waits for other threads, until `done()` is true or no task is pending. Requires
  /// the lock, which is also held when `done` is called and on return.
  void help_until(Lock& lock, const std::function<bool()>& done);

 private:
  struct Task {
    TensorTask work;
    std::uint64_t sequence = 0;
    int blockers = 0;          ///< number of unfinished dependencies
    int grouped_blockers = 0;  ///< blockers that are in the group being formed
    bool grouped = false;      ///< in a group
    std::uint32_t index = 0;   ///< index in tasks_
    int host = -1;
    std::vector<Task*> dependents;
  };
  struct Host {
    bool is_busy = false;
    std::vector<Task*> passed_over;  ///< ready tasks; heap, earliest first
  };
  struct Group {
    std::vector<Task*> tasks;  ///< in issue order
    std::int64_t block_columns = 0;
    std::int64_t next_column = 0;
    int running = 0;
  };
  struct LaterTask {
    bool operator()(const Task* a, const Task* b) const { return a->sequence > b->sequence; }
  };

  void thread_main(const std::stop_token& stop, int thread);
  bool run_one(Lock& lock, int thread);
  bool run_block(Lock& lock);
  bool run_ready_row(Lock& lock, int thread);
  bool run_batch(Lock& lock);
  void pass_over_busy_hosts();
  void release_host(Host& host);
  bool make_group();
  bool is_cache_full() const;
  bool start_earliest_column_task();
  Group collect_group();
  std::int64_t block_width(std::size_t tasks) const;
  void unblock(Task& task);
  void pass_turn();
  void wake();
  void finish(Task& task);
  template <class Work>
  void guarded(Lock& lock, const Work& work);
  void fail(std::exception_ptr error);
  void throw_error(Lock& lock);

  TaskRunner& runner_;
  std::int64_t columns_;
  std::size_t bytes_per_column_;
  bool in_order_;

  std::mutex mutex_;
  std::condition_variable work_or_progress_;
  std::deque<Task> tasks_;              ///< a deque, since threads hold references
  std::vector<std::uint32_t> free_;     ///< free indices in tasks_
  std::vector<Task*> ready_rows_;       ///< heap, earliest first
  std::vector<Task*> waiting_columns_;  ///< column tasks not yet in a group, in issue order
  std::size_t ready_columns_ = 0;       ///< number of those without blockers
  std::list<Group> groups_;             ///< running groups; a list, since threads hold references
  std::map<int, std::vector<Task*>> cohorts_;  ///< ready tasks for batches, the earliest first
  std::map<int, Host> hosts_;
  std::deque<Task*> turns_;  ///< the task whose turn it is, and those that wait for theirs
  std::uint64_t next_sequence_ = 1;
  std::size_t pending_ = 0;
  std::size_t rows_since_group_ = 0;  ///< row tasks started since the last group was formed
  int running_ = 0;                   ///< threads inside a task
  std::exception_ptr error_;
  std::vector<std::jthread> threads_;  ///< last member, so that the threads are joined first
};

}  // namespace consim::sim
