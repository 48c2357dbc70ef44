#include "run/batch/gpu_assignment.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <tuple>
#include <utility>
#include <variant>

#include "base/check.h"
#include "base/cores.h"
#include "base/errors.h"
#include "base/hash.h"
#include "run/batch/shared_folder.h"

namespace consim::run {
namespace {

constexpr off_t kBytesPerGpu = off_t{1} << 16, kBytesPerFolder = off_t{1} << 26;

std::string variable_or(const char* name, const char* otherwise) {
  const char* value = std::getenv(name);
  return value != nullptr && *value != '\0' ? value : otherwise;
}

std::string gpu_lock_file() {
  return fmt::format("{}/consim-gpus-{}", variable_or("TMPDIR", "/tmp"), getuid());
}

[[noreturn]] void refuse_gpu_locks() {
  const std::string cause = std::strerror(errno);
  throw base::InputError({.file = gpu_lock_file(),
                          .what = "can't be locked to assign GPUs to the runs: " + cause,
                          .allowed = "set TMPDIR to a local folder, or choose a device"});
}

// Locks of open file descriptions conflict between threads too, unlike those of F_SETLK.
// Returns false if another holder has the byte.
bool lock_byte(int file, int command, off_t byte) {
  const base::Locking found = set_lock(file, command, byte_range(F_WRLCK, byte, 1));
  if (found == base::Locking::kUnsupported) refuse_gpu_locks();
  return found == base::Locking::kAcquired;
}

void unlock_bytes(int file, off_t begin, off_t end) {
  set_lock(file, F_OFD_SETLK, byte_range(F_UNLCK, begin, end - begin));
}

// Counts the bytes in [begin, end) that other holders have locked. The system reports any one lock.
off_t locked_by_others(int file, off_t begin, off_t end) {
  if (begin >= end) return 0;
  struct flock found = byte_range(F_WRLCK, begin, end - begin);
  if (fcntl(file, F_OFD_GETLK, &found) != 0) refuse_gpu_locks();
  if (found.l_type == F_UNLCK) return 0;
  const off_t first = std::max(begin, found.l_start);
  const off_t last = found.l_len == 0 ? end : std::min(end, found.l_start + found.l_len);
  return locked_by_others(file, begin, first) + (last - first) + locked_by_others(file, last, end);
}

}  // namespace

bool can_use_gpu(const scenarios::Scenario& scenario) {
  return !scenario.run.timing_only &&
         (scenario.script || std::holds_alternative<scenarios::NetworkWorkload>(scenario.workload));
}

std::vector<std::string> gpus_of_batch(const std::vector<PlannedRun>& runs,
                                       const std::string& device,
                                       const std::function<std::vector<std::string>()>& usable) {
  const auto needs_gpu = [](const PlannedRun& run) {
    return run.will_run() && can_use_gpu(run.scenario);
  };
  if (device.empty() || device == "cpu" || std::ranges::none_of(runs, needs_gpu)) return {};
  if (device == "auto") return usable();
  if (device.starts_with("auto:") && usable().empty()) return {};
  return {device};
}

int default_jobs(std::size_t gpus, int cores) {
  if (gpus == 0) return cores;
  const bool has_own_gpus = std::getenv("SLURM_GPUS_PER_TASK") != nullptr;
  const int batches = has_own_gpus ? 1 : base::tasks_on_machine();
  return (static_cast<int>(gpus) + batches - 1) / batches;
}

std::vector<std::string> for_only_job(std::vector<std::string> gpus) {
  if (gpus.size() > 1 && base::tasks_on_machine() == 1)
    for (std::size_t k = 0; k < gpus.size(); ++k) gpus[k] = fmt::format("auto:{}", k);
  return gpus;
}

GpuAssignment::GpuAssignment(std::vector<std::string> gpus, const std::filesystem::path& folder)
    : gpus_(std::move(gpus)) {
  if (gpus_.size() < 2) return;
  const std::string key = std::filesystem::weakly_canonical(folder).string() + '\n' +
                          variable_or("CUDA_VISIBLE_DEVICES", "");
  base::Hash64 hash;
  hash.add_bytes(key.data(), key.size());
  guard_ = static_cast<off_t>(hash.value() >> 32) * kBytesPerFolder;
  file_ = open(gpu_lock_file().c_str(), O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
  if (file_ < 0) refuse_gpu_locks();
}

GpuAssignment::~GpuAssignment() {
  if (file_ < 0) return;
  unlock_bytes(file_, guard_, guard_ + kBytesPerFolder);  // a fork may keep the file open
  close(file_);
}

off_t GpuAssignment::first_byte(std::size_t gpu) const {
  return guard_ + static_cast<off_t>(gpu + 1) * kBytesPerGpu;
}

// The own jobs count first: where each Slurm task sees only its GPUs, equal names are different
// GPUs.
std::size_t GpuAssignment::least_loaded(const std::string& preferred) const {
  std::vector<std::tuple<std::ptrdiff_t, off_t, bool>> loads;
  for (std::size_t gpu = 0; gpu < gpus_.size(); ++gpu) {
    const off_t begin = first_byte(gpu), end = first_byte(gpu + 1);
    const auto is_here = [&](const auto& job) { return begin <= job.second && job.second < end; };
    loads.emplace_back(std::ranges::count_if(locked_, is_here), locked_by_others(file_, begin, end),
                       gpus_[gpu] != preferred);
  }
  return static_cast<std::size_t>(std::ranges::min_element(loads) - loads.begin());
}

std::string GpuAssignment::take(std::size_t job, const std::string& preferred) {
  CONSIM_ASSERT(!gpus_.empty() && !locked_.contains(job), job);
  if (gpus_.size() == 1) return gpus_.front();
  lock_byte(file_, F_OFD_SETLKW, guard_);
  const std::size_t gpu = least_loaded(preferred);
  off_t byte = first_byte(gpu);
  const auto is_own = [&](const auto& other) { return other.second == byte; };
  while (std::ranges::any_of(locked_, is_own) || !lock_byte(file_, F_OFD_SETLK, byte)) ++byte;
  locked_[job] = byte;
  unlock_bytes(file_, guard_, guard_ + 1);
  return gpus_[gpu];
}

void GpuAssignment::release(std::size_t job) {
  if (const auto held = locked_.extract(job)) unlock_bytes(file_, held.mapped(), held.mapped() + 1);
}

}  // namespace consim::run
