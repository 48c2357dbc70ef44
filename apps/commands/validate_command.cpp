#include <memory>
#include <optional>

#include "apps/command.h"
#include "apps/run_summary.h"
#include "apps/terminal/print.h"
#include "base/errors.h"
#include "run/problems.h"
#include "scenarios/loading/load.h"

namespace consim::apps {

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
  add_repeated_option(*app, "--set", options->overrides, "override a key: --set topology.nodes=8");
  app->add_flag("--print", options->print, "print the scenario with every default filled in");
  app->footer(
      "This also reads the files that the scenario names: graphs, weights, references and, if\n"
      "they exist, the data. It doesn't check the output file.\n\n"
      "Example:\n"
      "  consim validate quickstart --set topology.nodes=8 --print");
  const auto run = [options] {
    run::Findings found;
    const auto stored = options->overrides.empty()
                            ? run::validate_keys_only(options->scenario, found.notes)
                            : std::nullopt;
    const scenarios::Scenario scenario =
        stored ? *stored : load_any(options->scenario, options->overrides);
    if (!stored) found = run::validate(scenario);
    if (!found.problems.empty())
      throw base::InputError(
          located_in_scenario(found.problems, options->scenario, options->overrides));
    if (options->print)
      print_text(to_toml(as_single_run(scenario)));
    else
      print_line(options->scenario + ": valid");
    print_notes(texts_of(found.notes));
    return int{kDone};
  };
  return {app, run};
}

}  // namespace consim::apps
