#include "sim/learning/tasks/task_executor.h"

#include <fmt/format.h>

#include <algorithm>
#include <boost/test/unit_test.hpp>
#include <condition_variable>
#include <mutex>
#include <string>
#include <vector>

#include "base/check.h"
#include "sim/learning/operations/column_kernels.h"
#include "sim/learning/tasks/batched_tasks.h"
#include "tests/sim/learning/task_graph.h"

using namespace consim;
using tests::GraphRunner;
using tests::TaskGraph;

BOOST_AUTO_TEST_SUITE(executor)

namespace {

constexpr std::size_t kBytes = 64;  // blocks of one piece for all groups used here

// Writes down the calls, for one thread.
class Log final : public sim::TaskRunner {
 public:
  void run_row(const sim::RowTask& task, int thread) override {
    text += fmt::format("r{}@{} ", std::get<sim::LocalStep>(task).gradient.node, thread);
  }
  void run_columns(const sim::ColumnTask& task, sim::ColumnRange columns) override {
    text += fmt::format("c{}:{} ", std::get<sim::Fold>(task).k, columns.begin / sim::kPiece);
  }
  void finished(const sim::TensorTask&) override { text += ". "; }
  bool takes_batches() const override { return is_batched; }
  int cohort(const sim::TensorTask& task) const override {
    return gradient_of(task) != nullptr ? gradient_of(task)->node / 2 : -1;
  }
  void run_batch(std::span<const sim::TensorTask* const> tasks) override {
    for (const sim::TensorTask* task : tasks)
      text += gradient_of(*task) != nullptr ? std::to_string(gradient_of(*task)->node) : "c";
  }
  std::string text;
  bool is_batched = false;
};

sim::TensorTask row(int id) { return sim::LocalStep{.gradient = {.node = id}, .update = {}}; }
sim::TensorTask column(int id) { return sim::Fold{.k = id}; }

struct Boom : std::runtime_error {
  using std::runtime_error::runtime_error;
};

}  // namespace

// Every third task waits for a column task, so later ones are ready before it. With several
// threads, an even task ends its turn and then waits for the next one to start. An odd one just
// finishes.
BOOST_AUTO_TEST_CASE(tasks_that_take_turns_start_in_issue_order_and_overlap_after_their_turn) {
  struct Turns final : sim::TaskRunner {
    bool takes_turns(const sim::TensorTask& task) const override {
      return gradient_of(task) != nullptr;
    }
    void run_row(const sim::RowTask& task, int) override {
      const int id = std::get<sim::LocalStep>(task).gradient.node;
      std::unique_lock lock(mutex);
      started.push_back(id);
      lock.unlock();
      changed.notify_all();
      if (id % 2 == 1) return;
      executor->end_turn();
      lock.lock();
      changed.wait(lock, [&] { return !overlaps || started.back() > id; });
    }
    void run_columns(const sim::ColumnTask&, sim::ColumnRange) override {}
    void finished(const sim::TensorTask&) override {}
    sim::Executor* executor = nullptr;
    bool overlaps = false;
    std::mutex mutex;
    std::condition_variable changed;
    std::vector<int> started;
  };
  for (const int threads : {1, 2, 5}) {
    Turns turns;
    sim::Executor executor(threads, turns, 10, kBytes);
    turns.executor = &executor;
    turns.overlaps = threads > 1;
    std::vector<int> issued;
    auto lock = executor.lock();
    for (int id = 0; id < 200; ++id) {
      const sim::TaskRef after = id % 3 == 0 ? executor.submit(column(id), {}) : sim::TaskRef{};
      executor.submit(row(id), std::span(&after, 1));
      issued.push_back(id);
    }
    executor.help_until(lock, [] { return false; });
    BOOST_TEST(turns.started == issued);
  }
}

BOOST_AUTO_TEST_CASE(one_thread_runs_row_tasks_in_issue_order_when_it_waits) {
  Log log;
  sim::Executor executor(1, log, 10, kBytes);
  auto lock = executor.lock();
  const auto first = executor.submit(row(1), {});
  const auto second = executor.submit(row(2), {});
  executor.submit(row(3), {});
  BOOST_TEST(log.text == "");
  executor.help_until(lock, [&] { return !executor.is_pending(second); });
  BOOST_TEST(log.text == "r1@0 . r2@0 . ");
  BOOST_TEST(!executor.is_pending(first));
  BOOST_TEST(!executor.is_pending({}));
  executor.help_until(lock, [] { return false; });
  BOOST_TEST(log.text == "r1@0 . r2@0 . r3@0 . ");
}

