#include <memory>

#include "apps/command.h"
#include "apps/terminal/print.h"
#include "run/results/run_figure.h"

namespace consim::apps {

Command plot_command(CLI::App& program) {
  const auto options = std::make_shared<run::FigureRequest>();
  CLI::App* app = program.add_subcommand(
      "plot", "Plot results as a publication-quality figure in PDF, SVG or PNG");
  app->add_option("results", options->results, "result files, or folders of them")->required();
  app->add_option("-o,--output", options->output, "file to write: *.pdf, *.svg or *.png")
      ->required();
  add_repeated_option(
      *app, "--value", options->values,
      "metric to plot, as in `consim table`; repeat it for stacked panels (default: "
      "the test metric, or else the loss)");
  app->add_option(
      "--against", options->against,
      "x axis: epoch, step, round, simulated_time, bytes_sent, a scenario key or a per-run "
      "metric (default: epoch, or step for scripts)");
  add_repeated_option(
      *app, "--by", options->by,
      "scenario key with one curve per value; repeatable (default: all keys in which "
      "the runs differ)");
  app->add_option("--columns", options->columns,
                  "scenario key with one panel per value, side by side");
  add_label_option(*app, options->labels);
  app->add_option("--timeline", options->timeline,
                  "plot each node's activity over a range of steps, such as 0:3; needs a single "
                  "result with output.trace");
  app->add_option("--log", options->logarithmic, "logarithmic axes: x, y or xy")
      ->check(CLI::IsMember({"x", "y", "xy"}));
  app->add_option("--ylim", options->shown,
                  "plot only points in this y range, such as 80:95 for an accuracy");
  app->add_flag("--separate", options->separate,
                "don't join results that continue one another through workload.start_from");
  app->add_flag("--wide", options->wide, "use the full page width (6.75 in) instead of one column");
  app->add_option("--script", options->script,
                  "also write a Python script that draws the figure with matplotlib");
  app->add_flag("--overwrite", options->overwrite, "replace existing files");
  app->add_flag("--by-phase", options->by_phase,
                "plot the generalization gap, or --value, against each phase's consensus distance")
      ->excludes("--against", "--columns", "--timeline");
  for (const char* curves : {"--value", "--against", "--by", "--columns", "--label", "--log",
                             "--script", "--ylim", "--separate"})
    app->get_option("--timeline")->excludes(curves);
  app->footer(
      "Runs that differ only in their seeds form one curve: their mean, with a shaded band from\n"
      "the minimum to the maximum. Against a per-run metric, they form one point with error "
      "bars.\n\n"
      "Examples:\n"
      "  consim plot results/ -o accuracy.pdf\n"
      "  consim plot results/ -o time.pdf --against simulated_time --columns topology.family\n"
      "  consim plot results/ -o distance.svg --value consensus_distance --log y --wide\n"
      "  consim plot results/ -o gap.pdf --against spectral_gap --log x\n"
      "  consim plot results/ -o nodes.pdf --against topology.nodes \\\n"
      "    --value 'simulated_time_with_average@test_accuracy>=80%'");
  return {app, [options] {
            plot_results(*options, print_one_note);
            return int{kDone};
          }};
}

}  // namespace consim::apps
