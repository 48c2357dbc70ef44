#include "models/installed_gpus.h"

#include <dlfcn.h>
#include <unistd.h>

#include <cstdlib>
#include <string_view>

namespace consim::models {
namespace {

// Slurm sets "NoDevFiles" in jobs without a GPU.
bool are_gpus_hidden() {
  const char* variable = std::getenv("CUDA_VISIBLE_DEVICES");
  if (variable == nullptr) return false;
  const std::string_view list = variable;
  return list.empty() || list.starts_with('-') || list == "NoDevFiles";
}

}  // namespace

bool has_nvidia_gpu() {
  if (are_gpus_hidden()) return false;
  static void* const kNvml = dlopen("libnvidia-ml.so.1", RTLD_LAZY | RTLD_LOCAL);
  if (kNvml == nullptr) return false;
  const auto start = reinterpret_cast<int (*)()>(dlsym(kNvml, "nvmlInit_v2"));
  const auto count = reinterpret_cast<int (*)(unsigned*)>(dlsym(kNvml, "nvmlDeviceGetCount_v2"));
  unsigned gpus = 0;
  if (start != nullptr && count != nullptr && start() == 0 && count(&gpus) == 0) return gpus > 0;
  return access("/dev/nvidiactl", F_OK) == 0;  // NVML fails after an upgrade, until a reboot
}

bool may_have_gpu() {
  return has_nvidia_gpu() || access("/dev/kfd", F_OK) == 0 || access("/dev/dri", F_OK) == 0;
}

std::string note_on_unused_gpu(const std::string& reason) {
  return "this run computes on the CPU, although the machine has a GPU: " + reason;
}

}  // namespace consim::models
