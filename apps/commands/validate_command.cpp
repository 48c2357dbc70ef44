#include <fmt/format.h>

#include <memory>

#include <fmt/ranges.h>
#include <optional>
#include "apps/command.h"
#include "apps/run_summary.h"
#include "apps/terminal/print.h"
#include "base/errors.h"
#include "run/problems.h"
#include "scenarios/loading/control_references.h"
#include "scenarios/loading/load.h"
#include "scenarios/loading/stored.h"

namespace consim::apps {
namespace {

void note_references(const scenarios::Scenario& scenario) {
  for (const scenarios::ControlReference& reference : scenarios::control_references(scenario)) {
    if (reference.is_pilot())
      print_note(fmt::format("consim: the pilot of phase {} runs first: OUTPUT.pilot-{}.h5",
                             reference.phase, reference.phase));
    if (reference.is_arm())
      print_note(fmt::format("consim: {}: \"{}\" works only in a sweep, with consim batch",
                             reference.key, reference.path));
  }
}

// Returns a result's scenario if a full check would run its code.
std::optional<scenarios::Scenario> stored_with_code(const std::string& file) {
  if (!is_result_file(file)) return std::nullopt;
  scenarios::Scenario scenario = described_in(file);
  const std::vector<std::string> code = code_in(scenario);
  if (code.empty()) return std::nullopt;
  print_note(
      fmt::format("consim: only the keys are checked, since the scenario in {} runs code: {}", file,
                  fmt::join(code, ", ")));
  return scenario;
}

}  // namespace

Command validate_command(CLI::App& program) {
  struct Options {
    std::string scenario;
    std::vector<std::string> overrides;
    bool print = false;
  };
  const auto options = std::make_shared<Options>();
  CLI::App* app =
      program.add_subcommand("validate", "Check a scenario file and report all problems");
  app->add_option("scenario", options->scenario,
                  "scenario file (TOML), or a result file, to check its scenario")
      ->required();
  app->add_option("--set", options->overrides, "override a key: --set topology.nodes=8")
      ->allow_extra_args(false)
      ->take_all();
  app->add_flag("--print", options->print, "print the scenario with every default filled in");
  app->footer(
      "This also reads the files that the scenario names: graphs, weights, references and, if\n"
      "they exist, the data. It doesn't check the output file.\n\n"
      "Example:\n"
      "  consim validate quickstart --set topology.nodes=8 --print");
  const auto run = [options] {
    const auto stored =
        options->overrides.empty() ? stored_with_code(options->scenario) : std::nullopt;
    const scenarios::Scenario scenario =
        stored ? *stored : load_any(options->scenario, options->overrides);
    const run::Findings found = stored ? run::Findings() : run::problems_of(scenario);
    if (!found.problems.empty())
      throw base::InputError(
          located_in_scenario(found.problems, options->scenario, options->overrides));
    if (options->print)
      print_text(scenarios::to_toml(scenario));
    else
      print_line(options->scenario + ": valid");
    for (const std::string& note : found.notes) print_note("consim: " + note);
    note_references(scenario);
    return int{kDone};
  };
  return {app, run};
}

}  // namespace consim::apps