BOOST_AUTO_TEST_CASE(a_cohort_waits_for_other_tasks_and_then_runs_as_one_batch) {
  Log log;
  log.is_batched = true;
  sim::Executor executor(1, log, 10, kBytes);
  auto lock = executor.lock();
  for (const int node : {3, 0, 1}) executor.submit(row(node), {});
  executor.submit(row(2), std::array{executor.submit(column(1), {})});
  executor.help_until(lock, [] { return false; });
  BOOST_TEST(log.text == "c. 32. . 01. . ");
}

BOOST_AUTO_TEST_CASE(column_tasks_start_before_many_large_rows_have_left_the_cache) {
  Log log;
  sim::Executor executor(1, log, sim::kPiece, 1024);
  auto lock = executor.lock();
  for (int node = 0; node < 20; ++node)
    executor.submit(column(node), std::array{executor.submit(row(node), {})});
  executor.help_until(lock, [] { return false; });
  BOOST_TEST(log.text.find("c0:") < log.text.find("r10@"));
}

// A chain of column tasks, and one that follows a row task, run together, block by block.
BOOST_AUTO_TEST_CASE(column_tasks_run_as_one_group_block_by_block) {
  Log log;
  sim::Executor executor(1, log, 2 * sim::kPiece + 5, std::size_t{1} << 16);
  auto lock = executor.lock();
  const auto first = executor.submit(column(1), {});
  const auto second = executor.submit(column(2), std::array{first});
  const auto local = executor.submit(row(3), {});
  executor.submit(column(4), std::array{second, local, first});
  executor.submit(row(5), std::array{second});
  executor.help_until(lock, [] { return false; });
  BOOST_TEST(log.text == "r3@0 . c1:0 c2:0 c4:0 c1:1 c2:1 c4:1 c1:2 c2:2 c4:2 . . . r5@0 . ");
}

BOOST_AUTO_TEST_CASE(a_column_task_behind_a_row_task_waits_for_the_next_group) {
  Log log;
  sim::Executor executor(1, log, 5, kBytes);
  auto lock = executor.lock();
  const auto first = executor.submit(column(1), {});
  const auto local = executor.submit(row(2), std::array{first});
  executor.submit(column(3), std::array{local});
  executor.submit(column(4), {});
  executor.help_until(lock, [] { return false; });
  BOOST_TEST(log.text == "c1:0 c4:0 . . r2@0 . c3:0 . ");
}

BOOST_AUTO_TEST_CASE(a_name_of_a_finished_task_stays_finished_when_its_place_is_reused) {
  Log log;
  sim::Executor executor(1, log, 5, kBytes);
  auto lock = executor.lock();
  const auto old = executor.submit(row(1), {});
  executor.help_until(lock, [] { return false; });
  const auto fresh = executor.submit(row(2), std::array{old});
  BOOST_TEST(fresh.index == old.index);
  BOOST_TEST(!executor.is_pending(old));
  BOOST_TEST(executor.is_pending(fresh));
}

BOOST_AUTO_TEST_CASE(generated_graphs_give_the_plain_loops_numbers_on_1_2_and_4_threads) {
  for (const int threads : {1, 2, 4})
    for (std::uint64_t seed = 0; seed < 40; ++seed) {
      const tests::GraphKind kind{.tasks = 5 + static_cast<int>(seed) * 4,
                                  .columns = 1 + static_cast<std::int64_t>(seed) * 97,
                                  .most_predecessors = 1 + static_cast<int>(seed % 5),
                                  .reach = 1 + static_cast<int>(seed % 7) * 8};
      const TaskGraph graph = tests::random_graph(kind, seed);
      GraphRunner runner(graph, threads);
      sim::Executor executor(threads, runner, graph.columns, kBytes);
      run_all(graph, executor);
      BOOST_TEST(runner.wrong() == std::vector<int>{}, boost::test_tools::per_element());
      BOOST_TEST(runner.finished_tasks() == kind.tasks);
      BOOST_TEST(runner.unfinished_predecessors() == 0, "seed " << seed);
    }
}

