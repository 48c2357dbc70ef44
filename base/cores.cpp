#include "base/cores.h"

#include <sched.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <fstream>
#include <limits>
#include <string>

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

// A container may see its own group at the mount point, but the host's path in /proc.
int smallest_quota(std::filesystem::path mount, const std::filesystem::path& group) {
  int cores = quota_of(mount);
  for (const std::filesystem::path& name : group.relative_path())
    cores = std::min(cores, quota_of(mount /= name));
  return cores;
}

}  // namespace

std::optional<int> cgroup_cores(const std::filesystem::path& root) {
  const std::filesystem::path mounts = root / "sys/fs/cgroup";
  int cores = kUnlimitedCores;
  std::ifstream lines(root / "proc/self/cgroup");  // "4:cpu,cpuacct:/job" in v1, "0::/job" in v2
  for (std::string id, controllers, group; std::getline(lines, id, ':') &&
                                           std::getline(lines, controllers, ':') &&
                                           std::getline(lines, group);) {
    if (controllers.empty())
      cores = std::min(cores, smallest_quota(mounts, group));
    else if (("," + controllers + ",").find(",cpu,") != std::string::npos)
      cores = std::min(cores, smallest_quota(mounts / "cpu", group));
  }
  if (cores == kUnlimitedCores) return std::nullopt;
  return cores;
}

int usable_cores() {
  const auto online = static_cast<int>(sysconf(_SC_NPROCESSORS_ONLN));
  cpu_set_t mask;  // too small beyond 1024 cores
  const int allowed = sched_getaffinity(0, sizeof mask, &mask) == 0 ? CPU_COUNT(&mask) : online;
  // Tasks on one machine may all have the same mask, and share a job's or a container's limit.
  const int shared =
      std::min({online, count_in("SLURM_CPUS_ON_NODE", online), cgroup_cores().value_or(online)});
  const int tasks =
      std::max({count_in("OMPI_COMM_WORLD_LOCAL_SIZE", 1), count_in("MPI_LOCALNRANKS", 1),
                count_in("SLURM_STEP_TASKS_PER_NODE", 1)});
  return std::max(1, std::min({allowed, shared / tasks, count_in("SLURM_CPUS_PER_TASK", online)}));
}

}  // namespace consim::base
