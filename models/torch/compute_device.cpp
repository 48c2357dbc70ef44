#include "models/torch/compute_device.h"

#include <ATen/Context.h>
#include <ATen/ops/ones.h>
#include <c10/core/DeviceGuard.h>
#include <c10/core/impl/VirtualGuardImpl.h>
#include <c10/util/Exception.h>
#include <fmt/format.h>
#include <torch/version.h>

#include <algorithm>
#include <charconv>
#include <cstdlib>
#include <mutex>
#include <optional>
#include <shared_mutex>
#include <string_view>
#include <type_traits>
#include <utility>

#include "base/errors.h"

namespace consim::models {

namespace {

constexpr const char* kAnyDevice = "expected auto, cpu, or a GPU such as cuda or cuda:1";

base::InputError device_error(const std::string& name, const std::string& reason,
                              const char* allowed = kAnyDevice) {
  return base::InputError({.file = "--device " + name, .what = reason, .allowed = allowed});
}

// Returns the number of devices, or nullopt if LibTorch was built without this device type.
std::optional<int> devices_of_type(at::DeviceType type) {
  if (!c10::impl::hasDeviceGuardImpl(type)) return std::nullopt;
  return c10::impl::VirtualGuardImpl(type).deviceCount();
}

// Returns why no kernel runs on a GPU, for example because LibTorch has none for it, or else "".
std::string obstacle_on(at::Device gpu) try {
  const c10::DeviceGuard current(gpu);
  at::ones({1}, at::TensorOptions(gpu));
  return "";
} catch (const c10::Error& error) {
  const std::string reason = error.what_without_backtrace();
  return "LibTorch can't compute on it: " + reason.substr(0, reason.find('\n'));
}

std::vector<at::Device> all_gpus() {
  for (const at::DeviceType type : {at::kCUDA, at::kXPU}) {
    std::vector<at::Device> found;
    for (int i = 0; i < devices_of_type(type).value_or(0); ++i)
      found.emplace_back(type, static_cast<c10::DeviceIndex>(i));
    std::erase_if(found, [](at::Device gpu) { return !obstacle_on(gpu).empty(); });
    if (!found.empty()) return found;
  }
  return {};
}

// Parses the starting index of "auto" or "auto:2". Returns nullopt for other names.
std::optional<std::size_t> first_gpu(const std::string& name) {
  if (name == "auto") return 0;
  if (!name.starts_with("auto:")) return std::nullopt;
  std::size_t number = 0;
  const char* const end = name.data() + name.size();
  const auto [stop, error] = std::from_chars(name.data() + 5, end, number);
  return error == std::errc() && stop == end ? std::optional(number) : std::nullopt;
}

at::Device device_named(const std::string& name) {
  try {
    return at::Device(name);
  } catch (const c10::Error&) {
    throw device_error(name, "LibTorch knows no such device");
  }
}

}  // namespace

std::vector<at::Device> compute_devices(const std::string& name) {
  if (const auto first = first_gpu(name)) {
    std::vector<at::Device> gpus = all_gpus();
    if (gpus.empty()) return {at::kCPU};
    std::ranges::rotate(gpus, gpus.begin() + static_cast<std::ptrdiff_t>(*first % gpus.size()));
    return gpus;
  }
  if (name.empty()) return {at::kCPU};
  at::Device device = device_named(name);
  if (device.is_cpu()) return {at::kCPU};
  const std::optional<int> count = devices_of_type(device.type());
  if (!count)
    throw device_error(
        name, fmt::format("this LibTorch ({}) was built without support for it", TORCH_VERSION),
        "expected auto or cpu; docs/gpu.md explains how to use a GPU");
  if (!device.has_index()) device.set_index(0);
  if (device.index() >= *count)
    throw device_error(
        name, *count == 0 ? "LibTorch finds no such device"
                          : fmt::format("this machine has only {} of these devices", *count));
  if (const std::string obstacle = obstacle_on(device); !obstacle.empty())
    throw device_error(name, obstacle);
  return {device};
}

void set_up_gpus(bool tf32) {
  at::Context& context = at::globalContext();
  context.setAllowTF32CuBLAS(tf32);
  context.setAllowTF32CuDNN(tf32);
  context.setBenchmarkCuDNN(false);
  context.setDeterministicCuDNN(true);
  context.setDeterministicAlgorithms(true, /*warn_only=*/true);
#if TORCH_VERSION_MAJOR >= 2  // fused attention draws its dropout from a generator of its own
  context.setSDPUseFlash(false);
  context.setSDPUseMemEfficient(false);
#endif
#if TORCH_VERSION_MAJOR > 2 || (TORCH_VERSION_MAJOR == 2 && TORCH_VERSION_MINOR >= 5)
  context.setSDPUseCuDNN(false);
#endif
#if TORCH_VERSION_MAJOR > 2 || (TORCH_VERSION_MAJOR == 2 && TORCH_VERSION_MINOR >= 2)
  context.setDeterministicFillUninitializedMemory(false);  // it is never read
#endif
  setenv("CUBLAS_WORKSPACE_CONFIG", ":4096:8", /*overwrite=*/0);  // needed for deterministic cuBLAS
}

void use_own_stream(at::Device device) {
  const c10::impl::VirtualGuardImpl devices(device.type());
  devices.setDevice(device);
  devices.exchangeStream(devices.getStreamFromGlobalPool(device));
}

namespace {

// A thread that wants exclusive access holds `g_entrance` while it waits. Otherwise a steady stream
// of shared locks could starve it.
std::mutex g_entrance;
std::shared_mutex g_gpus;

}  // namespace

SharedGpuLock::SharedGpuLock() {
  const std::lock_guard entrance(g_entrance);
  g_gpus.lock_shared();
}

SharedGpuLock::~SharedGpuLock() { g_gpus.unlock_shared(); }

ExclusiveGpuLock::ExclusiveGpuLock() {
  g_gpus.unlock_shared();
  g_entrance.lock();
  g_gpus.lock();
}

ExclusiveGpuLock::~ExclusiveGpuLock() {
  g_gpus.unlock();
  g_gpus.lock_shared();
  g_entrance.unlock();
}

namespace {

// Whether the GPU is out of memory. cuDNN convolutions report this only as finding no algorithm.
bool is_out_of_memory(const c10::Error& error) {
  return dynamic_cast<const c10::OutOfMemoryError*>(&error) != nullptr ||
         std::string_view(error.what()).find("unable to find an engine") != std::string_view::npos;
}

class GpuWorker final : public sim::LearnerWorker {
 public:
  GpuWorker(std::string device, const std::function<std::unique_ptr<sim::LearnerWorker>()>& make)
      : device_(std::move(device)) {
    with_shared_lock([&] { worker_ = make(); });
  }
  // Destroying the worker destroys its captured graph, which needs exclusive access.
  ~GpuWorker() override {
    const SharedGpuLock shared;
    const ExclusiveGpuLock exclusive;
    worker_.reset();
  }

