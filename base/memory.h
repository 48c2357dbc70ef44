// The memory that this process uses, and may use. All sizes are in bytes.
#pragma once

#include <cstdint>
#include <filesystem>
#include <optional>

namespace consim::base {

/// Returns the minimum of the machine's RAM, the cgroup's limit, as set by `docker run --memory`
/// or Kubernetes, the Slurm job's memory, and the limit on the address space (`ulimit -v`).
std::int64_t usable_memory();

/// Returns the limit on the address space, which mapped files count towards, or 2^62.
std::int64_t address_limit();

/// Returns the smallest memory limit of this process's cgroup (v1 or v2) and its ancestors, or
/// nullopt if there is none. `root` contains proc/ and sys/.
std::optional<std::int64_t> cgroup_memory(const std::filesystem::path& root = "/");

/// Gives freed memory back to the system.
void release_free_memory();
/// Releases free memory, and returns the size of what stays resident.
std::int64_t resident_memory();
/// Returns an upper bound on resident_memory(), which takes microseconds instead of milliseconds.
std::int64_t resident_bound();
/// Returns the largest resident size so far.
std::int64_t peak_memory();
/// Restarts that maximum, if the system allows it.
void reset_peak_memory();

}  // namespace consim::base
