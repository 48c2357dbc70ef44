#include "run/inputs/scenario_source.h"

#include <fmt/format.h>

#include <filesystem>
#include <optional>
#include <utility>

#include "base/errors.h"
#include "base/option_names.h"
#include "run/inputs/input_files.h"
#include "run/inputs/stored_run.h"
#include "scenarios/loading/load.h"
#include "scenarios/loading/stored.h"
#include "sim/results/file_access.h"
#include "sim/results/reader.h"

namespace consim::run {
namespace {

// A sweep would otherwise be reported as a scenario with only invalid keys.
void reject_sweep_file(const std::string& file) {
  if (scenarios::file_kind(file) != scenarios::FileKind::kSweep) return;
  const std::string command = fmt::format(
      "consim batch {} --output-dir DIR runs its points, or checks them with --dry-run", file);
  base::refuse_file(
      file, "is a sweep, not a scenario",
      "expected a scenario; " + base::spelled({command.c_str(), "consim.sweep runs its points"}));
}

std::string announced_text(const std::string& result, const CodeNotice& announce) {
  std::string text = runnable_text(results::read_description(result));
  for (const std::string& code : code_in(scenarios::stored_scenario(text, result)))
    announce(fmt::format("the scenario in {} runs code: {}", result, code));
  return text;
}

// A sweep stores a copy of each run's scenario beside its result. If `file` is such a copy from an
// earlier version, returns its migrated text.
std::optional<std::string> migrated_copy(const std::string& file) {
  const std::filesystem::path result = std::filesystem::path(file).replace_extension(".h5");
  std::error_code absent;
  if (!std::filesystem::is_regular_file(file, absent) || !std::filesystem::exists(result, absent))
    return std::nullopt;
  std::optional<std::string> text;
  base::AllProblems ignored;  // beside an unreadable result, it counts as the user's own file
  ignored.of([&] {
    const results::ResultFile stored = results::read_description(result);
    if (scenarios::named_text(file).text.ends_with(stored.scenario) &&
        needs_migration(stored.scenario, StoredRun(stored).scenario()))
      text = runnable_text(stored);
  });
  return text;
}

}  // namespace

bool is_result_file(const std::string& file) {
  return file.ends_with(".h5") || results::is_hdf5(file);
}

scenarios::NamedText read_any(const std::string& file, const CodeNotice& announce) {
  if (is_result_file(file)) {
    std::string text = announced_text(file, announce);
    return {std::filesystem::absolute(file), std::move(text)};
  }
  reject_sweep_file(file);
  if (auto text = migrated_copy(file)) return {std::filesystem::absolute(file), std::move(*text)};
  return scenarios::named_text(file, std::filesystem::current_path());
}

std::vector<std::string> notes_on_stored_inputs(const std::string& result,
                                                const scenarios::Scenario& scenario,
                                                bool has_overrides) {
  const results::ResultFile file = results::read_description(result);
  std::vector<std::string> notes;
  if (has_moved_files(file)) notes.push_back("using the files that have moved with " + result);
  if (has_overrides) return notes;
  for (const auto& one : changed_inputs(file.summary.attributes.input_files, scenario))
    notes.push_back(fmt::format("{}: {} has read {}", one.key, result, one.first));
  return notes;
}

scenarios::Scenario load_any(const std::string& file, const std::vector<std::string>& overrides,
                             std::vector<std::string>& notes, const CodeNotice& announce) {
  if (!is_result_file(file)) {
    reject_sweep_file(file);
    if (const auto text = migrated_copy(file))
      return scenarios::parse_scenario(*text, {.file = file}, overrides, &notes);
    return scenarios::load_scenario(file, overrides, &notes);
  }
  const std::string text = announced_text(file, announce);
  scenarios::Scenario scenario = scenarios::parse_scenario(text, {.file = file}, overrides, &notes);
  for (std::string& note : notes_on_stored_inputs(file, scenario, !overrides.empty()))
    notes.push_back(std::move(note));
  return scenario;
}

}  // namespace consim::run
