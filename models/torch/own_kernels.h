// When consim's own loops may compute in place of LibTorch's operators, and which ones.
#pragma once

#include <ATen/core/Tensor.h>
#include <torch/csrc/jit/frontend/tracer.h>

#include "models/torch/kernels/convolution.h"
#include "models/torch/kernels/product.h"
#include "models/torch/work_counter.h"

namespace consim::models {

/// True if the operators are counted or exported, or if x isn't float32 on a processor.
inline bool needs_operators(const at::Tensor& x) {
  return is_counting_work() || torch::jit::tracer::isTracing() || !x.is_cpu() ||
         x.scalar_type() != at::kFloat;
}

struct Kernels {
  const kernels::Convolution *winograd = nullptr, *patches = nullptr;
  kernels::Multiply product = nullptr;
};

/// All are null without AVX2.
inline Kernels kernels_of_processor() {
#ifdef __x86_64__
  using namespace kernels;
  if (__builtin_cpu_supports("avx512f"))
    return {&avx512::kWinograd, &avx512::kPatches, avx512::product};
  if (__builtin_cpu_supports("avx2") && __builtin_cpu_supports("fma"))
    return {&avx2::kWinograd, &avx2::kPatches, avx2::product};
#endif
  return {};
}

/// x with the channels of each pixel side by side, as the loops need them. Copies only if it must.
inline at::Tensor side_by_side(const at::Tensor& x) {
  return x.contiguous(at::MemoryFormat::ChannelsLast);
}

/// Null if the tensor is undefined.
inline float* numbers_of(const at::Tensor& tensor) {
  return tensor.defined() ? tensor.data_ptr<float>() : nullptr;
}

}  // namespace consim::models
