// Captures a GPU training step as a graph (a CUDA graph on NVIDIA GPUs) and replays it.
//
// An operator of a small model runs for a few microseconds on a GPU, which is less than it takes to
// launch it. Replaying a captured graph launches all operators with one call.
//
//   RecordedStep step(device);
//   step.run([&] { y = f(x); });       // the first call runs eagerly, the second captures
//   x.copy_(more);
//   step.run([&] { y = f(x); });       // replays the graph with the new values of x
//
// Requires that the work is the same each time, has no data-dependent control flow, and keeps its
// tensors at fixed addresses. All calls must come from one thread that has its own stream and holds
// a SharedGpuLock (compute_device.h).
#pragma once

#include <c10/core/Device.h>

#include <functional>
#include <memory>

namespace consim::models {

class RecordedStep {
 public:
  explicit RecordedStep(at::Device device);
  ~RecordedStep();

  /// Whether LibTorch supports graph capture on this device.
  bool can_record() const { return graph_ != nullptr; }
  /// Requires can_record().
  void run(const std::function<void()>& work);

 private:
  struct Graph;
  std::unique_ptr<Graph> graph_;
  int runs_ = 0;
};

}  // namespace consim::models
