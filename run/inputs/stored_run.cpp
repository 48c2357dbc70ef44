#include "run/inputs/stored_run.h"

#include <algorithm>
#include <charconv>
#include <ranges>
#include <vector>

#include "base/errors.h"
#include "run/inputs/input_files.h"
#include "scenarios/loading/load.h"

namespace consim::run {

using namespace scenarios;
namespace fs = std::filesystem;

namespace {

std::string content_identity(const fs::path& path, const std::string& fingerprint) {
  return fingerprint + " " + path.filename().string();
}

// A reference run's name may contain "{seed}", in which case only its folder can be looked up.
bool is_present(const fs::path& path) {
  std::error_code absent;
  if (path.string().find("{seed}") != std::string::npos) return is_present(path.parent_path());
  return fs::exists(path, absent);
}

std::string present_path(const StoredRun& stored, const std::string& path) {
  return is_present(path) || !is_present(stored.moved(path)) ? path : stored.moved(path);
}

}  // namespace

fs::path directory_of(const fs::path& result) {
  return fs::absolute(result).lexically_normal().parent_path();
}

StoredRun::StoredRun(const results::ResultFile& file)
    : StoredRun(file, stored_scenario(file.scenario, file.summary.path.string())) {}

StoredRun::StoredRun(const results::ResultFile& file, Scenario scenario)
    : scenario_(std::move(scenario)),
      before_(file.summary.attributes.directory),
      now_(directory_of(file.summary.path)),
      fingerprints_(fingerprints_by_path(file.summary.attributes.input_files, scenario_)) {
  // Earlier versions didn't store the folder, but the runs of their sweeps have output.path.
  const fs::path output = scenario_.output.path.value_or("");
  if (before_.empty())
    before_ = output.filename() == file.summary.path.filename() ? output.parent_path() : now_;
}

std::string StoredRun::moved(const std::string& path) const {
  if (before_ == now_) return path;
  const fs::path found = (now_ / fs::path(path).lexically_relative(before_)).lexically_normal();
  return found.has_filename() || path.ends_with('/') ? found : found.parent_path();
}

std::string StoredRun::identity(const std::string& path) const {
  const auto found = fingerprints_.find(path);
  if (found == fingerprints_.end()) return moved(path);
  const bool is_script = scenario_.script && scenario_.script->path == path;
  return content_identity(path, found->second) + (is_script ? moved(path) : "");
}

Scenario stored_like(const Scenario& current, const results::ResultFile& file) {
  if (file.scenario == to_toml(current)) return current;
  const StoredRun stored(file);
  const std::vector<std::string> paths = paths_in(current);
  const auto locate = [&](const std::string& path) -> std::string {
    if (std::ranges::count(paths, path) > 0) return path;
    std::string moved = stored.moved(path);
    if (std::ranges::count(paths, moved) > 0) return moved;
    if (stored.fingerprints().contains(path))
      for (const auto& [other, hash] : fingerprints_by_path(input_fingerprints(current), current))
        if (content_identity(other, hash) == stored.identity(path)) return other;
    return path == stored.scenario().output.path ? moved : path;
  };
  Scenario scenario =
      stored_scenario(file.scenario, file.summary.path.string(), {locate, libraries_in(current)});
  read_profile_files(scenario);
  // A single run and a sweep have different defaults, but can continue each other's runs.
  if (!current.given.contains("output.models") && scenario.output.models != StoredModels::kAll)
    scenario.output.models = current.output.models;
  adopt_current(scenario, current, file.summary.attributes.numerics_version);
  return scenario;
}

Scenario stored_like(const Scenario& current, const record::Checkpoint& checkpoint,
                     const fs::path& output) {
  results::ResultFile file;
  file.scenario = checkpoint.text("scenario");
  file.summary.path = output;
  results::RootAttributes& place = file.summary.attributes;
  place.directory = text_of(checkpoint.texts(), "directory");
  place.input_files = text_of(checkpoint.texts(), "input_files");
  const std::string version = text_of(checkpoint.texts(), "numerics_version");
  place.numerics_version = 0;  // the earliest checkpoints have no version
  std::from_chars(version.data(), version.data() + version.size(), place.numerics_version);
  base::AllProblems ignored;    // without fingerprints, fewer paths are recognized
  if (place.directory.empty())  // earlier versions stored them only in the result
    ignored.of([&] { place.input_files = results::read_summary(output).attributes.input_files; });
  return stored_like(current, file);
}

void add_place(record::CheckpointTexts& texts, const Scenario& scenario, const fs::path& output) {
  texts.push_back({"directory", directory_of(output).string()});
  texts.push_back({"input_files", input_fingerprints(scenario)});
}

bool has_moved_files(const results::ResultFile& file) {
  const StoredRun stored(file);
  return std::ranges::any_of(paths_in(stored.scenario()), [&](const std::string& path) {
    return present_path(stored, path) != path;
  });
}

std::vector<std::string> lost_inputs(const results::ResultFile& file) {
  const StoredRun stored(file);
  const auto is_lost = [&](const auto& path) { return !is_present(present_path(stored, path)); };
  return stored.fingerprints() | std::views::keys | std::views::filter(is_lost) |
         std::ranges::to<std::vector>();
}

std::string runnable_text(const results::ResultFile& file) {
  const StoredRun stored(file);
  if (!has_moved_files(file) && !needs_migration(file.scenario, stored.scenario()))
    return file.scenario;
  const auto locate = [&](const std::string& path) { return present_path(stored, path); };
  return to_toml(stored_scenario(file.scenario, file.summary.path.string(), {locate}));
}

Scenario as_resumed(const Scenario& scenario, const std::vector<fs::path>& results) {
  for (const fs::path& result : results) try {
      if (!fs::exists(result)) continue;
      const results::ResultFile file = results::read_description(result);
      return with_former_defaults(scenario, StoredRun(file).scenario(),
                                  file.summary.attributes.numerics_version);
    } catch (const base::InputError&) {  // the run itself reports a damaged result
    }
  return scenario;
}

}  // namespace consim::run
