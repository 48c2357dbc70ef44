// Plugin modules: shared libraries that are loaded on first use.
//
// The search starts at the folder of the executable, or of the library that contains consim. It
// tries ../lib/consim, then that folder itself, then the `models` folder of the enclosing build
// tree (up to three levels up). A module from another version of consim is rejected. A module stays
// loaded until the process exits. Its symbols are private, so two modules may use different
// versions of the same library.
//
//   const auto& module = open_module<TorchModule>({.name = "libconsim_models_torch.so",
//                                                  .table = "consim_torch_module",
//                                                  .what = "LibTorch is"});
//
// Errors: InputError if the file is missing or can't be opened.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "base/npy_reader.h"
#include "models/network_learner.h"
#include "sim/learning/learner/learner.h"

namespace consim::models {

struct ModuleFile {
  const char* name;
  const char* table;               ///< name of the exported function table
  const char* what;                ///< subject and verb for messages: "libcurl is"
  const char* variable = nullptr;  ///< environment variable that overrides the search
};

/// Loads the module and returns the address of its function table, whose first member is a pointer
/// to `std::string consim_version()`.
const void* module_table(const ModuleFile& file);

/// Registers a statically linked module, so that no file is loaded for `table`. Call before
/// starting threads.
void provide_module(const std::string& table, const void* address);

/// Pins the module's current file for this process and, while it lives, for its children, even if
/// an upgrade replaces the file. It opens the file and points the environment variable
/// `module.variable` at the descriptor. Does nothing if the file doesn't exist or the variable is
/// already set. Call before starting threads.
void keep_module(const ModuleFile& file);

template <class Table>
const Table& open_module(const ModuleFile& file) {
  return *static_cast<const Table*>(module_table(file));
}

// Access to LibTorch, which is loaded on first use: linking it would add 0.38 s and 160 MB to
// every start of the `consim` command.
//
// The LibTorch models are in libconsim_models_torch.so, which is found as described above, or at
// the path in $CONSIM_TORCH_MODULE.
//
//   const NetworkLearnerConfig config{.nodes = 16, .network = Resnet{.depth = 8, .width = 8}};
//   auto learner = make_network_learner(config, load(config));
//
// Errors: InputError if the module is missing or can't be loaded, or if the data or the
// configuration are invalid.

/// Creates a learner that trains on `data` and ignores config.dataset.
std::unique_ptr<sim::Learner> make_network_learner(const NetworkLearnerConfig& config,
                                                   Dataset data);

/// Writes a trained model as TorchScript (models/torch/script_export.h).
void save_script(const NetworkConfig& network, const DataShape& data,
                 const std::vector<base::NamedArray>& tensors, const std::string& file);

/// Returns the version in LibTorch's headers ("1.13.0" for Debian's 1.13.1).
std::string torch_version();

/// Returns the names of the GPUs that LibTorch can use, such as "cuda:0". It loads LibTorch only if
/// the machine may have a GPU.
std::vector<std::string> usable_gpus();

/// Pins the LibTorch module's current file (see keep_module). Does nothing if there is none, or if
/// $CONSIM_TORCH_MODULE is set.
void keep_torch_module();

/// Function table that the module exports as `consim_torch_module`. Internal.
struct TorchModule {
  std::string (*consim_version)();
  std::string (*torch_version)();
  std::unique_ptr<sim::Learner> (*make_network_learner)(const NetworkLearnerConfig& config,
                                                        Dataset data);
  void (*write_script)(const NetworkConfig& network, const DataShape& data,
                       const std::vector<base::NamedArray>& tensors, const std::string& file);
  std::vector<std::string> (*usable_gpus)() = nullptr;
};

}  // namespace consim::models
