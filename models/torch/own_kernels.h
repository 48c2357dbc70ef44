// Decides when consim's custom CPU kernels can replace LibTorch's operators, and selects them.
#pragma once

#include <ATen/core/Tensor.h>
#include <torch/csrc/jit/frontend/tracer.h>

#include "models/torch/kernels/convolution.h"
#include "models/torch/kernels/product.h"
#include "models/torch/work_counter.h"

namespace consim::models {

/// Whether LibTorch's operators must be used: during FLOP counting or tracing, and unless x is a
/// float32 CPU tensor.
inline bool needs_operators(const at::Tensor& x) {
  return is_counting_work() || torch::jit::tracer::isTracing() || !x.is_cpu() ||
         x.scalar_type() != at::kFloat;
}

struct Kernels {
  const kernels::Convolution *winograd = nullptr, *patches = nullptr;
  kernels::Multiply product = nullptr;
};

/// Returns the best kernels for this CPU. All are null without AVX2.
inline Kernels cpu_kernels() {
#ifdef __x86_64__
  using namespace kernels;
  if (__builtin_cpu_supports("avx512f"))
    return {&avx512::kWinograd, &avx512::kPatches, avx512::product};
  if (__builtin_cpu_supports("avx2") && __builtin_cpu_supports("fma"))
    return {&avx2::kWinograd, &avx2::kPatches, avx2::product};
#endif
  return {};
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
