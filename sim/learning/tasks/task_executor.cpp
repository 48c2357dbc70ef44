#include "sim/learning/tasks/task_executor.h"

#include <fmt/format.h>

#include <algorithm>
#include <system_error>

#include "base/check.h"
#include "base/errors.h"
#include "sim/learning/operations/column_kernels.h"
#include "sim/learning/tasks/thread_setup.h"

namespace consim::sim {

namespace {

// Working set of one block of a group. It exceeds the L2 cache because rows are long, so paging and
// prefetching matter too (on a ring of 32 × 1 M floats, 2 MiB is 10 to 20 % faster than 512 KiB).
constexpr std::size_t kCacheBytes = 2048 * 1024;
// Row tasks fill a typical last-level cache once one row of each adds up to this.
constexpr std::size_t kRecentBytes = 2048 * 1024;

template <class Task, class Later>
void push(std::vector<Task*>& heap, Task* task, Later later) {
  heap.push_back(task);
  std::push_heap(heap.begin(), heap.end(), later);
}

template <class Task, class Later>
Task* pop(std::vector<Task*>& heap, Later later) {
  std::pop_heap(heap.begin(), heap.end(), later);
  Task* earliest = heap.back();
  heap.pop_back();
  return earliest;
}

}  // namespace

Executor::Executor(int threads, TaskRunner& runner, std::int64_t columns,
                   std::size_t bytes_per_column, bool in_order)
    : runner_(runner), columns_(columns), bytes_per_column_(bytes_per_column), in_order_(in_order) {
  CONSIM_ASSERT(threads >= 1 && columns >= 1, threads, columns);
  threads_.reserve(static_cast<std::size_t>(threads - 1));
  for (int thread = 1; thread < threads; ++thread) try {
      threads_.emplace_back([this, thread, set_up = thread_setup()](const std::stop_token& stop) {
        try {
          if (set_up) set_up();
        } catch (...) {
          const Lock guard(mutex_);
          return fail(std::current_exception());
        }
        thread_main(stop, thread);
      });
    } catch (const std::system_error& error) {
      stop();  // otherwise the unwinding would join threads that nothing wakes
      throw base::InputError(
          base::Problem{.key = "threads",
                        .what = fmt::format("the system allowed only {} of {} threads ({})", thread,
                                            threads, error.what()),
                        .allowed = "use fewer, or raise the limits on processes and memory"});
    }
}

void Executor::stop() {
  for (std::jthread& thread : threads_) thread.request_stop();
  {
    const Lock guard(mutex_);
    work_or_progress_.notify_all();
  }
  threads_.clear();
}

TaskRef Executor::submit(TensorTask&& work, std::span<const TaskRef> after) {
  std::uint32_t index = 0;
  if (free_.empty()) {
    index = static_cast<std::uint32_t>(tasks_.size());
    tasks_.emplace_back();
  } else {
    index = free_.back();
    free_.pop_back();
  }
  Task& task = tasks_[index];
  task.work = std::move(work);
  task.sequence = next_sequence_++;
  task.index = index;
  task.grouped = false;
  task.host = threads_.empty() ? -1 : runner_.host_of(task.work);
  task.blockers = 1;  // blocks itself until all dependencies are registered
  for (const TaskRef ref : after)
    if (is_pending(ref)) {
      tasks_[ref.index].dependents.push_back(&task);
      ++task.blockers;
    }
  if (runner_.takes_turns(task.work)) {
    if (!turns_.empty()) ++task.blockers;
    turns_.push_back(&task);
  }
  ++pending_;
  if (std::holds_alternative<ColumnTask>(task.work) && !runner_.takes_batches())
    waiting_columns_.push_back(&task);
  unblock(task);
  return {index, task.sequence};
}

void Executor::wake() {
  if (!threads_.empty()) work_or_progress_.notify_all();
}

void Executor::unblock(Task& task) {
  if (--task.blockers > 0) return;
  if (runner_.takes_batches()) {
    std::vector<Task*>& ready = cohorts_[runner_.cohort(task.work)];
    ready.insert(std::ranges::upper_bound(ready, task.sequence, {}, &Task::sequence), &task);
  } else if (std::holds_alternative<ColumnTask>(task.work)) {
    ++ready_columns_;
  } else {
    push(ready_rows_, &task, LaterTask{});
  }
  wake();
}

void Executor::end_turn() {
  const Lock guard = lock();
  pass_turn();
}

void Executor::pass_turn() {
  turns_.pop_front();
  if (!turns_.empty()) unblock(*turns_.front());
}

void Executor::finish(Task& task) {
  if (!turns_.empty() && turns_.front() == &task) pass_turn();
  runner_.finished(task.work);
  // make_group has already removed the dependents in the same group.
  for (Task* dependent : task.dependents) unblock(*dependent);
  task.dependents.clear();
  task.sequence = 0;
  free_.push_back(task.index);
  --pending_;
}

// Collects every column task that is ready or depends only on tasks of this group. One pass
// suffices, because dependencies come first in issue order.
Executor::Group Executor::collect_group() {
  Group group;
  group.tasks.reserve(waiting_columns_.size());
  for (Task* task : waiting_columns_) {
    task->grouped = task->blockers == task->grouped_blockers;
    if (!task->grouped) continue;
    group.tasks.push_back(task);
    for (Task* dependent : task->dependents) ++dependent->grouped_blockers;
  }
  std::erase_if(waiting_columns_, [](const Task* task) { return task->grouped; });
  for (const Task* task : group.tasks)
    for (Task* dependent : task->dependents) dependent->grouped_blockers = 0;
  return group;
}

bool Executor::make_group() {
  if (ready_columns_ == 0) return false;
  Group group = collect_group();
  ready_columns_ = rows_since_group_ = 0;
  for (Task* task : group.tasks) {
    task->blockers = 0;
    std::erase_if(task->dependents, [](const Task* dependent) { return dependent->grouped; });
  }
  group.block_columns = block_width(group.tasks.size());
  groups_.push_back(std::move(group));
  return true;
}

// A group needs several rows to pay for its accumulators, and for the pass over all waiting tasks.
bool Executor::is_cache_full() const {
  return rows_since_group_ >= std::max<std::size_t>(8, waiting_columns_.size() / 512) &&
         rows_since_group_ * static_cast<std::size_t>(columns_) * bytes_per_column_ >= kRecentBytes;
}

// Makes a group of the earliest ready column task, unless a ready row task is earlier.
bool Executor::start_earliest_column_task() {
  if (ready_columns_ == 0) return false;
  const auto first = std::ranges::find(waiting_columns_, 0, &Task::blockers);
  if (!ready_rows_.empty() && ready_rows_.front()->sequence < (*first)->sequence) return false;
  groups_.push_back({.tasks = {*first}, .block_columns = block_width(1)});
  waiting_columns_.erase(first);
  --ready_columns_;
  return true;
}

// Each task adds about one row to the working set, and a step's accumulators add about four.
std::int64_t Executor::block_width(std::size_t tasks) const {
  const auto columns = static_cast<std::int64_t>(kCacheBytes / (bytes_per_column_ * (tasks + 4)));
  return std::max<std::int64_t>(1, columns / kPiece) * kPiece;
}

template <class Work>
void Executor::guarded(Lock& lock, const Work& work) {
  ++running_;
  const bool locked = lock.owns_lock();
  if (locked) lock.unlock();
  std::exception_ptr error;
  try {
    work();
  } catch (...) {
    error = std::current_exception();
  }
  if (locked) lock.lock();
  --running_;
  if (error) fail(error);
}

void Executor::fail(std::exception_ptr error) {
  if (!error_) error_ = std::move(error);
  wake();
}

// Waits for the running tasks, which may use objects that the exception would destroy.
void Executor::throw_error(Lock& lock) {
  work_or_progress_.wait(lock, [&] { return running_ == 0; });
  std::rethrow_exception(error_);
}

bool Executor::run_block(Lock& lock) {
  const auto open = std::find_if(groups_.begin(), groups_.end(),
                                 [&](const Group& group) { return group.next_column < columns_; });
  if (open == groups_.end()) return false;
  Group& group = *open;
  const ColumnRange block{group.next_column,
                          std::min(columns_, group.next_column + group.block_columns)};
  group.next_column = block.end;
  ++group.running;
  if (block.end < columns_) wake();
  guarded(lock, [&] {
    for (const Task* task : group.tasks)
      runner_.run_columns(std::get<ColumnTask>(task->work), block);
  });
  --group.running;
  if (error_) wake();
  if (error_ || group.running > 0 || group.next_column < columns_) return true;
  for (Task* task : group.tasks) finish(*task);
  groups_.erase(open);
  wake();
  return true;
}

void Executor::pass_over_busy_hosts() {
  while (!ready_rows_.empty() && ready_rows_.front()->host >= 0) {
    Host& host = hosts_[ready_rows_.front()->host];
    if (!host.is_busy) return;
    push(host.passed_over, pop(ready_rows_, LaterTask{}), LaterTask{});
  }
}

// One task suffices, since its end releases the host again.
void Executor::release_host(Host& host) {
  host.is_busy = false;
  if (!host.passed_over.empty()) push(ready_rows_, pop(host.passed_over, LaterTask{}), LaterTask{});
}

bool Executor::run_ready_row(Lock& lock, int thread) {
  if (ready_rows_.empty()) return false;
  Task& task = *pop(ready_rows_, LaterTask{});
  ++rows_since_group_;
  if (task.host >= 0) hosts_[task.host].is_busy = true;
  guarded(lock, [&] { runner_.run_row(std::get<RowTask>(task.work), thread); });
  if (task.host >= 0) release_host(hosts_[task.host]);
  if (!error_) finish(task);
  wake();
  return true;
}

bool Executor::run_batch(Lock& lock) {
  if (cohorts_.empty()) return false;
  const auto earliest = [](const auto& cohort) { return cohort.second.front()->sequence; };
  const auto next =
      cohorts_.contains(-1) ? cohorts_.begin() : std::ranges::min_element(cohorts_, {}, earliest);
  const std::vector<Task*> tasks = std::move(next->second);
  cohorts_.erase(next);
  std::vector<const TensorTask*> batch;
  for (const Task* task : tasks) batch.push_back(&task->work);
  guarded(lock, [&] { runner_.run_batch(batch); });
  if (!error_)
    for (Task* task : tasks) finish(*task);
  return true;
}

bool Executor::run_one(Lock& lock, int thread) {
  if (error_) return false;
  if (runner_.takes_batches()) return run_batch(lock);
  pass_over_busy_hosts();
  const auto next_is_for_worker = [&] {
    return !ready_rows_.empty() && is_for_worker(std::get<RowTask>(ready_rows_.front()->work));
  };
  if (runner_.is_elsewhere(thread)) return next_is_for_worker() && run_ready_row(lock, thread);
  if (run_block(lock)) return true;
  if (in_order_ && start_earliest_column_task()) return run_block(lock);
  if (runner_.is_assistant(thread)) return !next_is_for_worker() && run_ready_row(lock, thread);
  if (!in_order_ && is_cache_full() && make_group()) return run_block(lock);
  return run_ready_row(lock, thread) || (make_group() && run_block(lock));
}

void Executor::thread_main(const std::stop_token& stop, int thread) {
  Lock guard(mutex_);
  while (!stop.stop_requested()) try {
      if (!run_one(guard, thread)) work_or_progress_.wait(guard);
    } catch (...) {  // a bug outside of any task
      fail(std::current_exception());
    }
}

void Executor::help_until(Lock& guard, const std::function<bool()>& done) {
  while (!error_ && pending_ > 0 && !done()) {
    if (run_one(guard, 0)) continue;
    CONSIM_ASSERT(running_ > 0, pending_);
    work_or_progress_.wait(guard);
  }
  if (error_) throw_error(guard);
}

}  // namespace consim::sim
