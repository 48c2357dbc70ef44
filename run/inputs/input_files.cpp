#include "run/inputs/input_files.h"

#include <fmt/format.h>
#include <sys/stat.h>

#include <cstdint>
#include <ctime>
#include <filesystem>
#include <fstream>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <utility>
#include <variant>

#include <sstream>
#include "base/errors.h"
#include "base/hash.h"
#include "models/dataset_files.h"
#include "run/inputs/build_version.h"
#include "scenarios/loading/control_references.h"
#include "sim/results/reader.h"

namespace consim::run {

using namespace scenarios;
namespace {

namespace fs = std::filesystem;

using Fingerprint = std::optional<std::uint64_t>;  // nullopt if the file can't be read

struct InputFile {
  std::string key;
  std::string path;
  std::function<Fingerprint(const std::string&)> read;
  std::string name = {};  ///< distinguishes the files of one key
  bool is_library = false;

  std::string label() const { return name.empty() ? key : key + "/" + name; }
};

// A large zip archive counts by its end, which lists the CRC-32 of every member.
Fingerprint hash_of_bytes(const std::string& path) {
  constexpr std::streamoff kChunk = 1 << 20, kLarge = 64 * kChunk;
  std::ifstream file(path, std::ios::binary | std::ios::ate);
  if (!file) return std::nullopt;
  const std::streamoff size = file.tellg();
  const bool is_zip = path.ends_with(".npz") || path.ends_with(".zip");
  file.seekg(is_zip && size > kLarge ? size - kChunk : 0);
  std::vector<char> chunk(kChunk);
  base::Hash64 hash;
  while (file.read(chunk.data(), kChunk).gcount() > 0)
    hash.add_bytes(chunk.data(), static_cast<std::size_t>(file.gcount()));
  return file.bad() ? std::nullopt : Fingerprint(hash.value());
}

Fingerprint hash_of_model(const std::string& path) {
  base::Hash64 hash;
  for (const base::NamedArray& tensor : results::read_model(path).tensors) {
    hash.add_bytes(tensor.name.data(), tensor.name.size());
    for (const double value : tensor.values) hash.add(value);
  }
  return hash.value();
}

Fingerprint hash_of_max_distance(const std::string& path, std::size_t phase) {
  const results::ResultFile file = results::read_result(path, results::Contents::kWithoutEvents);
  if (file.summary.status != results::Status::kComplete || phase >= file.phases.size())
    return std::nullopt;
  base::Hash64 hash;
  hash.add(file.phases[phase].max_consensus_distance_after_mixing);
  return hash.value();
}

// Caches fingerprints while a file's inode, size and change time stay the same. Time stamps are
// coarse, so a file that was changed just now could change again without a trace, and isn't cached.
// A library keeps its first fingerprint, since the process doesn't load it again.
Fingerprint fingerprint_of(const InputFile& input) {
  constexpr std::time_t kSettledSeconds = 2;
  static std::mutex mutex;
  static std::map<std::string, std::uint64_t> cache;
  struct stat status = {};
  if (stat(input.path.c_str(), &status) != 0 || !S_ISREG(status.st_mode)) return std::nullopt;
  std::string version = fmt::format("{} {}", input.key, input.path);
  if (!input.is_library)
    version += fmt::format(" {} {} {} {}", status.st_ino, status.st_size, status.st_ctim.tv_sec,
                           status.st_ctim.tv_nsec);
  const bool is_settled = status.st_ctim.tv_sec + kSettledSeconds < std::time(nullptr);
  const std::scoped_lock lock(mutex);
  if (const auto known = cache.find(version); known != cache.end()) return known->second;
  Fingerprint found;
  base::AllProblems ignored;  // a run that needs the file reports them
  ignored.of([&] { found = input.read(input.path); });
  if (found && (is_settled || input.is_library)) cache.emplace(std::move(version), *found);
  return found;
}

using InputFiles = std::vector<InputFile>;

void add_topology(InputFiles& files, const std::string& key, const topologies::TopologySpec& spec) {
  if (const auto* graph = std::get_if<topologies::GraphFile>(&spec.family))
    files.push_back({key + ".path", graph->path, hash_of_bytes});
  if (spec.mixing.rule == topologies::MixingRule::kFile)
    files.push_back({key + ".mixing", spec.mixing.file, hash_of_bytes});
  if (std::holds_alternative<topologies::GraphFile>(spec.family)) return;
  const std::vector<std::string> nested = topologies::files_of({spec.family, {}});
  for (std::size_t i = 0; i < nested.size(); ++i)
    files.push_back({key, nested[i], hash_of_bytes, std::to_string(i)});
}

constexpr const char* kDatasetKey = "workload.dataset";

// Selects how a dataset is listed. Its files are found only by searching the file system.
using AddDataset = void (*)(InputFiles&, const models::DatasetConfig&);

void add_dataset_files(InputFiles& files, const models::DatasetConfig& dataset) {
  base::AllProblems ignored;  // $CONSIM_DATA isn't a folder
  ignored.of([&] {
    for (const std::string& path : models::dataset_files(dataset))
      files.push_back({kDatasetKey, path, hash_of_bytes, fs::path(path).filename().string()});
  });
}

void add_dataset_path(InputFiles& files, const models::DatasetConfig& dataset) {
  std::visit(
      [&](const auto& set) {
        if constexpr (requires { set.file; }) files.push_back({kDatasetKey, set.file, {}});
      },
      dataset);
}

void add_workload(InputFiles& files, const NetworkWorkload& workload, AddDataset add_dataset) {
  add_dataset(files, workload.dataset);
  if (const auto* script = std::get_if<models::TorchScript>(&workload.model))
    files.push_back({"workload.model.file", script->file, hash_of_bytes});
  if (const auto* partition = std::get_if<models::PartitionFile>(&workload.partition))
    files.push_back({"workload.partition.file", partition->file, hash_of_bytes});
  if (workload.start_from)
    files.push_back({"workload.start_from", workload.start_from->file, hash_of_model});
}

InputFiles libraries_of(const Scenario& scenario, std::size_t phases) {
  InputFiles files;
  for (std::size_t i = 0; i < phases; ++i)
    if (const auto* rule = std::get_if<sim::FromLibrary::Config>(&algorithm_of(scenario, i).rule))
      files.push_back({algorithm_key(scenario, i) + ".file", rule->file, hash_of_bytes,
                       std::string(git_revision()), true});
  return files;
}

InputFiles inputs_of(const Scenario& scenario, AddDataset add_dataset = add_dataset_files) {
  const std::size_t phases = phases_run(scenario);
  InputFiles files = libraries_of(scenario, phases);
  add_topology(files, "topology", scenario.topology);
  if (scenario.script && scenario.script->path)
    files.push_back({"script.path", *scenario.script->path, hash_of_bytes});
  for (std::size_t i = 0; i < phases && i < scenario.phase.size(); ++i)
    if (const auto& own = scenario.phase[i].topology)
      add_topology(files, fmt::format("phase.{}.topology", i), *own);
  if (const auto& speeds = scenario.cluster.client_speeds; speeds && speeds->table)
    files.push_back({"cluster.client_speeds.table", *speeds->table, hash_of_bytes});
  const sim::FabricConfig& fabric = scenario.cluster.network.fabric;
  if (const auto* file = std::get_if<sim::FabricFile>(&fabric))
    files.push_back({"cluster.network.fabric.path", file->path, hash_of_bytes});
  if (const auto* regions = std::get_if<sim::RegionFabric>(&fabric))
    for (const auto& [key, matrix] :
         {std::pair("cluster.network.fabric.latency", &regions->latency),
          std::pair("cluster.network.fabric.bandwidth", &regions->bandwidth)})
      if (*matrix && !(*matrix)->path.empty())
        files.push_back({key, (*matrix)->path, hash_of_bytes});
  if (const auto* direct = std::get_if<sim::DirectFabric>(&fabric))
    add_topology(files, "cluster.network.fabric.graph", direct->graph);
  if (const auto* workload = std::get_if<NetworkWorkload>(&scenario.workload);
      workload != nullptr && needs_learner(scenario))
    add_workload(files, *workload, add_dataset);
  for (const ControlReference& reference : control_references(scenario))
    if (!reference.is_pilot() && !reference.is_arm())
      files.push_back({reference.key, reference.path,
                       [phase = reference.phase](const std::string& path) {
                         return hash_of_max_distance(path, phase);
                       },
                       std::to_string(reference.phase)});
  return files;
}

constexpr const char* kImportKey = "script.imports";

// Returns an empty path unless the script is a file.
fs::path folder_of_script(const Scenario& scenario) {
  std::error_code absent;
  if (!scenario.script || !scenario.script->path) return {};
  return fs::weakly_canonical(*scenario.script->path, absent).parent_path();
}

InputFile imported(const fs::path& folder, const std::string& name) {
  return {kImportKey, (folder / name).lexically_normal().string(), hash_of_bytes, name};
}

InputFiles imports_in(const std::string& stored, const Scenario& scenario) {
  const std::string prefix = fmt::format("{}/", kImportKey);
  const fs::path folder = folder_of_script(scenario);
  InputFiles files;
  std::istringstream lines(stored);
  for (std::string hash, label; std::getline(lines >> hash >> std::ws, label);)
    if (label.starts_with(prefix)) files.push_back(imported(folder, label.substr(prefix.size())));
  return files;
}

std::string line_of(const InputFile& input) {
  const Fingerprint found = fingerprint_of(input);
  return found ? fmt::format("{:016x} {}\n", *found, input.label()) : "";
}

std::string lines_of(const InputFiles& inputs) {
  std::string text;
  for (const InputFile& input : inputs) text += line_of(input);
  return text;
}

}  // namespace

std::string input_fingerprints(const Scenario& scenario) { return lines_of(inputs_of(scenario)); }

std::string library_fingerprints(const Scenario& scenario, std::size_t phases) {
  return lines_of(libraries_of(scenario, phases));
}

std::string import_fingerprints(const Scenario& scenario, const std::string& path) {
  const fs::path folder = folder_of_script(scenario);
  const std::string relative = fs::path(path).lexically_relative(folder).string();
  InputFiles files;
  if (!relative.empty()) files.push_back(imported(folder, relative));
  if (relative.empty() || relative.starts_with("../")) files.push_back(imported({}, path));
  return lines_of(files);
}

std::string model_fingerprint(const std::string& result) {
  const Fingerprint found = fingerprint_of({"workload.start_from", result, hash_of_model});
  return found ? fmt::format("{:016x}", *found) : "";
}

std::map<std::string, std::string> fingerprints_by_path(const std::string& stored,
                                                        const Scenario& scenario) {
  std::map<std::string, std::string> found;
  for (const InputFile& input : inputs_of(scenario, add_dataset_path)) {
    const std::string own = input.is_library ? input.key : input.label();  // of any revision
    std::string hashes;
    std::istringstream lines(stored);
    for (std::string hash, label; std::getline(lines >> hash >> std::ws, label);)
      if (label == own || label.starts_with(own + "/")) hashes += hash;
    if (!hashes.empty()) found.emplace(input.path, hashes);
  }
  return found;
}

std::vector<Difference> changed_inputs(const std::string& stored, const Scenario& scenario) {
  std::vector<Difference> changed;
  if (stored.empty()) return changed;
  const auto is_stored = [&](const std::string& text) { return stored.contains(text); };
  InputFiles inputs = inputs_of(scenario);
  inputs.append_range(imports_in(stored, scenario));
  std::set<std::string> paths;  // an import may be listed twice
  for (const InputFile& input : inputs)
    if (is_stored(" " + input.label() + "\n") && !is_stored(line_of(input)) &&
        (input.key != kImportKey || paths.insert(input.path).second))
      changed.push_back({input.key, "another version of " + input.path, "the current one"});
  return changed;
}

}  // namespace consim::run
