// The number of jobs of a batch, and the GPU that each of them gets.
#include "run/batch/gpu_assignment.h"

#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <boost/test/unit_test.hpp>
#include <cstdlib>
#include <memory>

#include "base/random.h"
#include "tests/scenarios/sweep_files.h"

namespace consim::run {
BOOST_AUTO_TEST_SUITE(gpus_of_jobs)

namespace {

using Names = std::vector<std::string>;
const Names kThreeGpus = {"cuda:0", "cuda:1", "cuda:2"};

}  // namespace

BOOST_AUTO_TEST_CASE(a_new_job_gets_the_gpu_that_has_become_free) {
  const base::TemporaryFolder folder;
  GpuAssignment gpus(kThreeGpus, folder.path());
  for (std::size_t job = 0; job < 3; ++job) BOOST_TEST(gpus.take(job) == kThreeGpus[job]);
  gpus.release(1);
  BOOST_TEST(gpus.take(3) == "cuda:1");
  gpus.release(3);
  gpus.release(99);
  BOOST_TEST(gpus.take(4, "cuda:2") == "cuda:1");
  BOOST_TEST(gpus.take(5, "cuda:2") == "cuda:2");
}

BOOST_AUTO_TEST_CASE(separate_workers_always_choose_a_least_loaded_gpu) {
  const base::TemporaryFolder folder;
  base::RandomStream random(1, base::Purpose::kInitialParameters);
  std::array<std::unique_ptr<GpuAssignment>, 20> workers;
  std::array<std::size_t, 20> gpu_of{};
  std::array<int, 3> loads{};
  for (int event = 0; event < 500; ++event) {
    const std::size_t k = random.bits64() % workers.size();
    if (workers[k]) {
      workers[k].reset();
      --loads[gpu_of[k]];
      continue;
    }
    workers[k] = std::make_unique<GpuAssignment>(kThreeGpus, folder.path());
    gpu_of[k] = std::stoul(workers[k]->take(0).substr(5));
    BOOST_TEST_REQUIRE(loads[gpu_of[k]] == std::ranges::min(loads));
    ++loads[gpu_of[k]];
  }
}

BOOST_AUTO_TEST_CASE(all_jobs_of_another_batch_count_but_only_in_the_same_folder) {
  const base::TemporaryFolder folder, other;
  GpuAssignment first(kThreeGpus, folder.path());
  for (std::size_t job = 0; job < 5; ++job) first.take(job);  // 2, 2 and 1 jobs
  BOOST_TEST(GpuAssignment(kThreeGpus, folder.path()).take(0) == "cuda:2");
  BOOST_TEST(GpuAssignment(kThreeGpus, other.path()).take(0) == "cuda:0");
}

BOOST_AUTO_TEST_CASE(a_process_that_dies_frees_its_gpu) {
  const base::TemporaryFolder folder;
  const pid_t child = fork();
  if (child == 0) {
    GpuAssignment gpus(kThreeGpus, folder.path());
    _exit(gpus.take(0) == "cuda:0" ? 0 : 1);
  }
  int status = 1;
  waitpid(child, &status, 0);
  BOOST_TEST(status == 0);
  BOOST_TEST(GpuAssignment(kThreeGpus, folder.path()).take(0) == "cuda:0");
}

BOOST_AUTO_TEST_CASE(by_default_each_gpu_has_one_job) {
  BOOST_TEST(default_jobs(0, 64) == 64);
  BOOST_TEST(default_jobs(1, 64) == 1);
  BOOST_TEST(default_jobs(8, 64) == 8);
  BOOST_TEST(for_only_job(kThreeGpus) == Names({"auto:0", "auto:1", "auto:2"}));
  setenv("SLURM_STEP_TASKS_PER_NODE", "4(x2)", 1);
  BOOST_TEST(default_jobs(8, 16) == 2);
  BOOST_TEST(for_only_job(kThreeGpus) == kThreeGpus);
  setenv("SLURM_GPUS_PER_TASK", "2", 1);
  BOOST_TEST(default_jobs(2, 16) == 2);
  unsetenv("SLURM_GPUS_PER_TASK");
  unsetenv("SLURM_STEP_TASKS_PER_NODE");
}

BOOST_AUTO_TEST_CASE(only_runs_that_train_a_model_need_gpus) {
  std::vector<PlannedRun> runs = plan_batch(scenarios::Files("axes.seed = [1]").points(), {}).runs;
  const auto gpus = [&](const char* device, const Names& usable = kThreeGpus) {
    return gpus_of_batch(runs, device, [&] { return usable; });
  };
  runs[0].scenario.workload = scenarios::NetworkWorkload();
  BOOST_TEST(gpus("auto") == kThreeGpus);
  BOOST_TEST(gpus("cuda:2") == Names{"cuda:2"});
  BOOST_TEST(gpus("auto:2") == Names{"auto:2"});
  BOOST_TEST(gpus("auto:2", {}).empty());
  BOOST_TEST(gpus("cpu").empty());
  runs[0].scenario.run.timing_only = true;
  BOOST_TEST(gpus("auto").empty());
  runs[0].scenario.run.timing_only = false;
  runs[0].scenario.workload = models::QuadraticConfig();
  BOOST_TEST(gpus("auto").empty());
}

BOOST_AUTO_TEST_SUITE_END()
}  // namespace consim::run
