// Selects and sets up the devices that LibTorch computes on: the CPU or GPUs.
//
//   const std::vector<at::Device> devices = compute_devices("auto");   // all GPUs, or the CPU
//   set_up_gpus(/*tf32=*/false);                                       // once
//   use_own_stream(devices[1]);                       // on each thread that uses this GPU
//
// GPUs need a LibTorch build that supports them; Debian's doesn't.
#pragma once

#include <c10/core/Device.h>

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "sim/learning/learner/learner.h"

namespace consim::models {

/// Resolves a device name: "auto", "cpu", "cuda" (the first GPU), "cuda:1", or another LibTorch
/// device type. An empty name, used when nothing is trained, means the CPU. Only "auto" can return
/// more than one device. "auto:2" rotates the list to start at the third GPU, so that concurrent
/// processes start on different ones. "auto" skips GPUs on which no kernel runs. Throws InputError
/// if a named device isn't available.
std::vector<at::Device> compute_devices(const std::string& name);

/// Enables deterministic GPU algorithms (torch.use_deterministic_algorithms lists the exceptions)
/// and turns TF32 on or off, for the whole process. Call it before using a GPU.
void set_up_gpus(bool tf32);

/// Gives the calling thread its own GPU stream, so that its work can overlap with other threads'.
void use_own_stream(at::Device device);

// A process-wide reader-writer lock for GPU access.
//
//   const SharedGpuLock shared;          // held while the thread uses a GPU
//   {
//     const ExclusiveGpuLock exclusive;  // waits until other threads release their locks
//     record();
//   }
//
// Graph capture (recorded_step.h) needs exclusive access. During capture, LibTorch changes global
// state such as the default generator. Capture also fails if another thread uses the same stream,
// and LibTorch's pool has only 32 streams.

class SharedGpuLock {
 public:
  SharedGpuLock();
  ~SharedGpuLock();
  SharedGpuLock(const SharedGpuLock&) = delete;
  SharedGpuLock& operator=(const SharedGpuLock&) = delete;
};

/// Temporarily replaces the calling thread's SharedGpuLock, which it must hold, by an exclusive
/// lock.
class ExclusiveGpuLock {
 public:
  ExclusiveGpuLock();
  ~ExclusiveGpuLock();
  ExclusiveGpuLock(const ExclusiveGpuLock&) = delete;
  ExclusiveGpuLock& operator=(const ExclusiveGpuLock&) = delete;
};

// Wraps a worker so that each of its calls holds a SharedGpuLock.
//
//   auto worker = make_gpu_worker(device, [&] { return make_torch_worker(learner, device); });
//
// Errors: InputError if the GPU runs out of memory.

std::unique_ptr<sim::LearnerWorker> make_gpu_worker(
    const std::string& device, const std::function<std::unique_ptr<sim::LearnerWorker>()>& make);

}  // namespace consim::models
