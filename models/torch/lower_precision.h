// Mixed-precision training through autocast (see Precision in models/network_learner.h).
//
//   enable_bfloat16_norms();
//   require_precision(Precision::kBfloat16, device);
//   const LowerPrecision lower(Precision::kBfloat16, device);
//   y = network->forward(x);
#pragma once

#include <c10/core/Device.h>
#include <c10/core/ScalarType.h>

#include "models/network_learner.h"

namespace consim::models {

/// Makes group norm and layer norm compute in float32 under CPU autocast, as on GPUs. LibTorch 1
/// would reject their bfloat16 inputs with float32 weights. Call it before starting workers.
void enable_bfloat16_norms();

/// Throws InputError for the key "precision" if the device doesn't support this precision.
void require_precision(Precision precision, at::Device device);

/// Scope guard that enables autocast with this precision on the calling thread.
class LowerPrecision {
 public:
  LowerPrecision(Precision precision, at::Device device);
  ~LowerPrecision();
  LowerPrecision(const LowerPrecision&) = delete;
  LowerPrecision& operator=(const LowerPrecision&) = delete;

 private:
  at::DeviceType type_;
  at::ScalarType numbers_;
  bool is_lower_;
};

}  // namespace consim::models
