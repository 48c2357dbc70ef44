// Computes the work and step time of a single model, for the options --model, --device and --batch.
//
//   const auto scenario = scenario_for({.model = "resnet50", .batch_size = 32});
//   const run::Machine machine = machine_for(scenario);
//   machine.cluster.step_time.front();
#pragma once

#include <string>
#include <vector>

#include "base/errors.h"
#include "run/assembly/machine.h"

namespace consim::apps {

inline constexpr const char* kDefaultDevice = "v100-sxm2-16gb";

/// A model trained by one node on random images: ImageNet-sized for the ImageNet ResNets, otherwise
/// CIFAR-10-sized.
struct SingleModel {
  std::string model;                    ///< as for workload.model
  std::string device = kDefaultDevice;  ///< as for cluster.device
  int batch_size = 32;
  int pixels = 0, classes = 0;              ///< 0: the model's default
  std::vector<std::string> overrides = {};  ///< further key=value pairs
};

/// Rethrows errors in keys under the names of the options that set them, --model and --device.
[[noreturn]] void rethrow_for_options(const base::InputError& error);
/// Throws InputError. Messages name the option, not the scenario's key.
scenarios::Scenario scenario_for(const SingleModel& network);
/// Prints the image size and class count, unless the options set both.
void note_image_shape(const SingleModel& network);
/// Builds the machine for a scenario from scenario_for(). Loads LibTorch.
run::Machine machine_for(const scenarios::Scenario& scenario);

}  // namespace consim::apps