// The first task of host 0 ends only once that of host 1 has started. A thread that took the
// earliest task instead would start a second one on host 0.
BOOST_AUTO_TEST_CASE(a_thread_passes_over_the_tasks_of_a_busy_host) {
  struct Hosts final : sim::TaskRunner {
    int host_of(const sim::TensorTask& task) const override { return gradient_of(task)->node / 10; }
    void run_row(const sim::RowTask& task, int) override {
      const int node = std::get<sim::LocalStep>(task).gradient.node;
      std::unique_lock lock(mutex);
      started.push_back(node);
      changed.notify_all();
      changed.wait(lock, [&] { return started.size() >= 2; });
    }
    void run_columns(const sim::ColumnTask&, sim::ColumnRange) override {}
    void finished(const sim::TensorTask&) override {}
    std::mutex mutex;
    std::condition_variable changed;
    std::vector<int> started;
  } runner;
  sim::Executor executor(2, runner, 10, kBytes);
  auto lock = executor.lock();
  for (const int node : {1, 2, 3, 10}) executor.submit(row(node), {});
  executor.help_until(lock, [] { return false; });
  BOOST_REQUIRE(runner.started.size() == 4U);
  std::sort(runner.started.begin(), runner.started.begin() + 2);
  BOOST_TEST(runner.started == (std::vector{1, 10, 2, 3}), boost::test_tools::per_element());
}

// Many small tasks, so that threads meet at the queue all the time.
BOOST_AUTO_TEST_CASE(a_long_run_of_tiny_tasks_neither_hangs_nor_loses_one) {
  for (const int threads : {2, 4}) {
    const TaskGraph graph =
        tests::random_graph({.tasks = 5000, .columns = 3, .most_predecessors = 3, .reach = 50}, 99);
    GraphRunner runner(graph, threads);
    sim::Executor executor(threads, runner, graph.columns, kBytes);
    run_all(graph, executor);
    BOOST_TEST(runner.wrong().empty());
    BOOST_TEST(runner.finished_tasks() == 5000);
  }
}

// Whatever thread the task ran on: the error comes out of the wait, every time, when no task is
// running any more, and nothing hangs.
BOOST_AUTO_TEST_CASE(an_exception_in_a_task_stops_all_and_comes_out_of_the_wait) {
  for (const int threads : {1, 2, 4})
    for (int thrower = 0; thrower < 60; thrower += 7) {
      const TaskGraph graph = tests::random_graph({.tasks = 60, .columns = 2100}, 5);
      GraphRunner runner(graph, threads);
      sim::Executor executor(threads, runner, graph.columns, kBytes);
      runner.on_run = [&](int task) {
        if (task == thrower) throw Boom(fmt::format("task {}", task));
      };
      BOOST_CHECK_EXCEPTION(run_all(graph, executor), Boom, [&](const Boom& boom) {
        return boom.what() == fmt::format("task {}", thrower);
      });
      BOOST_TEST(runner.running() == 0);
      auto lock = executor.lock();
      const int before = runner.finished_tasks();
      BOOST_CHECK_THROW(executor.help_until(lock, [] { return true; }), Boom);
      BOOST_TEST(runner.finished_tasks() == before);
    }
}

BOOST_AUTO_TEST_CASE(an_executor_may_end_with_work_left) {
  for (const int threads : {1, 2, 4}) {
    const TaskGraph graph = tests::random_graph({.tasks = 50, .columns = 3000}, 8);
    GraphRunner runner(graph, threads);
    sim::Executor executor(threads, runner, graph.columns, kBytes);
    auto lock = executor.lock();
    for (int t = 0; t < 50; ++t) executor.submit(tensor_task(graph, t), {});
  }
}

BOOST_AUTO_TEST_CASE(no_threads_or_no_columns_are_wrong_code) {
  Log log;
  BOOST_CHECK_THROW(sim::Executor(0, log, 5, 8), base::LogicError);
  BOOST_CHECK_THROW(sim::Executor(1, log, 0, 8), base::LogicError);
}

BOOST_AUTO_TEST_SUITE_END()
