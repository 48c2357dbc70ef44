// Scope guards that override arguments of LibTorch operators on the calling thread.
//
// By default, dropout, initialization and all other random operators share one process-wide
// generator, so a thread's random numbers depend on other threads. Within the scope of a
// GeneratorGuard, the thread's operators use a private, seeded generator instead:
//
//   const GeneratorGuard random(seed, device);
//   at::dropout(x, 0.5, true);        // the same for any number of threads
//
// Within the scope of a BatchStatisticsGuard, batch norms use a momentum of 1, so a forward pass in
// training mode sets their running statistics to those of the mini-batch.
//
// Both work for any module, including TorchScript, and add no cost to other operators.
#pragma once

#include <c10/core/Device.h>
#include <c10/core/impl/LocalDispatchKeySet.h>

#include <cstdint>

namespace consim::models {

class GeneratorGuard {
 public:
  /// Guards can't be nested on one thread.
  explicit GeneratorGuard(std::uint64_t seed, at::Device device = at::kCPU);
  ~GeneratorGuard();
  /// Whether any operator has drawn from the generator.
  bool was_used() const;
  GeneratorGuard(const GeneratorGuard&) = delete;
  GeneratorGuard& operator=(const GeneratorGuard&) = delete;

 private:
  c10::impl::IncludeDispatchKeyGuard guard_;
};

class BatchStatisticsGuard {
 public:
  BatchStatisticsGuard();

 private:
  c10::impl::IncludeDispatchKeyGuard guard_;
};

}  // namespace consim::models
