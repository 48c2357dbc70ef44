// The module libconsim_models_torch.so, which exports one function table (models/module_file.h).
#include <torch/version.h>

#include "models/module_file.h"
#include "models/torch/script_export.h"
#include "models/torch/torch_learner.h"

namespace consim::models {
namespace {

std::string consim_version() { return CONSIM_VERSION; }
std::string libtorch_version() { return TORCH_VERSION; }

std::unique_ptr<sim::Learner> make(const NetworkLearnerConfig& config, Dataset data) {
  return std::make_unique<TorchLearner>(config, std::move(data));
}

}  // namespace
}  // namespace consim::models

extern "C" {
__attribute__((visibility("default"))) extern const consim::models::TorchModule consim_torch_module;
const consim::models::TorchModule consim_torch_module = {
    .consim_version = consim::models::consim_version,
    .torch_version = consim::models::libtorch_version,
    .make_network_learner = consim::models::make,
    .write_script = consim::models::write_script,
    .usable_gpus = consim::models::gpu_names,
};
}
