#include "models/torch/recorded_step.h"

#include <algorithm>

#include "base/check.h"
#include "models/torch/compute_device.h"

#ifdef CONSIM_CUDA
#include <ATen/cuda/CUDAGraph.h>
#include <c10/cuda/CUDACachingAllocator.h>
#include <torch/version.h>
#if TORCH_VERSION_MAJOR == 2 && TORCH_VERSION_MINOR < 11
#error "PyTorch 2.11 or newer is required: in older versions, concurrent cuBLAS calls can crash"
#endif
#endif
#if __has_include(<ATen/core/GraphImplInterface.h>)  // graph capture for other GPUs
#include <ATen/core/GraphImplInterface.h>
#define CONSIM_OTHER_GRAPHS
#endif

namespace consim::models {

struct RecordedStep::Graph {
  std::function<void()> begin, end, repeat;
};

namespace {

// `others_go_on` is the capture mode in which other threads' GPU calls aren't errors.
template <class Graph, class Calls, class Mode>
[[maybe_unused]] std::unique_ptr<Graph> graph_of(const std::shared_ptr<Calls>& calls,
                                                 Mode others_go_on) {
  return std::make_unique<Graph>(Graph{[=] { calls->capture_begin({0, 0}, others_go_on); },
                                       [=] { calls->capture_end(); }, [=] { calls->replay(); }});
}

}  // namespace

RecordedStep::RecordedStep([[maybe_unused]] at::Device device) {
#ifdef CONSIM_CUDA
  if (device.is_cuda()) {
    graph_ =
        graph_of<Graph>(std::make_shared<at::cuda::CUDAGraph>(), cudaStreamCaptureModeThreadLocal);
    graph_->begin = [begin = graph_->begin] {
      c10::cuda::CUDACachingAllocator::emptyCache();  // memory can't be freed during capture
      begin();
    };
  }
#endif
#ifdef CONSIM_OTHER_GRAPHS
  if (!device.is_cpu() && !device.is_cuda() && at::has_graph_impl(device.type()))
    graph_ = graph_of<Graph>(
        std::shared_ptr<at::GraphImplInterface>(at::create_graph_impl(device.type())),
        at::GraphCaptureMode::ThreadLocal);
#endif
}

RecordedStep::~RecordedStep() = default;

// The first call runs eagerly, because libraries then select their algorithms, which can't be
// captured. Capturing doesn't execute the work, so a replay follows.
void RecordedStep::run(const std::function<void()>& work) {
  CONSIM_ASSERT(can_record());
  if (runs_ == 0) {
    work();
  } else if (runs_ == 1) {
    const ExclusiveGpuLock exclusive;
    graph_->begin();
    work();
    graph_->end();
  }
  if (runs_ > 0) graph_->repeat();
  runs_ = std::min(runs_ + 1, 2);
}

}  // namespace consim::models
