#include "base/memory.h"

#include <malloc.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <cmath>
#include <cstdlib>
#include <fstream>
#include <string>
#include <string_view>

#include "base/cgroups.h"

namespace consim::base {
namespace {

// Without a limit, cgroup v2 has "max", and v1 has nearly 2^63.
constexpr std::int64_t kUnlimitedBytes = std::int64_t{1} << 62;

std::int64_t bytes_in(const char* file, const std::string& field) {
  std::ifstream lines(std::string("/proc/self/") + file);
  for (std::string line; std::getline(lines, line);)
    if (line.starts_with(field)) return 1024 * std::atoll(line.c_str() + field.size());
  return 0;
}

// The resident size counts a page of shared memory once for each mapping, and all replicas of a
// model map the same frozen weights.
std::int64_t counted_repeatedly() {
  const std::int64_t once = bytes_in("smaps_rollup", "Pss_Shmem:");
  return once == 0 ? 0 : bytes_in("status", "RssShmem:") - once;
}

// Returns the positive integer that the first such environment variable begins with, or 1.
std::int64_t first_count(std::initializer_list<const char*> variables) {
  for (const char* variable : variables)
    if (const char* text = std::getenv(variable); text != nullptr && std::atoll(text) > 0)
      return std::atoll(text);
  return 1;
}

// Returns `count` times one of Slurm's sizes. The default unit is MiB, and 0 means the whole node.
std::int64_t slurm_bytes(const char* variable, std::int64_t count) {
  const char* text = std::getenv(variable);
  if (text == nullptr) return kUnlimitedBytes;
  char* unit = nullptr;
  const auto number = static_cast<double>(std::strtoll(text, &unit, 10));
  const std::size_t place = std::string_view("KkMmGgTt").find(*unit == '\0' ? 'M' : *unit);
  if (number <= 0 || place == std::string_view::npos) return kUnlimitedBytes;
  const double bytes = std::ldexp(number, 10 * static_cast<int>(place / 2 + 1));
  return static_cast<std::int64_t>(
      std::min(bytes * static_cast<double>(count), static_cast<double>(kUnlimitedBytes)));
}

// Returns the job's memory on this node. Only some sites enforce it with a cgroup.
std::int64_t slurm_memory() {
  const std::int64_t cpus =
      first_count({"SLURM_CPUS_ON_NODE", "SLURM_JOB_CPUS_PER_NODE", "SLURM_CPUS_PER_TASK"});
  return std::min({slurm_bytes("SLURM_MEM_PER_NODE", 1), slurm_bytes("SLURM_MEM_PER_CPU", cpus)});
}

}  // namespace

std::optional<std::int64_t> cgroup_memory(const std::filesystem::path& root) {
  std::int64_t smallest = kUnlimitedBytes;
  for (const std::filesystem::path& group : cgroup_folders("memory", root))
    for (const char* name : {"memory.max", "memory.high", "memory.limit_in_bytes"})
      if (std::int64_t limit = 0; std::ifstream(group / name) >> limit && limit > 0)
        smallest = std::min(smallest, limit);
  if (smallest == kUnlimitedBytes) return std::nullopt;
  return smallest;
}

std::int64_t address_limit() {
  rlimit addresses{RLIM_INFINITY, RLIM_INFINITY};
  getrlimit(RLIMIT_AS, &addresses);
  return static_cast<std::int64_t>(std::min<rlim_t>(addresses.rlim_cur, kUnlimitedBytes));
}

std::int64_t usable_memory() {
  const std::int64_t ram = std::int64_t{sysconf(_SC_PHYS_PAGES)} * sysconf(_SC_PAGESIZE);
  return std::min({ram, cgroup_memory().value_or(ram), slurm_memory(), address_limit()});
}

void release_free_memory() { malloc_trim(0); }

std::int64_t resident_memory() {
  release_free_memory();
  return bytes_in("status", "VmRSS:") - counted_repeatedly();
}

std::int64_t resident_bound() { return bytes_in("status", "VmRSS:"); }

std::int64_t peak_memory() { return bytes_in("status", "VmHWM:") - counted_repeatedly(); }

void reset_peak_memory() {
  release_free_memory();
  std::ofstream("/proc/self/clear_refs") << 5;
}

}  // namespace consim::base
