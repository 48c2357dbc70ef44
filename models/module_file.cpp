#include "models/module_file.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <map>
#include <optional>
#include <vector>

#include "base/errors.h"
#include "base/joined.h"
#include "base/shared_library.h"
#include "models/installed_gpus.h"

namespace consim::models {

namespace {

namespace fs = std::filesystem;

std::vector<fs::path> candidates(const ModuleFile& module) {
  if (module.variable != nullptr)
    if (const char* file = std::getenv(module.variable); file != nullptr && *file != '\0')
      return {file};
  const fs::path folder = base::own_file().parent_path();
  std::vector<fs::path> files = {folder / "../lib/consim" / module.name, folder / module.name};
  fs::path above = folder;
  for (int level = 0; level < 3; ++level) {
    above = above.parent_path();
    files.push_back(above / "models" / module.name);
  }
  return files;
}

std::optional<fs::path> found(const std::vector<fs::path>& files) {
  std::error_code ignored;
  for (const fs::path& file : files)
    if (fs::is_regular_file(file, ignored)) return file;
  return std::nullopt;
}

fs::path find(const ModuleFile& module) {
  const std::vector<fs::path> files = candidates(module);
  if (const auto file = found(files)) return *file;
  std::vector<std::string> searched;
  for (const fs::path& file : files) searched.push_back(file.lexically_normal().string());
  const std::string also = module.variable != nullptr
                               ? fmt::format("; ${} overrides the location", module.variable)
                               : "";
  throw base::InputError(
      {.file = module.name,
       .what = fmt::format("{} not installed", module.what),
       .allowed = fmt::format("looked for {}{}", base::joined(searched, ", "), also)});
}

std::map<std::string, const void*>& provided() {
  static std::map<std::string, const void*> tables;
  return tables;
}

}  // namespace

void provide_module(const std::string& table, const void* address) { provided()[table] = address; }

void keep_module(const ModuleFile& module) {
  if (provided().contains(module.table) || std::getenv(module.variable) != nullptr) return;
  const auto file = found(candidates(module));
  const int descriptor = file ? open(file->c_str(), O_RDONLY | O_CLOEXEC) : -1;
  if (descriptor < 0) return;
  setenv(module.variable, fmt::format("/proc/{}/fd/{}", getpid(), descriptor).c_str(), 1);
}

const void* module_table(const ModuleFile& module) {
  const auto inside = provided().find(module.table);
  if (inside != provided().end()) return inside->second;
  const std::string file = find(module).string();
  return base::exported_table(file, {module.table, CONSIM_VERSION});
}

namespace {

constexpr ModuleFile kModule = {.name = "libconsim_models_torch.so",
                                .table = "consim_torch_module",
                                .what = "the LibTorch models are",
                                .variable = "CONSIM_TORCH_MODULE"};

// Looked up only once, because an upgrade may remove the file during a run.
const TorchModule& module() {
  static const TorchModule& opened = open_module<TorchModule>(kModule);
  return opened;
}

}  // namespace

std::unique_ptr<sim::Learner> make_network_learner(const NetworkLearnerConfig& config,
                                                   Dataset data) {
  return module().make_network_learner(config, std::move(data));
}

void save_script(const NetworkConfig& network, const DataShape& data,
                 const std::vector<base::NamedArray>& tensors, const std::string& file) {
  if (data.text && !std::holds_alternative<TorchScript>(network))
    base::refuse_file(file, "text models can't be exported as TorchScript",
                      "export the arrays, as NAME.npz");
  module().write_script(network, data, tensors, file);
}

std::string torch_version() { return module().torch_version(); }

std::vector<std::string> usable_gpus() {
  if (!may_have_gpu() || module().usable_gpus == nullptr) return {};
  return module().usable_gpus();
}

void keep_torch_module() { keep_module(kModule); }

}  // namespace consim::models
