#include <memory>
#include <string>
#include <vector>

#include "apps/command.h"
#include "apps/terminal/print.h"
#include "run/study/html_report.h"

namespace consim::apps {

Command report_command(CLI::App& program) {
  const auto options = std::make_shared<run::ReportRequest>();
  CLI::App* app =
      program.add_subcommand("report", "Create an HTML report with interactive figures");
  app->add_option("results", options->results, "result files, or folders of them")->required();
  app->add_option("-o,--output", options->output, "HTML file to write; it works offline")
      ->required();
  add_label_option(*app, options->labels);
  app->add_flag("--overwrite", options->overwrite, "replace the file if it exists");
  app->footer("Example:\n  consim report results/ -o report.html");
  return {app, [options] {
            write_report(*options, print_one_note);
            return int{kDone};
          }};
}

}  // namespace consim::apps
