// The number of CPU cores that this process may use: the default for threads and parallel runs.
#pragma once

#include <filesystem>
#include <optional>

namespace consim::base {

/// Returns the minimum of these limits, and at least 1:
///
///   the CPU affinity mask
///   the CPU quota of the cgroup, as set by `docker run --cpus`, Kubernetes or systemd
///   SLURM_CPUS_PER_TASK
///   SLURM_CPUS_ON_NODE, or else all cores, divided among the tasks that srun or mpirun has started
///   on this machine
int usable_cores();

/// Returns the number of tasks that srun or mpirun has started on this machine, or else 1.
int tasks_on_machine();

/// Returns the smallest CPU quota of this process's cgroup (v1 or v2) and its ancestors, rounded up
/// to whole cores, or nullopt if there is no quota. `root` contains proc/ and sys/.
std::optional<int> cgroup_cores(const std::filesystem::path& root = "/");

}  // namespace consim::base
