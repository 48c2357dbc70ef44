// Trains in fewer bits (models/network_learner.h).
//
//   let_norms_take_bfloat16();
//   require_precision(Precision::kBfloat16, device);
//   const LowerPrecision lower(Precision::kBfloat16, device);
//   y = network->forward(x);
#pragma once

#include <c10/core/Device.h>
#include <c10/core/ScalarType.h>

#include "models/network_learner.h"

namespace consim::models {

/// On processors, the group and layer norms of LibTorch 1 refuse inputs of 16 bits beside weights
/// of 32. After this call they compute in 32 bits, as on GPUs. Call it before threads compute.
void let_norms_take_bfloat16();

/// Throws InputError, for the key "precision", if the device can't.
void require_precision(Precision precision, at::Device device);

/// While it lives, the calling thread's layers compute in this precision.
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
