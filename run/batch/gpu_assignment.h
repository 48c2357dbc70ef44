// Decides how many runs of a batch or sweep execute at once, and which GPU each of them gets.
//
//   const auto gpus = gpus_of_batch(batch.runs, "auto", models::usable_gpus);   // cuda:0, cuda:1
//   const int jobs = default_jobs(gpus.size(), base::usable_cores());           // 2
//   GpuAssignment assignment(gpus, "results");
//   start(run, assignment.take(run));        // when the run starts
//   assignment.release(run);                 // when it has ended
//
// A run gets the GPU with the fewest running jobs. All of a user's processes on one machine that
// work on the same folder and have the same CUDA_VISIBLE_DEVICES see each other's jobs, so the
// workers of an executor can choose for themselves. Each job locks one byte of an empty file in the
// temporary directory, and the system releases it if the process dies.
#pragma once

#include <sys/types.h>

#include <cstddef>
#include <filesystem>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "run/batch/plan.h"

namespace consim::run {

/// Returns whether a run trains a model or launches a script, and so could use a GPU.
bool can_use_gpu(const scenarios::Scenario& scenario);

/// Returns the GPUs that the runs share: all for the device "auto", the named one for another
/// device, and none for "cpu" or if no run needs one. `usable` is called only if necessary.
std::vector<std::string> gpus_of_batch(const std::vector<PlannedRun>& runs,
                                       const std::string& device,
                                       const std::function<std::vector<std::string>()>& usable);

/// Returns the default number of concurrent runs: one per GPU, or one per core without GPUs. The
/// batches that srun or mpirun has started on one machine divide the GPUs that they all see.
int default_jobs(std::size_t gpus, int cores);

/// Renames several GPUs to "auto:0", "auto:1" and so on, unless srun or mpirun has started other
/// batches on this machine. A job then begins with its GPU, but may spread over the others.
std::vector<std::string> for_only_job(std::vector<std::string> gpus);

class GpuAssignment {
 public:
  /// Throws InputError if there are several GPUs, and the lock file can't be opened.
  GpuAssignment(std::vector<std::string> gpus, const std::filesystem::path& folder);
  ~GpuAssignment();
  GpuAssignment(const GpuAssignment&) = delete;
  GpuAssignment& operator=(const GpuAssignment&) = delete;

  /// Returns the GPU for a job that starts now; there must be one. Among equally loaded GPUs it
  /// chooses `preferred`, on which the process may already have a context, or else the first.
  std::string take(std::size_t job, const std::string& preferred = "");
  /// Frees the GPU of a job, if it has one.
  void release(std::size_t job);

 private:
  /// Returns the first of the bytes that the jobs on a GPU lock.
  off_t first_byte(std::size_t gpu) const;
  std::size_t least_loaded(const std::string& preferred) const;

  std::vector<std::string> gpus_;
  int file_ = -1;
  off_t guard_ = 0;                      ///< byte that is locked while a GPU is being chosen
  std::map<std::size_t, off_t> locked_;  ///< byte of each running job
};

}  // namespace consim::run
