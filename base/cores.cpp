#include "base/cores.h"

#include <sched.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <fstream>
#include <limits>

#include "base/cgroups.h"

namespace consim::base {
namespace {

constexpr int kUnlimitedCores = std::numeric_limits<int>::max();

// Returns the positive integer that an environment variable begins with, or else `otherwise`.
int count_in(const char* variable, int otherwise) {
  const char* text = std::getenv(variable);
  const int count = text == nullptr ? 0 : std::atoi(text);
  return count > 0 ? count : otherwise;
}

// Without a quota, cgroup v2 has "max" and v1 has -1.
int quota_of(const std::filesystem::path& group) {
  std::int64_t quota = 0, period = 0;
  if (std::ifstream both(group / "cpu.max"); both) {
    both >> quota >> period;
  } else {
    std::ifstream(group / "cpu.cfs_quota_us") >> quota;
    std::ifstream(group / "cpu.cfs_period_us") >> period;
  }
  if (quota <= 0 || period <= 0) return kUnlimitedCores;
  return static_cast<int>(std::min<std::int64_t>((quota - 1) / period + 1, kUnlimitedCores));
}

}  // namespace

std::optional<int> cgroup_cores(const std::filesystem::path& root) {
  int cores = kUnlimitedCores;
  for (const std::filesystem::path& group : cgroup_folders("cpu", root))
    cores = std::min(cores, quota_of(group));
  if (cores == kUnlimitedCores) return std::nullopt;
  return cores;
}

int tasks_on_machine() {
  return std::max({count_in("OMPI_COMM_WORLD_LOCAL_SIZE", 1), count_in("MPI_LOCALNRANKS", 1),
                   count_in("SLURM_STEP_TASKS_PER_NODE", 1)});
}

int usable_cores() {
  const auto online = static_cast<int>(sysconf(_SC_NPROCESSORS_ONLN));
  cpu_set_t mask;  // too small beyond 1024 cores
  const int allowed = sched_getaffinity(0, sizeof mask, &mask) == 0 ? CPU_COUNT(&mask) : online;
  // Tasks on one machine may all have the same mask, and share a job's or a container's limit.
  const int shared =
      std::min({online, count_in("SLURM_CPUS_ON_NODE", online), cgroup_cores().value_or(online)});
  const int tasks = tasks_on_machine();
  return std::max(1, std::min({allowed, shared / tasks, count_in("SLURM_CPUS_PER_TASK", online)}));
}

}  // namespace consim::base
