#include <fmt/format.h>

#include <memory>
#include <string>

#include "apps/command.h"
#include "apps/terminal/print.h"
#include "run/results/exports.h"

namespace consim::apps {

Command trace_command(CLI::App& program) {
  struct Options {
    std::string result, output;
    bool overwrite = false;
  };
  const auto options = std::make_shared<Options>();
  CLI::App* app = program.add_subcommand(
      "trace", "Export a timeline of node activity for Perfetto and chrome://tracing");
  app->add_option("result", options->result, "result file of a run with output.trace = true")
      ->required();
  app->add_option("-o,--output", options->output, "file to write (JSON)")->required();
  app->add_flag("--overwrite", options->overwrite, "replace an existing file");
  app->footer(
      "Open the file at https://ui.perfetto.dev, which keeps it on your machine.\n\n"
      "Example:\n"
      "  consim run quickstart --set output.trace=true --set run.epochs=1 -o one.h5\n"
      "  consim trace one.h5 -o trace.json");
  return {app, [options] {
            const std::size_t events =
                run::export_trace(options->result, options->output, options->overwrite);
            print_line(fmt::format("{}  {} events", options->output, events));
            return int{kDone};
          }};
}

}  // namespace consim::apps
