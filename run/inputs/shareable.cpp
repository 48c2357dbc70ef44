#include "run/inputs/shareable.h"

#include <algorithm>
#include <set>
#include <string_view>

#include "base/errors.h"
#include "run/inputs/stored_run.h"
#include "scenarios/loading/load.h"
#include "scenarios/schema/secrets.h"

namespace consim::run {
namespace {

namespace fs = std::filesystem;

// Replaces each absolute path by change(path). It ends at its closing quote, or else at the first
// of `ends` after the part that it has in common with `folder`.
std::string with_paths_changed(std::string text, const std::string& folder, const char* ends,
                               const auto& change) {
  for (std::size_t at = 0; (at = text.find('/', at)) != std::string::npos; ++at) {
    const char before = at == 0 ? ' ' : text[at - 1];
    if (std::string_view(" \n\"'`=,:([").find(before) == std::string_view::npos ||
        std::string_view("/> ").find(text[at + 1]) != std::string_view::npos)
      continue;
    const auto common = static_cast<std::size_t>(
        std::ranges::mismatch(folder, std::string_view(text).substr(at)).in1 - folder.begin());
    const std::string path =
        text.substr(at, text.find_first_of(before == '"' ? "\"\n" : ends, at + common) - at);
    if (path.rfind('/') == 0) continue;  // such as the table /steps
    const std::string changed = change(path);
    text.replace(at, path.size(), changed);
    at += changed.size() - 1;
  }
  return text;
}

// Returns the last `count` components of an absolute path.
std::string path_ending(const std::string& path, int count) {
  std::size_t at = path.size() - 1;
  while (count-- > 0 && at > 0) at = path.rfind('/', at - 1);
  return path.substr(at + 1);
}

}  // namespace

std::string shareable(const std::string& text, const scenarios::Scenario& scenario,
                      const fs::path& folder) {
  // Siblings of /tmp/results or /home/ada belong to other projects or people.
  const bool has_project = std::distance(folder.begin(), folder.end()) > 3;
  const auto relative = [&](const std::string& path) {
    const std::string found = fs::path(path).lexically_relative(folder).string();
    const bool is_near = !found.empty() && folder.has_relative_path() &&
                         !found.starts_with(has_project ? "../.." : "..");
    return is_near ? found : ".../" + path_ending(path, 1);
  };
  return with_paths_changed(without_secrets(text, scenario), folder.string(), " \n\"'`)<",
                            relative);
}

std::string shareable_toml(const scenarios::Scenario& scenario, const fs::path& folder) {
  return shareable(to_toml(without_secrets(scenario)), scenario, folder);
}

void make_shareable(results::ResultFile& file) {
  scenarios::Scenario scenario;
  base::AllProblems ignored;  // a later version may have unknown keys, but stores no secrets
  ignored.of([&] { scenario = scenarios::stored_scenario(file.scenario, ""); });
  const std::string& stored = file.summary.attributes.directory;  // absent in early versions
  const fs::path folder = stored.empty() ? directory_of(file.summary.path) : fs::path(stored);
  // The stored text is kept if possible, since today's has keys that the run didn't know.
  file.scenario = without_secrets(scenario) == scenario ? shareable(file.scenario, scenario, folder)
                                                        : shareable_toml(scenario, folder);
  for (base::Note& note : file.notes) note.text = shareable(note.text, scenario, folder);
}

std::vector<std::string> with_short_paths(std::vector<std::string> values) {
  const std::size_t distinct = std::set(values.begin(), values.end()).size();
  for (int count = 1;; ++count) {
    bool is_cut = false;
    const auto ending = [&](const std::string& path) {
      is_cut |= path_ending(path, count).size() + 1 < path.size();
      return path_ending(path, count);
    };
    std::vector<std::string> shorter;
    for (const std::string& value : values)
      shorter.push_back(with_paths_changed(value, "", "\",", ending));
    if (!is_cut || std::set(shorter.begin(), shorter.end()).size() == distinct) return shorter;
  }
}

}  // namespace consim::run
