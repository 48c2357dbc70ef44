#include "scenarios/loading/stored.h"

#include <algorithm>
#include <variant>

#include "base/description/document.h"
#include "base/description/overrides.h"
#include "base/errors.h"
#include "scenarios/schema/scenario_schema.h"

namespace consim::scenarios {

using namespace description;

Scenario stored_scenario(std::string_view text, const std::string& file, const StoredPaths& paths) {
  Report report({file});
  Value root = parse_document(text, file);
  move_keys(root, moved_scenario_keys(), report);
  Reading reading{report, {}, &paths};
  Scenario scenario;
  scenario_format().read(root, {reading, ""}, scenario);
  report.throw_if_any();
  resolve_alternatives(scenario, root);
  scenario.former_values = FormerValues::in(root);
  return scenario;
}

std::vector<std::string> paths_in(const Scenario& scenario) {
  std::vector<std::string> paths;
  stored_scenario(to_toml(scenario), scenario.name,
                  {.locate = [&](const std::string& path) { return paths.emplace_back(path); }});
  return paths;
}

std::vector<std::string> libraries_in(const Scenario& scenario) {
  std::vector<std::string> files;
  const auto add = [&](const AlgorithmConfig& algorithm) {
    const auto* rule = std::get_if<sim::FromLibrary::Config>(&algorithm.rule);
    if (rule != nullptr && std::ranges::count(files, rule->file) == 0) files.push_back(rule->file);
  };
  add(scenario.algorithm);
  for (const Phase& phase : scenario.phase)
    if (phase.algorithm) add(*phase.algorithm);
  return files;
}

std::vector<std::string> code_in(const Scenario& scenario) {
  std::vector<std::string> code;
  for (const std::string& file : libraries_in(scenario)) code.push_back("the library " + file);
  if (const auto& script = scenario.script; script && !script->function)
    code.push_back((script->path ? "the script " : "the Python module ") + script->name());
  if (const auto* workload = std::get_if<NetworkWorkload>(&scenario.workload))
    if (const auto* model = std::get_if<models::TorchScript>(&workload->model))
      code.push_back("the TorchScript model " + model->file);
  return code;
}

void read_profile_files(Scenario& scenario) {
  Report unused({scenario.name});
  base::AllProblems ignored;  // a comparison then shows the path as a difference
  ignored.of([&] { resolve_profiles(scenario.cluster, unused); });
}

}  // namespace consim::scenarios
