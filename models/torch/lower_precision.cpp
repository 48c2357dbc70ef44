#include "models/torch/lower_precision.h"

#include <ATen/autocast_mode.h>
#include <ATen/core/dispatch/Dispatcher.h>
#include <torch/library.h>
#include <torch/version.h>

#include <span>

#include "base/errors.h"

namespace consim::models {
namespace {

bool has_bfloat16_instructions() {
#ifdef __x86_64__
  return __builtin_cpu_supports("avx512bf16") != 0;
#else
  return false;
#endif
}

bool has_16_bits(Precision precision) {
  return precision == Precision::kBfloat16 || precision == Precision::kFloat16;
}

void set_autocast(at::DeviceType type, at::ScalarType numbers, bool on) {
#if TORCH_VERSION_MAJOR > 2 || (TORCH_VERSION_MAJOR == 2 && TORCH_VERSION_MINOR >= 4)
  at::autocast::set_autocast_dtype(type, numbers);
  at::autocast::set_autocast_enabled(type, on);
#else
  if (type == at::kCPU) {
    at::autocast::set_autocast_cpu_dtype(numbers);
    at::autocast::set_cpu_enabled(on);
  } else {
    at::autocast::set_autocast_gpu_dtype(numbers);
    at::autocast::set_enabled(on);
  }
#endif
}

void call_in_32_bits(const c10::OperatorHandle& operation, torch::jit::Stack* stack) {
  const c10::impl::ExcludeDispatchKeyGuard not_again(c10::DispatchKey::AutocastCPU);
  for (c10::IValue& argument : std::span(*stack).last(operation.schema().arguments().size()))
    if (argument.isTensor() && argument.toTensor().scalar_type() == at::kBFloat16)
      argument = argument.toTensor().to(at::kFloat);
  operation.callBoxed(stack);
}

torch::Library norms_in_32_bits() {
  torch::Library library(torch::Library::IMPL, "aten", c10::DispatchKey::AutocastCPU, __FILE__,
                         __LINE__);
  if (TORCH_VERSION_MAJOR < 2)
    for (const char* norm : {"group_norm", "layer_norm"})
      library.impl(norm, torch::CppFunction::makeFromBoxedFunction<&call_in_32_bits>());
  return library;
}

}  // namespace

void enable_bfloat16_norms() {
  [[maybe_unused]] static const torch::Library library = norms_in_32_bits();
}

void require_precision(Precision precision, at::Device device) {
  const auto reject = [](const char* what) {
    throw base::InputError({.key = "precision", .what = what, .allowed = "expected \"float32\""});
  };
  if (!device.is_cpu()) return;
  if (precision == Precision::kTf32) reject("\"tf32\" needs a GPU, but this run trains on the CPU");
  if (precision == Precision::kFloat16)
    reject("\"float16\" needs a GPU, but this run trains on the CPU");
  if (precision == Precision::kBfloat16 && !has_bfloat16_instructions())
    reject("\"bfloat16\" needs a GPU or a CPU with AVX512_BF16, which this one doesn't have");
}

// The weight cache of autocast is disabled, because it would reuse 16-bit copies of parameters that
// have since changed.
LowerPrecision::LowerPrecision(Precision precision, at::Device device)
    : type_(device.type()),
      numbers_(precision == Precision::kFloat16 ? at::kHalf : at::kBFloat16),
      is_lower_(has_16_bits(precision)) {
  if (!is_lower_) return;
  at::autocast::set_autocast_cache_enabled(false);
  set_autocast(type_, numbers_, true);
}

LowerPrecision::~LowerPrecision() {
  if (is_lower_) set_autocast(type_, numbers_, false);
}

}  // namespace consim::models