  void end_early_if(sim::IsStopped is_stopped) override {
    worker_->end_early_if(std::move(is_stopped));
  }
  double loss_and_gradient(sim::BatchPlace place, sim::ConstRow parameters, sim::Row buffers,
                           sim::Row gradient) override {
    return with_shared_lock(
        [&] { return worker_->loss_and_gradient(place, parameters, buffers, gradient); });
  }
  void half_gradient(sim::BatchPlace place, sim::ConstRow parameters, sim::Row buffers,
                     sim::Row gradient) override {
    with_shared_lock([&] { worker_->half_gradient(place, parameters, buffers, gradient); });
  }
  void statistics(std::int64_t part, sim::ConstRow parameters, sim::Row buffers) override {
    with_shared_lock([&] { worker_->statistics(part, parameters, buffers); });
  }
  sim::Score evaluate(sim::Split split, std::int64_t part, sim::ConstRow parameters,
                      sim::ConstRow buffers) override {
    return with_shared_lock([&] { return worker_->evaluate(split, part, parameters, buffers); });
  }
  std::int64_t sample_gradient(std::int64_t part, sim::ConstRow parameters, sim::ConstRow buffers,
                               sim::Row gradient) override {
    return with_shared_lock(
        [&] { return worker_->sample_gradient(part, parameters, buffers, gradient); });
  }
  std::int64_t hessian_product(std::int64_t part, sim::ConstRow parameters, sim::ConstRow buffers,
                               sim::Row vector) override {
    return with_shared_lock(
        [&] { return worker_->hessian_product(part, parameters, buffers, vector); });
  }

 private:
  template <class Work>
  std::invoke_result_t<Work> with_shared_lock(const Work& work) {
    const SharedGpuLock shared;
    try {
      return work();
    } catch (const c10::Error& error) {
      if (!is_out_of_memory(error)) throw;
      const std::string reason = error.what_without_backtrace();
      throw base::InputError(
          {.file = "--device " + device_,
           .what = "LibTorch says: " + reason.substr(0, reason.find('\n')),
           .allowed =
               "expected enough memory on the GPU; use fewer --threads or a smaller batch_size"});
    }
  }

  std::string device_;
  std::unique_ptr<sim::LearnerWorker> worker_;
};

}  // namespace

std::unique_ptr<sim::LearnerWorker> make_gpu_worker(
    const std::string& device, const std::function<std::unique_ptr<sim::LearnerWorker>()>& make) {
  return std::make_unique<GpuWorker>(device, make);
}

}  // namespace consim::models
