// Decides when consim's custom CPU kernels can replace LibTorch's operators.
#pragma once

#include <ATen/core/Tensor.h>
#include <torch/csrc/jit/frontend/tracer.h>

#include "models/kernels/selection.h"
#include "models/torch/work_counter.h"

namespace consim::models {

/// Whether LibTorch's operators must be used: during FLOP counting or tracing, and unless x is a
/// float32 CPU tensor.
inline bool needs_operators(const at::Tensor& x) {
  return is_counting_work() || torch::jit::tracer::isTracing() || !x.is_cpu() ||
         x.scalar_type() != at::kFloat;
}

/// Returns x in the channels-last format that the kernels need. Copies only if necessary.
inline at::Tensor channels_last(const at::Tensor& x) {
  return x.contiguous(at::MemoryFormat::ChannelsLast);
}

/// Returns the tensor's data pointer, or null if the tensor is undefined.
inline float* data_of(const at::Tensor& tensor) {
  return tensor.defined() ? tensor.data_ptr<float>() : nullptr;
}

}  // namespace consim::models
