#include <memory>
#include <string>

#include "apps/command.h"
#include "apps/terminal/print.h"
#include "run/results/run_diff.h"

namespace consim::apps {

Command diff_command(CLI::App& program) {
  struct Options {
    std::string first, second;
  };
  const auto options = std::make_shared<Options>();
  CLI::App* app = program.add_subcommand(
      "diff",
      "Show the keys in which two runs differ, and the first step at which their results differ");
  app->add_option("first", options->first, "result file or scenario")->required();
  app->add_option("second", options->second, "result file or scenario")->required();
  app->footer("Example:\n  consim diff results/ring-1.h5 results/ring-2.h5");
  return {app, [options] {
            print_text(to_text(run::diff_runs(options->first, options->second, print_one_note)));
            return int{kDone};
          }};
}

}  // namespace consim::apps
